"""Commits, fetches, deletes and expires a group's offsets.

Start with `commit.py` and `fetch.py`. Offsets committed in a transaction stay pending until
`complete_transaction.py` writes the marker. Expiry and topic deletion have to visit every group, so they run
in small steps with the help of `sweep.py`.
"""
