"""Plans and carries out changes to a cluster, using only Kafka's admin APIs.

- `apply` brings a cluster into line with YAML files (GitOps).
- `planner` computes where replicas and leaders should be placed.
- `mover` executes the resulting reassignments, in throttled batches.

These modules don't render any output, which is left to their callers.
"""
