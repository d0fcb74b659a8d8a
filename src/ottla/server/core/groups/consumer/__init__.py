"""Consumer groups, in which the coordinator assigns partitions through heartbeats (KIP-848).

Start with `ConsumerHeartbeat` in `heartbeat.py`, which drives joining, leaving and rebalancing. `target.py`
computes the assignments, and `members.py` manages sessions. `upgrade.py`, `downgrade.py` and
`classic_members.py` let a running group migrate to or from the classic protocol.
"""
