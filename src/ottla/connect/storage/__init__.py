"""Stores connector configurations, source offsets and statuses.

Each of the three is kept in a `Log`. Distributed workers use compacted topics (`TopicLog`), while a
standalone worker keeps its offsets in a file (`FileLog`) and everything else in memory (`MemoryLog`).
"""
