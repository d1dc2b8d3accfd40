{{- if include "skald.hasAgent" . }}
{{- $name := printf "%s-agent" (include "skald.fullname" .) }}
{{- $account := printf "%s-%s" .Release.Namespace $name }}
{{- $settings := .Values.agent }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "skald.metadata" (list . "agent") | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "skald.selector" . | nindent 6 }}
      app.kubernetes.io/component: agent
  updateStrategy: {rollingUpdate: {maxUnavailable: 25%}}
  template:
    metadata:
      labels:
        {{- include "skald.selector" . | nindent 8 }}
        app.kubernetes.io/component: agent
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      # The log files of pods belong to root.
      securityContext: {runAsUser: 0, runAsGroup: 0, seccompProfile: {type: RuntimeDefault}}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with pick $settings "nodeSelector" "priorityClassName" }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      tolerations:
        {{- toYaml ($settings.tolerations | default (list (dict "operator" "Exists"))) | nindent 8 }}
      containers:
        - name: agent
          image: {{ include "skald.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - skald-agent
            - -kubernetes
            - -client.url=http://{{ include "skald.fullname" . }}{{ if eq .Values.topology "cluster" }}-distributor{{ end }}:3100/loki/api/v1/push
            {{- if .Values.config.auth_enabled }}
            - {{ printf "-client.tenant-id=%s" $settings.tenant | quote }}
            {{- end }}
            # A node without logs is no reason to hold a rollout up.
            - -server.health-check-target=false
            {{- range $settings.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            - name: HOSTNAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          ports:
            - {name: http, containerPort: 3101}
          readinessProbe:
            httpGet: {path: /ready, port: http}
          resources:
            {{- toYaml ($settings.resources | default (dict "requests" (dict "cpu" "50m" "memory" "64Mi") "limits" (dict "memory" "256Mi"))) | nindent 12 }}
          securityContext:
            {{- include "skald.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: logs, mountPath: /var/log/pods, readOnly: true}
            - {name: state, mountPath: /run/promtail}
      volumes:
        - name: logs
          hostPath: {path: /var/log/pods}
        # How far each file is read, and what is not delivered yet.
        - name: state
          hostPath: {path: /var/lib/skald-agent/{{ .Release.Namespace }}-{{ .Release.Name }}, type: DirectoryOrCreate}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "skald.metadata" (list . "agent") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $account }}
  labels:
    {{- include "skald.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $account }}
  labels:
    {{- include "skald.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $account }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
