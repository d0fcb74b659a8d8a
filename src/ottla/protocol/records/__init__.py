"""The record batch format: reading, validating, building and compressing batches.

Start with `batch`, which handles batch headers. `records` decodes the records in a batch, `batch_builder`
creates batches, and `control` covers transaction markers. `record_scan` and `record_spans` are the fast paths
that walk over records without decoding them, and `work` limits how much of that may happen on the event loop.
"""
