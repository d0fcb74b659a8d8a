"""The parts that consumer, share and streams groups have in common (KIP-848).

In these groups, the coordinator computes the assignment. A rebalance has three steps, each tracked by its own
epoch:

1. A change to the members or topics increments the group epoch.
2. The assignor computes every member's target assignment for that epoch (`target.py`).
3. Heartbeats bring each member up to that epoch. A member first revokes the partitions it is losing, and then
   receives the ones that other members have released (`reconcile.py`).
"""
