"""Opens a log at startup, and recovers it after a crash.

Start with `loading.py`. It calls `leftovers.py` to finish interrupted deletions and compactions, and
`recovery.py` for each segment that may not have reached the disk.
"""
