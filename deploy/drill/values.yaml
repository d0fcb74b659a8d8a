# A restore drill with the Helm chart. docs/operations/restore-drill.md has the steps.
# Pass this file last, so that it overrides your own values.

# The restored connectors would write to your real databases and receivers.
connect: {replicas: 0}
registry: {replicas: 0}
console: {replicas: 0}

# Without a backup of its own, the release mounts `restore.claim` read-only in every pod.
backup: {url: "", secret: "", claim: ""}

# Only pods in the drill's namespace can connect, and the drill triggers none of production's alerts.
external: {type: None, host: "", loadBalancerSourceRanges: []}
networkPolicy:
  enabled: true
  clients: [{podSelector: {}}]
  metrics: []
metrics: {podMonitor: false, rules: ""}
pods:
  podAnnotations: {prometheus.io/scrape: "false"}

# Racks need a ClusterRole, which would outlive the namespace.
zones: {asRacks: false}
