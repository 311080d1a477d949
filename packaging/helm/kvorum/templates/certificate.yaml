{{- if .Values.tls.issuerRef }}
{{- $name := include "kvorum.name" . }}
# All nodes share it, and recognize each other by its subject.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "kvorum.metadata" (list . "") | nindent 2 }}
spec:
  secretName: {{ include "kvorum.tlsSecret" . }}
  issuerRef: {{ toJson .Values.tls.issuerRef }}
  commonName: {{ $name }}-node
  subject: {organizationalUnits: [{{ quote .Release.Namespace }}]}
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256}
  ipAddresses: [127.0.0.1]
  dnsNames:
    - "*.{{ include "kvorum.podDomain" . }}"
    - {{ include "kvorum.clientHost" . }}
    - {{ $name }}.{{ .Release.Namespace }}.svc
    - {{ $name }}.{{ .Release.Namespace }}
    - {{ $name }}
    - localhost
    {{- range .Values.tls.extraDnsNames }}
    - {{ quote . }}
    {{- end }}
{{- end }}
