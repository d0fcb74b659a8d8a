"""Tracks the state of the cluster and its services, separately for each user.

Start with `watcher.Watcher`, which polls the cluster with one user's credentials. Each poll produces a
`Snapshot`, and `History` keeps recent values for the charts. `Services` holds the same user's clients for
Kafka Connect and the schema registry.
"""
