"""The records of Connect's own topics."""

import json

Entry = tuple[bytes, bytes | None]
"""A key, and a value or None to delete it."""


def entry(key: str, value: object) -> Entry:
    """Return a record whose value is JSON without a schema."""
    return key.encode(), None if value is None else json.dumps(value, separators=(",", ":")).encode()
