"""A log's segments, each of which is a file of batches with three indexes.

Start with `segment.py`. `segments.py` keeps them in order, `read_plan.py` finds the bytes that a fetch
returns, and `retention.py` decides which segments to delete.
"""
