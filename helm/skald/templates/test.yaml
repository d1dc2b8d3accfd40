# `helm test`: pushes a line as the agent, and queries it as Grafana.
{{- $isTenant := .Values.config.auth_enabled }}
{{- $hasFiles := include "skald.clientFiles" (list . "agent") }}
apiVersion: v1
kind: Pod
metadata:
  {{- include "skald.metadata" (list . "test") | nindent 2 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    {{- include "skald.podSecurity" . | nindent 4 }}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with pick .Values.defaults "nodeSelector" "priorityClassName" "tolerations" }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- if $hasFiles }}
  volumes:
    {{- range $container, $user := dict "push" "agent" "instant-query" "grafana" }}
    - name: {{ $container }}
      projected:
        sources:
          {{- include "skald.clientFiles" (list $ $user) | trim | nindent 10 }}
    {{- end }}
  {{- end }}
  {{- range $name, $arguments := dict "initContainers" (list "push" "--label=job=helm-test" "--label=run=$(RUN)" "/etc/hostname")
    "containers" (list "instant-query" "vector(1) + on() (absent_over_time({job=\"helm-test\", run=\"$(RUN)\"}[5m]) or vector(0))") }}
  {{- if eq $name "containers" }}
  # This query fails when the line is absent: the right side then has two series.
  {{- end }}
  {{ $name }}:
    - name: {{ index $arguments 0 }}
      image: {{ include "skald.image" $ | quote }}
      imagePullPolicy: {{ include "skald.pullPolicy" $ }}
      command: {{ prepend $arguments "skald" | toJson }}
      env:
        - name: RUN
          valueFrom: {fieldRef: {fieldPath: metadata.uid}}
        - {name: LOKI_ADDR, value: {{ include "skald.url" $ | quote }}}
        {{- if $isTenant }}
        - {name: LOKI_ORG_ID, value: {{ $.Values.agent.tenant | quote }}}
        {{- end }}
        {{- if include "skald.hasKeys" $ }}
        - {name: LOKI_BEARER_TOKEN_FILE, value: /etc/skald-client/token}
        {{- end }}
        {{- if include "skald.tlsSecret" $ }}
        - {name: LOKI_CA_CERT_PATH, value: /etc/skald-client/ca.crt}
        {{- end }}
      {{- if $hasFiles }}
      volumeMounts: [{name: {{ index $arguments 0 }}, mountPath: /etc/skald-client, readOnly: true}]
      {{- end }}
      securityContext:
        {{- include "skald.containerSecurity" $ | nindent 8 }}
  {{- end }}
