{{- $peers := list }}
{{- range until (int .Values.replicas) }}
{{- $peers = append $peers (printf "%s-%d.%s" (include "kvorum.name" $) . (include "kvorum.podDomain" $)) }}
{{- end }}
# The list is not in the pod template, so that scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kvorum.metadata" (list . "-peers") | nindent 2 }}
data:
  peers: {{ join "," $peers | quote }}
---
# The pods add `bootstrapped: "true"`, which sets --no-bootstrap. Helm cannot know this: a first
# installation may fail, and `helm template` takes every run for an installation.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kvorum.metadata" (list . "-state") | nindent 2 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kvorum.metadata" (list . "-scripts") | nindent 2 }}
data:
  {{- (.Files.Glob "files/*.sh").AsConfig | nindent 2 }}
