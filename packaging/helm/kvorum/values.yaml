# docs/operating/containers.md explains how to install, scale and back up a cluster.

# The number of nodes. Three tolerate one failure, and five tolerate two. 0 stops the cluster.
replicas: 3

scaleDown:
  # Remove the surplus nodes even if the rest would no longer survive the loss of a zone.
  ignoreZones: false

image:
  # Build the image from packaging/Containerfile, and push it to your registry.
  repository: kvorum
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The name of the StatefulSet and the client service. The default is RELEASE-kvorum, or RELEASE if
# that contains "kvorum". Neither this nor the domain can change after installation.
fullnameOverride: ""
clusterDomain: cluster.local

# Keys of cluster.toml, such as {max_value_bytes: 48MB, log_level: debug}.
settings: {}

# The password of the user `default`: in plain text, or in a secret of your own. It is required,
# unless tls.mutual is set, or settings.protected_mode is false.
auth:
  password: ""
  existingSecret: ""
  existingSecretKey: password

# A secret of at least 32 characters with which the nodes authenticate each other. Without it, they
# use their TLS certificate, or else the password.
peerSecret:
  existingSecret: ""
  existingSecretKey: peer-secret

# TLS is on if existingSecret or issuerRef is set.
tls:
  # A secret with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  # A cert-manager issuer that provides ca.crt, such as {name: my-ca, kind: ClusterIssuer}.
  issuerRef: {}
  # More names for cert-manager's certificate.
  extraDnsNames: []
  # Require client certificates.
  mutual: false

# Each node's volume. Kubernetes does not let these values change after installation.
persistence:
  size: 10Gi
  storageClass: ""

# A node derives its memory budget from the memory limit.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

# The sidecar that runs `pod.sh watch`.
sidecarResources:
  requests: {cpu: 10m, memory: 32Mi}
  limits: {memory: 128Mi}

service:
  type: ClusterIP
  annotations: {}

# Whether the pods should (preferred) or must (required) be spread evenly over the zones, and run on
# different machines.
spread:
  zones: preferred
  machines: preferred
  # With zones=required: while there are fewer zones than this, each gets only one pod. Set it
  # to 3 to be sure of three zones. With 0, a single zone satisfies the requirement.
  minDomains: 0
# Where a node reads the label topology.kubernetes.io/zone for its --zone:
#   pod   Kubernetes 1.35 and later copy the label to the pod. With earlier ones, there is no zone.
#   node  works with all versions, and adds a ClusterRole that may read Node objects.
#   none  the nodes have no zones.
zoneFrom: pod
nodeSelector: {}
nodeAffinity: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}

# Set the ids to null where the platform assigns them.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# How long a terminating pod may wait until the others have a majority without it, or after a
# scale-down for its removal from the cluster: one week.
terminationGracePeriodSeconds: 604800

backup:
  enabled: false
  schedule: "0 3 * * *"
  # The number of backups to keep. The newest of an earlier day stays too, so the volume needs
  # room for two more.
  keep: 7
  # Without a claim of your own, the chart creates one, which outlives the release.
  existingClaim: ""
  size: 50Gi
  storageClass: ""
  # Add about 250 MB for each million streams or large values in one partition.
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  # A pod that mounts the claim for an hour, so that you can copy backups out of it.
  reader: false

# A pod that records every write, so that you can go back to any time.
history:
  enabled: false
  # The number of days to keep. The volume needs room for two more.
  keep: 7
  # Without a claim of your own, the chart creates one, which outlives the release.
  existingClaim: ""
  size: 100Gi
  storageClass: ""
  # A replay in this pod also needs memory for the keys of the largest partition.
  resources:
    requests: {cpu: 100m, memory: 128Mi}

# The pods of a new installation wait for a backup, instead of bootstrapping an empty cluster.
restore: false

monitoring:
  # For the Prometheus Operator. It selects them by their labels.
  serviceMonitor:
    enabled: false
    interval: 30s
    labels: {}
  alerts:
    enabled: false
    labels: {}
  # A ConfigMap for Grafana's dashboard sidecar.
  dashboard:
    enabled: false
    labels: {grafana_dashboard: "1"}
