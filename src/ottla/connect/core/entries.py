"""Builds the records that Connect writes to its internal topics."""

import json

Entry = tuple[bytes, bytes | None]
"""A record's key and value. A value of None is a tombstone, which deletes the key."""


def entry(key: str, value: object) -> Entry:
    """Return a record with `value` encoded as schemaless JSON."""
    return key.encode(), None if value is None else json.dumps(value, separators=(",", ":")).encode()
