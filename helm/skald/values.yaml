# Everything here may be left out. README.md says what most installations change.

# single: one process with a volume. cluster: many processes with a bucket, of which any one may die without losing an acknowledged entry.
topology: single

# CPU and memory of each process: small for up to 50 GB of logs a day, medium for 500 GB, large for 2 TB.
size: small

# What the programs read, with every key of docs/configuration.md: limits_config, auth_enabled, storage.url and so on.
config: {}

# Other limits for single tenants, in force seconds after an upgrade, without a restart: {team-a: {ingestion_rate_mb: 64}}
# Not together with config.runtime_config.file.
overrides: {}

image:
  repository: skald/skald
  # The chart's appVersion when empty; a digest (sha256:…) does as well.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The disk of the single process, or of each ingester. Volumes outlive the release unless whenDeleted is Delete.
persistence:
  # Without a volume, a pod that is replaced loses all logs that are not in a bucket.
  enabled: true
  size: 20Gi
  # The cluster's default when empty.
  storageClass: ""
  whenDeleted: Retain

# Time for a process to end requests and to store what it has in memory; what it does not manage stays on its volume.
terminationGracePeriodSeconds: 300

# Of all server pods. Each component takes the same keys, which win: affinity, extraEnv, extraEnvFrom, extraVolumes, extraVolumeMounts, nodeSelector,
# podAnnotations, podLabels, priorityClassName, resources, tolerations, topologySpreadConstraints.
defaults:
  # Keys of a bucket, from a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY: [{secretRef: {name: bucket-keys}}]
  extraEnvFrom: []

single: {}

ingester:
  # In all zones together, rounded up to the same number in each. Fewer than three in all need config.ring.replication_factor.
  replicas: 3
  # Availability zones, by the label topology.kubernetes.io/zone of nodes: [eu-1a, eu-1b, eu-1c]. Copies of an entry go to different ones.
  zones: []
  # Replaces the pods of such zones after an upgrade, one zone after the other.
  rolloutImage: registry.k8s.io/kubectl:v1.34.3

distributor:
  replicas: 2
  autoscaling:
    enabled: false
    maxReplicas: 10
    targetCPUUtilizationPercentage: 70

querier:
  replicas: 2
  autoscaling:
    enabled: false
    maxReplicas: 10
    targetCPUUtilizationPercentage: 70

# Evaluates rules. Several share them.
ruler:
  replicas: 1

compactor: {}

# Runs where config.ring.endpoints names no other etcd. One process: while it is away, nobody can join or leave, and all else goes on.
etcd:
  image: quay.io/coreos/etcd:v3.5.21

# An S3 server for trying out a cluster without a bucket. One process, without protection. Not together with config.storage.url.
trialStore:
  enabled: false
  image: chrislusf/seaweedfs:4.48

# Collects the logs of all pods, on each node. With topology single it is on unless this says false.
agent:
  enabled: null
  # With config.auth_enabled, whose logs these are.
  tenant: kubernetes
  # Further flags of skald-agent: [-client.external-labels=cluster=prod]
  extraArgs: []

serviceAccount:
  # Such as eks.amazonaws.com/role-arn, for a bucket without keys.
  annotations: {}

# Skald asks nobody who they are: let the ingress do that.
ingress:
  enabled: false
  ingressClassName: ""
  annotations: {}
  hosts: []
  tls: []

# The same by Gateway API.
route:
  enabled: false
  parentRefs: []
  hostnames: []

networkPolicy:
  enabled: true

# ServiceMonitor, PrometheusRule and a dashboard, for the Prometheus operator and Grafana's sidecar.
monitoring:
  enabled: false
  # By which your Prometheus chooses: {release: prometheus}
  labels: {}
