"""Partition replication: the high watermark, the ISR, fetch sessions and waiting requests.

`leader.LeaderReplica` decides which records are committed and proposes ISR changes, while
`follower.FollowerReplica` decides what to fetch and when to truncate. Both take events and return effects for
the runtime to apply. Incremental fetch sessions have a serving side (`fetch_sessions.py`) and a follower's
side (`fetch_session_handler.py`).

Start with `leader.py` and `follower.py`, whose docstrings explain the protocol.
"""
