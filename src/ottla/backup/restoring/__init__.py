"""Restores a whole cluster, or a single topic, from a repository.

A cluster is restored offline, by writing its nodes' log directories. `NewCluster` computes the restored
metadata, `StagedLogs` holds a node's logs while they are being filled, and `restore_nodes` *promotes* them by
formatting the directories. A standby fills its staged logs ahead of time, so that promotion is quick.

Start reading at `restore_nodes` in `nodes.py`. `topic.py` restores one topic into a running cluster.
"""
