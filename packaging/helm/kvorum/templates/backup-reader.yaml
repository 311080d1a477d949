{{- if .Values.backup.reader }}
apiVersion: v1
kind: Pod
metadata:
  {{- include "kvorum.metadata" (list . "-backup-reader") | nindent 2 }}
spec:
  {{- include "kvorum.pod" . | nindent 2 }}
  {{- with .Values.nodeAffinity }}
  affinity: {nodeAffinity: {{ toJson . }}}
  {{- end }}
  automountServiceAccountToken: false
  restartPolicy: Never
  containers:
    - name: reader
      {{- include "kvorum.container" . | nindent 6 }}
      command: [sh, -c, "trap exit TERM; sleep 3600 & wait"]
      resources: {{ toJson .Values.backup.resources }}
      volumeMounts:
        - {name: backups, mountPath: /backups, readOnly: true}
  volumes:
    - name: backups
      persistentVolumeClaim:
        claimName: {{ include "kvorum.backupClaim" . }}
{{- end }}
