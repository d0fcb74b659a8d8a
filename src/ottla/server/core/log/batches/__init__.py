"""Validates record batches before a log appends them.

Start with `incoming.py`, which checks a client's batch on the leader. A follower's batches already have their
offsets, and `assigned_offsets.py` checks those. Sequence numbers are checked in `producers/rules.py`.
"""
