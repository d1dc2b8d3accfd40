{{/* Refuses values that would leave the logs open by mistake, or that the servers or a running cluster would not survive. */}}
{{- define "skald.checkAccess" -}}
{{- $access := .Values.access | default dict }}
{{- $live := include "skald.live" . | fromYaml }}
{{- $mode := include "skald.accessMode" . }}
{{- if or (dig "access" "file" "" .Values.config) (dig "access" "key_file" "" .Values.config) }}
  {{- fail "config.access.file and key_file are set by the chart: use the values under access (helm/README.md, Access)" }}
{{- end }}
{{- if dig "server" "http_tls" dict .Values.config }}{{ fail "config.server.http_tls is set by the chart: use tls.secretName (helm/README.md, TLS)" }}{{ end }}
{{- $hasCallers := or $access.users $access.issuers $access.grants $access.existingSecret }}
{{- if and (not $live.isSeen) (not $access.existingSecret) (or (ne $mode "open") (and $hasCallers (not $access.mode))) }}
  {{- fail "`helm template` and Argo CD would generate new tokens each time: set access.existingSecret (helm/README.md, Your own Secret). For a preview of an install or upgrade, use --dry-run=server" }}
{{- end }}
{{- if and $hasCallers (eq $mode "open") (not $access.mode) }}
  {{- fail "this release is open, so the values under access would do nothing: set access.mode (helm/README.md, Turning access on)" }}
{{- end }}
{{- include "skald.checkGrants" . }}
{{- if and $access.existingSecret (include "skald.hasAccessFile" .) }}
  {{- range list "agent" "grafana" "monitoring" }}
    {{- if not (dig "users" . "tokens" list $access) }}
      {{- fail (printf "set access.users.%s.tokens to the hash of %s-token in the Secret %s (helm/README.md, Your own Secret)" . . $access.existingSecret) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and (ne $mode "required") (not $access.proxyAuthenticates) }}{{ include "skald.checkExposure" . }}{{ end }}
{{- if and (eq .Values.topology "cluster") .Release.IsUpgrade $live.isSeen }}
  {{- if ne $mode $live.mode }}{{ include "skald.checkStep" . }}{{ end }}
  {{- if and $live.keySecret (ne $live.keySecret (include "skald.keySecret" .)) (include "skald.hasKeys" .) }}{{ include "skald.checkKeys" . }}{{ end }}
{{- end }}
{{- end }}

{{/* What the schema cannot say. A server does not start with such a grant. */}}
{{- define "skald.checkGrants" -}}
{{- $access := .Values.access | default dict }}
{{- $users := concat (list "admin" "agent" "grafana" "monitoring") (keys ($access.users | default dict)) }}
{{- range $index, $grant := $access.grants }}
  {{- range $grant.to }}
    {{- $issuer := splitList ":" . | first }}
    {{- if eq $issuer "user" }}
      {{- if not (has (trimPrefix "user:" .) $users) }}{{ fail (printf "access.grants[%d] names %s, who is not in access.users" $index .) }}{{ end }}
    {{- else if and (ne . "anonymous") (not (hasKey ($access.issuers | default dict) $issuer)) }}
      {{- fail (printf "access.grants[%d] names the issuer %s, which is not in access.issuers" $index $issuer) }}
    {{- end }}
  {{- end }}
  {{- if and $.Values.config.auth_enabled (not $grant.tenants) (without $grant.scopes "monitor" "admin") }}
    {{- fail (printf "access.grants[%d] needs tenants, since config.auth_enabled is set; [\"*\"] stands for all" $index) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* A release that is exposed and not closed stays as it is. `helm template` cannot tell such a release from a new one, so there only a mode in the values counts. */}}
{{- define "skald.checkExposure" -}}
{{- $live := include "skald.live" . | fromYaml }}
{{- range $key, $kind := dict "ingress" (list "networking.k8s.io/v1" "Ingress") "route" (list "gateway.networking.k8s.io/v1" "HTTPRoute") }}
  {{- if and (get $.Values $key).enabled (or $live.isSeen ($.Values.access).mode) }}
    {{- if not (and (has $live.mode (list "open" "keys" "optional")) (lookup (first $kind) (last $kind) $.Release.Namespace (include "skald.fullname" $))) }}
      {{- fail (printf "with access.mode %s, the %s would let everybody read and delete logs: turn access on first (helm/README.md, Turning access on), or set access.proxyAuthenticates=true if a proxy in front authenticates" (include "skald.accessMode" $) $key) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* A process with the access file refuses the calls of one without the members' key, so the two must never run side by side. */}}
{{- define "skald.checkStep" -}}
{{- $mode := include "skald.accessMode" . }}
{{- $selector := include "skald.selector" . | fromYaml }}
{{- range $pod := (lookup "v1" "Pod" .Release.Namespace "").items }}
  {{- $labels := $pod.metadata.labels | default dict }}
  {{- $isOwn := deepEqual (pick $labels "app.kubernetes.io/name" "app.kubernetes.io/instance") $selector }}
  {{- $isServer := has (get $labels "app.kubernetes.io/component") (list "ingester" "distributor" "querier" "ruler") }}
  {{- $hasEnded := or $pod.metadata.deletionTimestamp (has (dig "status" "phase" "" $pod) (list "Succeeded" "Failed")) }}
  {{- if and $isOwn $isServer (not $hasEnded) }}
    {{- $settings := list }}
    {{- range $pod.spec.containers }}{{ range .env }}{{ $settings = append $settings .name }}{{ end }}{{ end }}
    {{- $first := "upgrade with access.mode=keys first, and wait until all pods are replaced (helm/README.md, Turning access on)" }}
    {{- if and (include "skald.hasAccessFile" $) (not (has "SKALD_ACCESS__KEY_FILE" $settings)) }}
      {{- fail (printf "%s lacks the members' key, so pods with access.mode=%s would refuse it: %s" $pod.metadata.name $mode $first) }}
    {{- else if and (eq $mode "open") (has "SKALD_ACCESS__FILE" $settings) }}
      {{- fail (printf "%s demands the members' key, so it would refuse pods with access.mode=open: %s" $pod.metadata.name $first) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The members' key moves to another Secret. Old and new pods run side by side, so it must stay the same while any of them demands it. */}}
{{- define "skald.checkKeys" -}}
{{- $live := include "skald.live" . | fromYaml }}
{{- $name := include "skald.keySecret" . }}
{{- $keys := list }}
{{- range list $live.keySecret $name }}{{ $keys = append $keys (lookup "v1" "Secret" $.Release.Namespace . | dig "data" "keys" "" | b64dec | trim) }}{{ end }}
{{- if and (ne (first $keys) (last $keys)) (or (ne $live.mode "keys") (include "skald.hasAccessFile" .)) }}
  {{- fail (printf "the cluster runs with the members' key of the Secret %s, and pods with that of %s would be refused: keep access.existingSecret as it was, or copy `keys` to the new Secret" $live.keySecret $name) }}
{{- end }}
{{- end }}
