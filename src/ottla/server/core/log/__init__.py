"""The storage engine for a partition's log, using Kafka's on-disk formats.

Start with `partition_log.PartitionLog`, which appends, truncates and deletes records, and its base class
`readable_log.ReadableLog`, which reads them. A log consists of a list of segments (`segment.py`) with their
indexes, plus its leader epochs (`leader_epochs.py`) and producer state (`producer_state.py`).

`flusher.py` makes records durable, `loading.py` opens a log at startup and recovers it after a crash, and
`retention.py` and `cleaner.py` implement retention and compaction.
"""
