"""The names of a log's files, its checkpoint files, and how it waits for the disk.

Nothing here knows about records. Start with `disk_waits.py`, which explains how the rest of the log pauses
for I/O. `file_changes.py` keeps renames and deletions in order.
"""
