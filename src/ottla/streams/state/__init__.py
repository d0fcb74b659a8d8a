"""State stores, which keep keys and values as bytes in the same formats as Kafka Streams.

There are two layers. A `Storage` is a sorted map of bytes, held in memory, in LMDB (`disk.py`) or in RocksDB
(`rocksdb.py`). Stores such as `KeyValueStore`, `WindowStore`, `SessionStore` and `VersionedStore` build on
it, adding serdes and writing each change to a changelog. Start with `key_value.py`.
"""
