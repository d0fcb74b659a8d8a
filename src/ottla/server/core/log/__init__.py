"""The storage engine for a partition's log, using Kafka's on-disk formats.

Start with `partition_log.PartitionLog`, which appends, truncates and deletes records, and its base class
`readable_log.ReadableLog`, which reads them. A log consists of a list of `segments/` with their indexes, plus
its leader epochs (`leader_epochs.py`) and the state of its `producers/`. It validates new `batches/`, and
names and changes its `files/`.

`flusher.py` makes records durable, `loading/` opens a log at startup and recovers it after a crash, and
`segments/retention.py` and `compaction/` remove old records.
"""
