# See docs/kubernetes.md. Unknown keys are errors.

# Prefix of all object names. Default: the release name, followed by -raftkv unless it contains that, or by the alias.
fullnameOverride: ""
clusterDomain: cluster.local

# Where you pushed the image of deploy/package/build.
image:
  repository: raftkv
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # names

# Number of voters: 3 tolerate one failure, 5 tolerate two. Raising it needs nothing else.
replicas: 3
# To lower replicas, first run raftkv member remove for the highest pods, then list their names here.
removedMembers: []

# Request and limit. The node fits its data limit and its buffers to it; see docs/memory.md.
memory: 2Gi
# Request. There is no limit: throttling delays heartbeats.
cpu: 500m

# One volume per pod. Kubernetes does not let an upgrade change these.
storage:
  size: 10Gi
  className: "" # default: the cluster's default class

# The password of the user default. It needs peerTLS, because a node that joins receives all data.
auth:
  enabled: true
  existingSecret: "" # default: generated at the first install, and kept
  key: password

# Mutual TLS between nodes. Do not turn it on or off for a running cluster.
peerTLS:
  enabled: true
  # With tls.crt (for serverAuth and clientAuth), tls.key and ca.crt. Default: generated for ten years, and kept.
  existingSecret: ""

# TLS for Redis, Sentinel and HTTP clients.
clientTLS:
  # With tls.crt, tls.key and ca.crt; the certificate must cover NAME.NAMESPACE.svc and *.NAME-nodes.NAMESPACE.svc.DOMAIN.
  existingSecret: ""

# Redis Sentinel, on port 26379.
sentinel:
  enabled: true
  masterName: mymaster

service:
  type: ClusterIP
  annotations: {}

# How pods are spread: required, preferred or none. With required, a pod stays Pending rather than break the rule.
spread:
  zones: preferred
  hosts: preferred

# Lets node drains and the rollout script evict only one pod at a time.
podDisruptionBudget:
  enabled: true

# These need the CRDs of the Prometheus Operator. labels are those that your Prometheus selects.
metrics:
  serviceMonitor:
    enabled: false
    interval: 15s
    labels: {}
  rules:
    enabled: false
    labels: {}

# Scheduled backups, to either s3.url or existingClaim; see docs/backup.md.
backup:
  every: "" # such as 1h; empty: no backups
  keep: 24
  archiveLog: false # for point-in-time recovery
  existingClaim: "" # a ReadWriteMany claim
  s3:
    url: "" # s3://bucket/prefix
    endpoint: "" # default: Amazon S3
    region: ""
    existingSecret: "" # with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY

# Any other keys of deploy/raftkv.yaml, merged over the chart's. Example: {memory: {maxmemory_policy: allkeys-lru}}
config: {}

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
