{{- if .Values.monitoring.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "skald.metadata" (list . "") | nindent 2 }}
    {{- with .Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "skald.selector" . | nindent 6 }}
      app.kubernetes.io/component: headless
  podTargetLabels: [app.kubernetes.io/component]
  {{- if or (include "skald.hasKeys" .) (include "skald.tlsSecret" .) }}
  endpoints:
    - port: http
      relabelings: [{action: drop, sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], regex: agent}]
      {{- if include "skald.hasKeys" . }}
      authorization: {credentials: {{ include "skald.tokenSource" (list . "monitoring") }}}
      {{- end }}
      {{- with include "skald.tlsSecret" . }}
      scheme: https
      tlsConfig: {serverName: {{ include "skald.host" $ | quote }}, ca: {secret: {name: {{ . | quote }}, key: ca.crt}}}
      {{- end }}
    # The agent's port has neither tokens nor TLS.
    - port: http
      relabelings: [{action: keep, sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], regex: agent}]
  {{- else }}
  endpoints: [{port: http}]
  {{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "skald.metadata" (list . "") | nindent 2 }}
    {{- with .Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- .Files.Get "files/alerts.yaml" | nindent 2 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "skald.metadata" (list . "dashboard") | nindent 2 }}
    grafana_dashboard: "1"
data:
  skald.json: |
    {{- .Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
