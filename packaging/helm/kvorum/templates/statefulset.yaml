{{- $name := include "kvorum.name" . }}
{{- $selector := dict "matchLabels" (include "kvorum.nodeLabels" . | fromYaml) }}
{{- $annotations := dict "kubectl.kubernetes.io/default-container" "kvorum" }}
{{- with .Values.auth.password }}
{{- $_ := set $annotations "checksum/password" (print $.Release.Namespace $name . | sha256sum) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "kvorum.metadata" (list . "") | nindent 2 }}
  {{- if (.Values.scaleDown).ignoreZones }}
  annotations: {kvorum/ignore-zones: "true"}
  {{- end }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-headless
  # No node is ready before a majority runs, and a bootstrap needs all of them.
  podManagementPolicy: Parallel
  selector: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ merge (dict) $selector.matchLabels (.Values.podLabels | default dict) | toJson }}
      annotations: {{ merge $annotations (.Values.podAnnotations | default dict) | toJson }}
    spec:
      {{- include "kvorum.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          {{- if .Values.spread.minDomains }}
          minDomains: {{ int .Values.spread.minDomains }}
          {{- end }}
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector: {{ toJson $selector }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        podAntiAffinity:
          {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
          {{- if eq .Values.spread.machines "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, podAffinityTerm: {{ toJson $term }}}
          {{- end }}
      containers:
        - name: kvorum
          {{- include "kvorum.container" . | nindent 10 }}
          command: [sh, /scripts/pod.sh, start]
          env:
            {{- include "kvorum.podEnv" . | nindent 12 }}
            - {name: KVORUM_DATA, value: /var/lib/kvorum/data}
            - {name: KVORUM_PROBE_PORT, value: "9101"}
            - {name: KVORUM_REDIS_CLUSTER_PORT, value: "12001"}
            - name: KVORUM_PEERS
              valueFrom: {configMapKeyRef: {name: {{ $name }}-peers, key: peers}}
            - name: KVORUM_NO_BOOTSTRAP
              valueFrom: {configMapKeyRef: {name: {{ $name }}-state, key: bootstrapped, optional: true}}
            {{- if eq .Values.zoneFrom "pod" }}
            - name: KVORUM_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- else if eq .Values.zoneFrom "node" }}
            - name: MACHINE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- end }}
            {{- if .Values.restore }}
            - {name: AWAIT_RESTORE, value: "true"}
            {{- end }}
            {{- if include "kvorum.passwordSecret" . }}
            - {name: KVORUM_REQUIREPASS_FILE, value: /etc/kvorum-auth/password}
            {{- end }}
            {{- if .Values.peerSecret.existingSecret }}
            - {name: KVORUM_PEER_SECRET_FILE, value: /etc/kvorum-peers/secret}
            {{- end }}
            {{- if .Values.tls.mutual }}
            - {name: KVORUM_TLS_CLIENTS_PROVE, value: "true"}
            {{- end }}
            {{- range $key, $value := .Values.settings }}
            - name: KVORUM_{{ upper $key }}
              value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
            {{- end }}
          ports:
            - {name: redis, containerPort: 7001}
            - {name: peer, containerPort: 8001}
            - {name: http, containerPort: 9001}
            - {name: probe, containerPort: 9101}
            - {name: sentinel, containerPort: 26379}
            - {name: cluster, containerPort: 12001}
          # Loading much data takes long, and a restart would not shorten it.
          startupProbe:
            httpGet: {path: /healthz, port: probe}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 43200
            terminationGracePeriodSeconds: 60
          livenessProbe:
            httpGet: {path: /healthz, port: probe}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 12
            terminationGracePeriodSeconds: 60
          readinessProbe:
            httpGet: {path: /readyz, port: probe}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          lifecycle:
            preStop:
              exec:
                command: [sh, /scripts/pod.sh, leave]
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            {{- include "kvorum.clientMounts" . | nindent 12 }}
            - {name: data, mountPath: /var/lib/kvorum}
            {{- if .Values.peerSecret.existingSecret }}
            - {name: peer-secret, mountPath: /etc/kvorum-peers, readOnly: true}
            {{- end }}
        - name: members
          {{- include "kvorum.container" . | nindent 10 }}
          command: [sh, /scripts/pod.sh, watch]
          env:
            {{- include "kvorum.podEnv" . | nindent 12 }}
          resources: {{ toJson .Values.sidecarResources }}
          volumeMounts:
            {{- include "kvorum.clientMounts" . | nindent 12 }}
      volumes:
        {{- include "kvorum.clientVolumes" . | nindent 8 }}
        {{- with .Values.peerSecret.existingSecret }}
        - name: peer-secret
          secret:
            secretName: {{ quote . }}
            defaultMode: 288
            items: [{key: {{ quote $.Values.peerSecret.existingSecretKey }}, path: secret}]
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        {{- include "kvorum.claim" .Values.persistence | nindent 8 }}
