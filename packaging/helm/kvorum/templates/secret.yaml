{{- if .Values.auth.password }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "kvorum.metadata" (list . "-auth") | nindent 2 }}
data:
  {{ quote .Values.auth.existingSecretKey }}: {{ b64enc .Values.auth.password | quote }}
{{- end }}
