"""The stores that processors use, such as `KeyValueStore`, `WindowStore` and `VersionedStore`.

Each builds on a `Storage`, and usually writes its changes to a changelog. Start with `key_value.py`.
`segments.py` expires old windows.
"""
