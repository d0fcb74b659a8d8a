"""Decides each partition's leader, ISR and eligible leader replicas.

Start with `partition_change.py`, which builds every such change. `leadership.py` applies it when a broker
joins or leaves, and `elections.py` when an operator asks for an election.
"""
