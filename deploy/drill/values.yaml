# Helm values for a restore drill. See docs/operations/backup.md#restore-drill.
# Pass this file last, so that it overrides your own values.

# Disable the services, because restored connectors would write to your real databases and receivers.
connect: {replicas: 0}
registry: {replicas: 0}
console: {replicas: 0}

# Disable the drill's own backup, which also makes every pod mount `restore.claim` read-only.
backup: {url: "", secret: "", claim: ""}

# Only let pods in the drill's namespace connect, and keep the drill from triggering production's alerts.
external: {type: None, host: "", loadBalancerSourceRanges: []}
networkPolicy:
  enabled: true
  clients: [{podSelector: {}}]
  metrics: []
metrics: {podMonitor: false, rules: ""}
pods:
  podAnnotations: {prometheus.io/scrape: "false"}

# Rack awareness needs a ClusterRole, which would be left behind when the namespace is deleted.
zones: {asRacks: false}
