{{- /* Processes with a volume: the single one, or the ingesters of each zone. */}}
{{- $isSingle := eq .Values.topology "single" }}
{{- $component := $isSingle | ternary "single" "ingester" }}
{{- $command := $isSingle | ternary (list "skald" "serve") (list "skald-ingester") }}
{{- $zones := $isSingle | ternary (list "") (.Values.ingester.zones | default (list "")) }}
{{- $replicas := $isSingle | ternary 1 (div (add .Values.ingester.replicas (sub (len $zones) 1)) (len $zones)) | int }}
{{- $rollout := list }}
{{- range $zone := $zones }}
{{- $name := compact (list ($isSingle | ternary "" $component) $zone) | join "-" }}
{{- $pod := dict "root" $ "component" $component "command" $command "zone" $zone "volume" (not $.Values.persistence.enabled) }}
{{- if $zone }}
  {{- $_ := set $pod "revision" (include "skald.pod" $pod | sha256sum | trunc 10) }}
  {{- $pods := list }}
  {{- range until $replicas }}{{ $pods = append $pods (printf "pod/%s-%s-%d" (include "skald.fullname" $) $name .) }}{{ end }}
  {{- $outdated := printf "--selector=app.kubernetes.io/name=skald,app.kubernetes.io/instance=%s,zone=%s,revision!=%s" $.Release.Name $zone $pod.revision }}
  {{- $rollout = concat $rollout (list (list "delete" "pod" $outdated) (concat (list "wait" "--for=create" "--timeout=5m") $pods) (concat (list "wait" "--for=condition=Ready" "--timeout=1h") $pods)) }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "skald.metadata" (list $ $name) | nindent 2 }}
spec:
  serviceName: {{ include "skald.fullname" $ }}-headless
  replicas: {{ $replicas }}
  podManagementPolicy: Parallel
  {{- if $zone }}
  # The job below replaces them, zone by zone.
  updateStrategy: {type: OnDelete}
  {{- else if not $isSingle }}
  # Until all processes know that it is back.
  minReadySeconds: 10
  {{- end }}
  selector:
    matchLabels:
      {{- include "skald.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $component }}
      {{- with $zone }}
      zone: {{ . | quote }}
      {{- end }}
  template:
    {{- include "skald.pod" $pod | nindent 4 }}
  {{- include "skald.volumeClaim" (list $ $.Values.persistence.size) | nindent 2 }}
{{- end }}
{{- with $rollout }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "skald.metadata" (list $ "rollout") | nindent 2 }}
  annotations:
    helm.sh/hook: post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  template:
    metadata:
      labels:
        {{- include "skald.selector" $ | nindent 8 }}
        app.kubernetes.io/component: rollout
    spec:
      restartPolicy: Never
      serviceAccountName: {{ include "skald.fullname" $ }}-rollout
      securityContext:
        {{- include "skald.podSecurity" $ | nindent 8 }}
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with pick $.Values.defaults "nodeSelector" "priorityClassName" "tolerations" }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      {{- range $index, $arguments := . }}
      {{- if eq $index 0 }}
      initContainers:
      {{- else if eq $index (sub (len $rollout) 1 | int) }}
      containers:
      {{- end }}
        - name: step-{{ $index }}
          image: {{ $.Values.ingester.rolloutImage | quote }}
          args: {{ $arguments | toJson }}
          securityContext:
            {{- include "skald.containerSecurity" $ | nindent 12 }}
      {{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "skald.metadata" (list $ "rollout") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "skald.metadata" (list $ "rollout") | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "skald.metadata" (list $ "rollout") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "skald.fullname" $ }}-rollout}
subjects:
  - {kind: ServiceAccount, name: {{ include "skald.fullname" $ }}-rollout, namespace: {{ $.Release.Namespace | quote }}}
{{- end }}
