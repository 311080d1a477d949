{{/* At most 45 characters, because the name of a CronJob may have 52. */}}
{{- define "kvorum.name" -}}
{{- $release := .Release.Name | replace "." "-" -}}
{{- $default := ternary $release (printf "%s-kvorum" $release) (contains "kvorum" $release) -}}
{{- .Values.fullnameOverride | default $default | trunc 45 | trimSuffix "-" -}}
{{- end }}

{{- define "kvorum.clientHost" -}}
{{ include "kvorum.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kvorum.podDomain" -}}
{{ include "kvorum.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kvorum.releaseLabels" -}}
app.kubernetes.io/name: kvorum
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "kvorum.nodeLabels" -}}
{{ include "kvorum.releaseLabels" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "kvorum.labels" -}}
{{ include "kvorum.releaseLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The metadata of an object. Its arguments are the root context and the name's suffix. */}}
{{- define "kvorum.metadata" -}}
{{- $root := first . -}}
name: {{ include "kvorum.name" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "kvorum.labels" $root | nindent 2 }}
{{- end }}

{{/* The names of the secrets; empty if the feature is off. */}}
{{- define "kvorum.passwordSecret" -}}
{{- if .Values.auth.password }}{{ include "kvorum.name" . }}-auth
{{- else }}{{ .Values.auth.existingSecret }}{{ end -}}
{{- end }}

{{- define "kvorum.tlsSecret" -}}
{{- if .Values.tls.issuerRef }}{{ include "kvorum.name" . }}-tls
{{- else }}{{ .Values.tls.existingSecret }}{{ end -}}
{{- end }}

{{/* What every container has. */}}
{{- define "kvorum.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{/* What every pod has. */}}
{{- define "kvorum.pod" -}}
enableServiceLinks: false
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
securityContext: {{ toJson .Values.podSecurityContext }}
{{- end }}

{{/* The variables, mounts and volumes with which a script reaches the cluster. */}}
{{- define "kvorum.clientEnv" -}}
{{- if include "kvorum.passwordSecret" . }}
- {name: KVORUM_PASSWORD_FILE, value: /etc/kvorum-auth/password}
{{- end }}
{{- if include "kvorum.tlsSecret" . }}
- {name: KVORUM_TLS_CERTIFICATE, value: /etc/kvorum-tls/tls.crt}
- {name: KVORUM_TLS_KEY, value: /etc/kvorum-tls/tls.key}
- {name: KVORUM_TLS_CA, value: /etc/kvorum-tls/ca.crt}
{{- end }}
{{- end }}

{{- define "kvorum.clientMounts" -}}
- {name: scripts, mountPath: /scripts, readOnly: true}
{{- if include "kvorum.passwordSecret" . }}
- {name: auth, mountPath: /etc/kvorum-auth, readOnly: true}
{{- end }}
{{- if include "kvorum.tlsSecret" . }}
- {name: tls, mountPath: /etc/kvorum-tls, readOnly: true}
{{- end }}
{{- end }}

{{- define "kvorum.clientVolumes" -}}
- name: scripts
  configMap: {name: {{ include "kvorum.name" . }}-scripts}
{{- with include "kvorum.passwordSecret" . }}
- name: auth
  secret:
    secretName: {{ quote . }}
    defaultMode: 288 # 0440
    items: [{key: {{ quote $.Values.auth.existingSecretKey }}, path: password}]
{{- end }}
{{- with include "kvorum.tlsSecret" . }}
- name: tls
  secret: {secretName: {{ quote . }}, defaultMode: 288}
{{- end }}
{{- end }}

{{/* The variables of pod.sh. */}}
{{- define "kvorum.podEnv" -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- {name: NAMESPACE, value: {{ quote .Release.Namespace }}}
- {name: STATEFUL_SET, value: {{ include "kvorum.name" . }}}
- {name: KVORUM_HOST, value: "$(POD_NAME).{{ include "kvorum.podDomain" . }}"}
- {name: KVORUM_PORT, value: "7001"}
- {name: KVORUM_BIND, value: "0.0.0.0"}
{{- include "kvorum.clientEnv" . }}
{{- end }}

{{- define "kvorum.backupClaim" -}}
{{ .Values.backup.existingClaim | default (printf "%s-backup" (include "kvorum.name" .)) | quote }}
{{- end }}

{{/* The spec of a claim, from `persistence`, `backup` or `history`. */}}
{{- define "kvorum.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ .size }}}}
{{- with .storageClass }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}
