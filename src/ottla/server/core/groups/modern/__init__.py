"""The parts that consumer, share and streams groups have in common (KIP-848).

The coordinator assigns the partitions. Three epochs drive a rebalance:

1. A change of members or topics increments the epoch of the group.
2. The assignor computes the target assignment of every member for that epoch (`target.py`).
3. Heartbeats move each member to that epoch: it first revokes partitions, then gets those that others have
   released (`reconcile.py`).
"""
