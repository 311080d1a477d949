# Gives each pod its name. Nodes must find each other before they can be ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "kvorum.metadata" (list . "-headless") | nindent 2 }}
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "kvorum.nodeLabels" . | nindent 4 }}
  ports:
    - {name: redis, port: 7001, targetPort: redis}
    - {name: peer, port: 8001, targetPort: peer}
    - {name: http, port: 9001, targetPort: http}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    - {name: cluster, port: 12001, targetPort: cluster}
---
# For clients. Every ready node accepts every command.
apiVersion: v1
kind: Service
metadata:
  {{- include "kvorum.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "kvorum.nodeLabels" . | nindent 4 }}
  ports:
    - {name: redis, port: 7001, targetPort: redis}
    - {name: http, port: 9001, targetPort: http}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    - {name: cluster, port: 12001, targetPort: cluster}
