{{- /* After `helm upgrade --reuse-values` from an older chart, `history` is absent. */ -}}
{{- if (.Values.history).enabled }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "kvorum.metadata" (list . "-history") | nindent 2 }}
spec:
  replicas: {{ min 1 (int .Values.replicas) }}
  # The follower locks its directory, so the old pod must end before the new one starts.
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "kvorum.releaseLabels" . | nindent 6 }}
      app.kubernetes.io/component: history
  template:
    metadata:
      labels:
        {{- include "kvorum.releaseLabels" . | nindent 8 }}
        app.kubernetes.io/component: history
    spec:
      {{- include "kvorum.pod" . | nindent 6 }}
      {{- with .Values.nodeAffinity }}
      affinity: {nodeAffinity: {{ toJson . }}}
      {{- end }}
      automountServiceAccountToken: false
      containers:
        - name: history
          {{- include "kvorum.container" . | nindent 10 }}
          command: [kvorum, backup, --follow, /backups/history]
          args: [--keep, "{{ int .Values.history.keep }}", -h, {{ include "kvorum.clientHost" . }}]
          {{- with include "kvorum.clientEnv" . }}
          env:
            {{- trim . | nindent 12 }}
          {{- end }}
          resources: {{ toJson .Values.history.resources }}
          volumeMounts:
            {{- include "kvorum.clientMounts" . | nindent 12 }}
            - {name: history, mountPath: /backups}
            - {name: scratch, mountPath: /var/tmp}
      volumes:
        {{- include "kvorum.clientVolumes" . | nindent 8 }}
        - name: history
          persistentVolumeClaim:
            claimName: {{ .Values.history.existingClaim | default (printf "%s-history" (include "kvorum.name" .)) | quote }}
        # For a replay, which must not fill the history's volume.
        - {name: scratch, emptyDir: {}}
{{- if not .Values.history.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "kvorum.metadata" (list . "-history") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  {{- include "kvorum.claim" .Values.history | nindent 2 }}
{{- end }}
{{- end }}
