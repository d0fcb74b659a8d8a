# README.md lists all values. docs/operations/kubernetes.md shows how to install, upgrade and grow a cluster.

# Ottla's image, with a new tag for each version. Only a released chart has a default.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# One node that is broker and controller, with one copy of each record. It can't change later.
development: false

# The label app.kubernetes.io/name, and the start of each object's name. By default, the chart's and the release's name.
# They can't change later.
nameOverride: ""
fullnameOverride: ""
# For all objects and pods.
commonLabels: {}
commonAnnotations: {}

# Kafka's settings for all nodes, such as `log.retention.hours: 720`. They override ../docker/production/node.properties.
config: {}

# Values for all groups of pods, such as `priorityClassName` or `env`. Each group below takes them too.
pods: {}

# A group's `config` has settings for only that group. `storage` can't change later: resize the claims.
controller:
  replicas: 3 # 3 or 5, with the ids 1000, 1001, ...
  storage: {size: 5Gi} # and `className`, unless you want the default
  resources:
    requests: {cpu: 100m, memory: 256Mi}

broker:
  replicas: 3 # with the ids 0, 1, ...
  storage: {size: 50Gi}
  resources:
    requests: {cpu: 250m, memory: 1Gi}

# A service runs if it has replicas.
connect:
  replicas: 0
  ports: {} # those on which connectors listen, such as {hl7: 2575}
  resources:
    requests: {cpu: 100m, memory: 512Mi}

registry:
  replicas: 0
  resources:
    requests: {cpu: 50m, memory: 128Mi}

# The backup, consumer lag and dead-letter alerts need the console.
console:
  replicas: 0
  resources:
    requests: {cpu: 50m, memory: 128Mi}

# The pod for `ottla-admin`, which also creates the users, and the hooks.
admin:
  resources:
    requests: {cpu: 10m, memory: 128Mi}

# A continuous backup runs if it has a URL.
backup:
  url: "" # s3://BUCKET/PREFIX, or /backups/NAME with a claim
  secret: "" # a Secret with OTTLA_BACKUP_KEY, and AWS_* for S3
  claim: "" # a PersistentVolumeClaim with ReadWriteMany, which is mounted at /backups
  keep: 30d
  resources:
    requests: {cpu: 100m, memory: 384Mi}

# Installs the cluster from a backup.
restore:
  # Runs a standby of `url` instead of the nodes, which holds a `window` of points. To promote it, replace these by `at`.
  follow: false
  window: ""
  # These three determine the cluster id, so they must never change afterwards.
  at: "" # a restore point, exactly as `ottla backup list` shows it
  brokers: 0 # broker.replicas at the time of the installation
  keepExpired: false # whether to set retention.ms=-1 on all topics
  # As for `backup`. Remove these after the hand-over. Until then, `ottla-admin` uses them instead of those of `backup`.
  url: ""
  secret: ""
  claim: ""

zones:
  # The label of machines that pods are spread over.
  label: topology.kubernetes.io/zone
  # Whether that label sets `broker.rack`, which spreads the replicas of each partition. It needs a ClusterRole.
  asRacks: true

# Access for clients outside Kubernetes.
external:
  # NodePort: broker N is at HOST:(firstPort + N). LoadBalancer: broker N is at broker-N.HOST:9094.
  type: None
  host: ""
  firstPort: 30090
  # For the Service of each broker, such as those that keep a load balancer in your private network.
  annotations: {}
  # With LoadBalancer: the networks that may connect, such as [10.0.0.0/8]. Empty means all.
  loadBalancerSourceRanges: []

secrets:
  # Whether the chart creates certificates and passwords. Use false with Argo CD or `helm template`.
  create: true
  # Raise this number to renew the chart's certificates. Only a change of the authority revokes the old ones.
  renewal: 0
  # How long certificates are valid, in hours, such as 2160h. Default: 825 days, or that of cert-manager.
  duration: ""
  # Names for the chart's authorities. All are trusted, and the first signs the certificates.
  authorities: [first]
  # Lets cert-manager issue the certificates instead, such as {name: kafka, kind: Issuer}.
  issuerRef: {}
  # A ConfigMap whose `ca.crt` has the trusted authorities. By default, the `ca.crt` beside each certificate.
  trust: ""

# Closes the ports of controllers, of replication and of metrics to other pods. The lists take a policy's `from`.
networkPolicy:
  enabled: true
  # Who may reach the ports for clients, of brokers and services. Empty means everyone.
  clients: []
  # Who may read the metrics. Empty means nobody.
  metrics:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}

metrics:
  # Whether to create a PodMonitor, for the Prometheus Operator.
  podMonitor: false
  # Creates a PrometheusRule: --set-file metrics.rules=deploy/monitoring/alerts.yml
  rules: ""
  # The labels by which your Prometheus selects these two.
  labels: {}

upgrade:
  # How long to wait until one node may stop, and until it is ready again.
  timeoutSeconds: 1800
  # How long a pod may wait for a machine, its volumes and its image.
  pendingSeconds: 180
  # Whether to restart brokers although topics without a spare replica are then unavailable.
  acceptOutage: false

# On OpenShift, which chooses the ids, set podSecurityContext to null.
podSecurityContext: {runAsUser: 1000, fsGroup: 1000}
containerSecurityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
clusterDomain: cluster.local
