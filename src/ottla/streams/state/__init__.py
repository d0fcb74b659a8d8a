"""State stores, which keep keys and values as bytes, mostly in the same formats as Kafka Streams.

There are two layers. The `backends/` provide a sorted map of bytes, held in memory, in LMDB or in RocksDB.
The `stores/` build on it, adding serdes and writing each change to a changelog. Start with
`stores/key_value.py`.
"""
