{{- $name := include "kvorum.name" . }}
{{- $password := include "kvorum.passwordSecret" . }}
{{- if .Values.monitoring.serviceMonitor.enabled }}
# It selects the headless service, which also lists the pods that are not ready.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "kvorum.metadata" (list . "") | nindent 2 }}
    {{- with .Values.monitoring.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "kvorum.releaseLabels" . | nindent 6 }}
      app.kubernetes.io/component: headless
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.monitoring.serviceMonitor.interval }}
      # The alert rules expect this job. A pod's name outlasts its address.
      relabelings:
        - {action: replace, targetLabel: job, replacement: kvorum}
        - action: replace
          targetLabel: instance
          sourceLabels: [__meta_kubernetes_pod_name, __meta_kubernetes_namespace]
          separator: "."
      {{- with $password }}
      basicAuth:
        username: {name: {{ $name }}-metrics, key: username}
        password: {name: {{ quote . }}, key: {{ quote $.Values.auth.existingSecretKey }}}
      {{- end }}
      {{- with include "kvorum.tlsSecret" . }}
      scheme: https
      tlsConfig:
        serverName: {{ include "kvorum.clientHost" $ }}
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
        {{- if $.Values.tls.mutual }}
        cert: {secret: {name: {{ quote . }}, key: tls.crt}}
        keySecret: {name: {{ quote . }}, key: tls.key}
        {{- end }}
      {{- end }}
{{- if $password }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "kvorum.metadata" (list . "-metrics") | nindent 2 }}
data:
  username: {{ b64enc "default" }}
{{- end }}
{{- end }}
{{- if .Values.monitoring.alerts.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "kvorum.metadata" (list . "") | nindent 2 }}
    {{- with .Values.monitoring.alerts.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- .Files.Get "files/prometheus-alerts.yml" | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kvorum.metadata" (list . "-dashboard") | nindent 2 }}
    {{- with .Values.monitoring.dashboard.labels }}{{ toYaml . | nindent 4 }}{{ end }}
data:
  kvorum.json: {{ .Files.Get "files/grafana-dashboard.json" | quote }}
{{- end }}
