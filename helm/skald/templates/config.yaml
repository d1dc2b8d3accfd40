{{- include "skald.check" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "skald.metadata" (list . "") | nindent 2 }}
  # The next upgrade reads these.
  annotations:
    skald/access: {{ include "skald.accessMode" . }}
    {{- if include "skald.hasKeys" . }}
    skald/key-secret: {{ include "skald.keySecret" . | quote }}
    {{- end }}
data:
  skald.yaml: |
    {{- include "skald.config" . | nindent 4 }}
  # Read again every few seconds.
  overrides.yaml: |
    {{- toYaml (dict "overrides" .Values.overrides) | nindent 4 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "skald.metadata" (list . "") | nindent 2 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
