"""The RPCs that Raft replicas exchange.

Each module implements one API: it builds the request, handles it on the receiving side, and handles the
response. Fetch and FetchSnapshot are split in two, with the leader's side in `fetch.py` and
`fetch_snapshot.py`, and the follower's in `replication.py` and `snapshot_download.py`. Start with
`dispatch.py`, which routes every message, and `vote.py`.
"""
