"""Where a task keeps its state: in memory, in LMDB (`disk.py`) or in RocksDB (`rocksdb.py`).

Start with `storage.py`, which defines the sorted map of bytes, and then `task_state.py`, which groups a
task's maps with their changelog offsets.
"""
