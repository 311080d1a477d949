{{- if .Values.backup.enabled }}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "kvorum.metadata" (list . "-backup") | nindent 2 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  suspend: {{ eq (int .Values.replicas) 0 }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels:
            {{- include "kvorum.releaseLabels" . | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          {{- include "kvorum.pod" . | nindent 10 }}
          {{- with .Values.nodeAffinity }}
          affinity: {nodeAffinity: {{ toJson . }}}
          {{- end }}
          automountServiceAccountToken: false
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "kvorum.container" . | nindent 14 }}
              command: [sh, /scripts/backup.sh]
              args: [{{ include "kvorum.clientHost" . }}, /backups, "{{ int .Values.backup.keep }}"]
              {{- with include "kvorum.clientEnv" . }}
              env:
                {{- trim . | nindent 16 }}
              {{- end }}
              resources: {{ toJson .Values.backup.resources }}
              volumeMounts:
                {{- include "kvorum.clientMounts" . | nindent 16 }}
                - {name: backups, mountPath: /backups}
          volumes:
            {{- include "kvorum.clientVolumes" . | nindent 12 }}
            - name: backups
              persistentVolumeClaim:
                claimName: {{ include "kvorum.backupClaim" . }}
{{- if not .Values.backup.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "kvorum.metadata" (list . "-backup") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  {{- include "kvorum.claim" .Values.backup | nindent 2 }}
{{- end }}
{{- end }}
