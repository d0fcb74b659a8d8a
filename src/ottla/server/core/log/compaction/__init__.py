"""Log compaction, which retains at least the last record for every key.

Start with `cleaner.py`. `cleanable.py` chooses the log and the range, `offset_map.py` finds each key's latest
offset, and `batch_filter.py` decides which records survive.
"""
