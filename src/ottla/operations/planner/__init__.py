"""Decides which replicas should move to which brokers. This package is pure.

`plan_moves` takes a `Layout`, which describes the cluster, and a `Goal`, and returns a list of `Move`
objects. It edits a draft `Placement`: first to satisfy the replication factor and rack constraints, then with
`ReplicaBalancer` and `LeaderBalancer`.

Start reading at `layout.py`, and then `plan.py`.
"""
