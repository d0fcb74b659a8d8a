"""The metadata quorum (KIP-595, 996, 853): elections, replication by fetch, snapshots, voters. Sans-IO.

`quorum.Quorum` is the core. Its method `step(event, now)` returns a list of effects. The runtime applies them
in order, and passes the results of slow ones back as events.
"""
