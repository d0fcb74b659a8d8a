"""Tiered storage (KIP-405): tracks and reads remote segments, and decides what to upload or delete.

The code calls a remote segment a *copy*, and describes it with `records.RemoteSegmentMetadata`.
`catalog.Catalog` builds each partition's list of copies from `__remote_log_metadata`, and `history.History`
works out which of them hold a given replica's records. Readers see remote and local segments as one sequence
through `tiered_segments.TieredSegments`.

Start with `records.py`, then read `history.py` and `policy.py`. The object format is described in
`layout.py`.
"""
