# See README.md for the full list of values, and docs/operations/kubernetes.md for how to install, upgrade and scale.

# The Ottla image. Use a new tag for each version. Only released charts come with a default.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# Run a single node as both broker and controller, without replication. This can't be changed later.
development: false

# Override the app.kubernetes.io/name label (default: the chart name) and the prefix for object names (default: the
# release name). Neither can be changed later.
nameOverride: ""
fullnameOverride: ""
# Added to every object and pod.
commonLabels: {}
commonAnnotations: {}

# Kafka settings for all nodes, such as `log.retention.hours: 720`. They override ../docker/secure-cluster/node.properties.
config: {}

# Defaults for every group of pods, such as `priorityClassName` or `env`. You can also set these on each group below.
pods: {}

# A group's `config` applies only to that group. `storage` can't be changed later, so resize the claims instead.
controller:
  replicas: 3 # 3 or 5; node ids start at 1000
  storage: {size: 5Gi} # add `className` to use a non-default storage class
  resources:
    requests: {cpu: 100m, memory: 256Mi}

broker:
  replicas: 3 # node ids start at 0
  storage: {size: 50Gi}
  resources:
    requests: {cpu: 250m, memory: 1Gi}

# To enable a service, set its `replicas` to 1 or more.
connect:
  replicas: 0
  ports: {} # the ports that connectors listen on, such as {hl7: 2575}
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

# Applies to the hooks, and to the pod that runs `ottla-admin` and creates the users.
admin:
  resources:
    requests: {cpu: 10m, memory: 128Mi}

# To enable continuous backups, set `url`.
backup:
  url: "" # s3://BUCKET/PREFIX, or /backups/NAME if you use a claim
  secret: "" # a Secret that contains OTTLA_BACKUP_KEY, plus AWS_* for S3
  claim: "" # a ReadWriteMany PersistentVolumeClaim to mount at /backups
  keep: 30d
  resources:
    requests: {cpu: 100m, memory: 384Mi}

# Installs the cluster from a backup.
restore:
  # Run a standby that follows `url` instead of running the nodes, and keep a `window` of restore points. To promote the
  # standby, remove these two values and set `at`.
  follow: false
  window: ""
  # These three values determine the cluster id, so never change them afterwards.
  at: "" # a restore point, exactly as `ottla backup list` shows it
  brokers: 0 # the value of broker.replicas at installation time
  keepExpired: false # whether to set retention.ms=-1 on all topics
  # The same as in `backup`. `ottla-admin` uses these instead of the `backup` values, so remove them after the
  # hand-over.
  url: ""
  secret: ""
  claim: ""

zones:
  # The node label that identifies the zones to spread pods across.
  label: topology.kubernetes.io/zone
  # Whether to set `broker.rack` from that label, so that each partition's replicas span zones. Requires a ClusterRole.
  asRacks: true

# Access for clients outside Kubernetes.
external:
  # NodePort: broker N is at HOST:(firstPort + N). LoadBalancer: broker N is at broker-N.HOST:9094.
  type: None
  host: ""
  firstPort: 30090
  # Annotations for each broker's Service, for example to keep a load balancer inside your private network.
  annotations: {}
  # For LoadBalancer, the networks that are allowed to connect, such as [10.0.0.0/8]. An empty list allows all.
  loadBalancerSourceRanges: []

secrets:
  # Whether the chart generates certificates and passwords. Set this to false for Argo CD or `helm template`.
  create: true
  # Increment this to renew the chart's certificates. The old ones stay valid unless you also replace the authority.
  renewal: 0
  # How long certificates are valid, in hours, such as 2160h. Defaults to 825 days, or to cert-manager's own default.
  duration: ""
  # Names for the chart's certificate authorities. All of them are trusted, and the first one signs the certificates.
  authorities: [first]
  # Have cert-manager issue the certificates instead, using an issuer such as {name: kafka, kind: Issuer}.
  issuerRef: {}
  # A ConfigMap whose `ca.crt` contains the trusted authorities. Defaults to the `ca.crt` stored with each certificate.
  trust: ""

# Blocks other pods from the controller, replication and metrics ports. Both lists use a NetworkPolicy's `from` syntax.
networkPolicy:
  enabled: true
  # Who can reach the client ports of the brokers and services. An empty list allows everyone.
  clients: []
  # Who can read the metrics. An empty list allows no one.
  metrics:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}

metrics:
  # Whether to create a PodMonitor for the Prometheus Operator.
  podMonitor: false
  # Alert rules for a PrometheusRule. Set them with --set-file metrics.rules=deploy/monitoring/alerts.yml
  rules: ""
  # The labels that your Prometheus uses to select the PodMonitor and PrometheusRule.
  labels: {}

upgrade:
  # How long to wait for each node to be safe to stop, and then for it to become ready again.
  timeoutSeconds: 1800
  # How long a pod can wait to be scheduled, attach its volumes and pull its image.
  pendingSeconds: 180
  # Whether to restart brokers even if that makes topics without a spare replica unavailable.
  acceptOutage: false

# On OpenShift, which assigns the user and group ids itself, set podSecurityContext to null.
podSecurityContext: {runAsUser: 1000, fsGroup: 1000}
containerSecurityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
clusterDomain: cluster.local
