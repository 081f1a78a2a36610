# The values of weir's chart. docs/kubernetes.md is its manual. A Secret that you name must be in the release's namespace.

# The number of brokers: 1, or 3 and more. The first three are also the controllers, so there is no way back to 1.
replicas: 3

image:
  repository: weir
  tag: "" # empty: the chart's version. It may end in @sha256:DIGEST
  pullPolicy: IfNotPresent
imagePullSecrets: [] # [{name: my-registry}]

# Each broker's volume. Kubernetes refuses a later change of these.
storage:
  size: 20Gi
  className: "" # empty: the default class

# Of each broker. Without a request for CPU, or with a limit on it, late heartbeats cause elections.
# weir sizes its buffers by the limit on memory, which also bounds the page cache.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 2Gi}

# Settings of all brokers, from docs/settings.md: {log.retention.hours: 72}. A change restarts one broker after the other.
# Put a secret into `env`, and write ${env:NAME} here.
settings: {}

# TLS, passwords and ACLs. The chart generates the Secrets that you don't name.
security:
  enabled: true # choose it when you install
  authoritySecret: "" # has tls.crt and tls.key of a certificate authority that serves only this cluster
  intermediate: false # true: that Secret also has ca.crt, the root that has signed the authority
  # Replace the authority in three upgrades: name the new Secret, use it, and move it to authoritySecret. See docs/kubernetes.md.
  newAuthoritySecret: ""
  newIntermediate: false # as `intermediate`, for the new Secret
  useNewAuthority: false
  adminSecret: "" # has the `password` of the user admin
  hostNames: [] # further names and addresses for the brokers' certificates

# Users of SCRAM-SHA-512. Each entry of `acls` has flags of `weir acls --add`, without quotes.
#   - name: billing
#     passwordSecret: billing # has the key `password`
#     acls: [--producer --topic orders, --consumer --topic orders --group billing]
users: []
# true: the users and ACLs that the chart has made, and no longer declares, are removed from the cluster. A DENY always stays.
pruneUsers: false

# The file of `weir apply`. A topic that you remove here stays in the cluster.
#   - {topic: orders, partitions: 6, replicationFactor: 3, configs: {retention.ms: 86400000}}
topics: []

# The Service to which clients in Kubernetes connect.
service:
  annotations: {}

# Who may connect. Each list has the entries of a NetworkPolicy's `from`. The chart's own pods need no entry, and the port of `external`
# is open to all.
networkPolicy:
  enabled: false
  clients: [{podSelector: {}}] # of the brokers, the registry and the SQL servers. This entry means all pods of the namespace
  monitoring: [{podSelector: {}}] # of the metrics and the status page. Add the namespace of your Prometheus

# Access from outside Kubernetes, by a Service for each broker. {ordinal} in `host` and `annotations` is the number of its pod.
external:
  enabled: false
  type: NodePort # or LoadBalancer, with the port 9094
  host: "" # what clients connect to. LoadBalancer needs a name with {ordinal}. Empty: the address of the pod's node
  firstNodePort: 30000 # for NodePort: that of pod 0. The next pod has the next port
  annotations: {}
  loadBalancerSourceRanges: []

# The schema registry, on port 8081 of the brokers.
registry:
  enabled: false

# Backup and tiered storage.
bucket:
  url: "" # s3://BUCKET/PREFIX
  endpoint: "" # empty: Amazon's S3
  region: ""
  credentialsSecret: "" # has AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Empty: the identity of the service account
  restoreFrom: "" # the id of a cluster whose backup is in this bucket. A job restores it, once, and only into an empty cluster

# `weir sql server`, on port 8088. It connects as the user weir-sql. Callers log in as users of the cluster, and have their own rights.
sql:
  enabled: false
  replicas: 1
  tlsSecret: "" # has tls.crt and tls.key for the name of their Service. It is needed with security.authoritySecret
  passwordSecret: "" # has the `password` of the user weir-sql
  properties: {} # the servers' defaults for SET, such as {ksql.streams.auto.offset.reset: earliest}
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 2Gi}
  service:
    annotations: {}
  podAnnotations: {}
  extraContainers: []

# `weir ui`: topics, records and SQL in a browser. Its user weir-ui may read all records, so only `kubectl port-forward` reaches it.
ui:
  enabled: false
  readOnly: true # false: the page and its user may also change topics, records and offsets
  passwordSecret: "" # has the `password` of the user weir-ui
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 1Gi}
  podAnnotations: {}
  extraContainers: []

# The status page and the metrics, on port 9404. With security they need a login.
monitoring:
  statusPage: false # whether the clients' Service has that port
  passwordSecret: "" # has `password`, and `username` with the value weir-monitoring. That user may read no records
  kafkaNames: false # sets metrics.kafka.names, and gives the ServiceMonitor the labels that Strimzi's dashboards and alerts need
  serviceMonitor: # for the Prometheus Operator
    enabled: false
    interval: 30s
    labels: {}
  prometheusRule: # weir's alerts, for the Prometheus Operator
    enabled: false
    labels: {}

# The jobs that run before and after a change, and the pod of `helm test`.
jobs:
  allowBrokerDown: false # true: an upgrade isn't refused while a broker is down. Set it only for the upgrade that mends the broker
  drain: true # whether brokers are emptied before they go. Turn it off only for the first sync of Argo CD
  timeoutSeconds: 3600 # how long a job waits for the brokers
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 512Mi}
  podAnnotations: {}

# ---- only for the brokers ----

# The pod's label that becomes broker.rack. Kubernetes 1.35 copies this one from the node. Empty: no racks.
rackLabel: topology.kubernetes.io/zone
# Whether the three voters run in different zones: preferred or required. With required, a pod waits for a node in the right
# zone, and runs on no node without the label topology.kubernetes.io/zone.
voterZones: preferred
# Brokers on different nodes and in different zones. DoNotSchedule insists on it. The chart adds the labelSelector.
topologySpreadConstraints:
  - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}
  - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}
affinity: {}
podDisruptionBudget:
  enabled: true # evictions take one broker at a time
# If its stop would stop writes, a broker waits for other brokers to return, until 30 s before this time ends. 30 or less: it never waits.
terminationGracePeriodSeconds: 600
serviceAccount: # it has no rights on Kubernetes' API
  annotations: {}
podAnnotations: {}
env: []
extraVolumes: []
extraVolumeMounts: []
extraContainers: [] # beside the broker, as Kubernetes describes a container
extraInitContainers: [] # before the broker

# ---- for all pods ----

nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
# Any user works. Where the platform chooses the ids, set the three numbers to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# ---- for all objects ----

commonLabels: {}
commonAnnotations: {} # pods get them too, so a change restarts the brokers
fullnameOverride: "" # begins all names. Empty: the release's name, and -weir unless it has that word
clusterDomain: cluster.local
