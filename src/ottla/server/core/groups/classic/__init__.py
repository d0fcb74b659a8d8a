"""The classic group protocol: JoinGroup, SyncGroup, Heartbeat and LeaveGroup.

In this protocol, the clients compute the assignment themselves. All members join a new generation, the
elected leader sends the assignment in its SyncGroup request, and the coordinator passes it on to the other
members. Start with `join.py`; the state transitions and timers are in `rebalance.py`.
"""
