"""Fetches raw records from a topic's leaders, within a limit on time and memory.

Start with `cursor.py`, which tracks the unread offsets, and then `topic_scan.py`. `merge.py` puts the records
of several partitions in timestamp order.
"""
