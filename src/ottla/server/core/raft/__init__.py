"""The Raft protocol behind the metadata quorum (KIP-595, 996, 853), implemented without I/O.

This package covers elections, fetch-based replication, snapshots and voter changes. Start with
`core.RaftCore`, whose `step(event, now)` method returns a list of effects. The runtime applies them in order,
and reports the results of slow ones back as events (see `events.py` and `effects.py`).

A replica's state lives in `replica.Replica`. `roles` defines how each role behaves, `transitions.py` switches
between roles, and `rpcs` handles the messages.
"""
