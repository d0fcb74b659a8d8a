"""Encodes source offsets for the offsets topic: `["NAME",{"filename":"a.txt"}]` → `{"position":30}`."""

import json
from collections.abc import Mapping
from typing import Any, NamedTuple

Position = Mapping[str, Any]


class SourceOffset(NamedTuple):
    """The position at which a connector resumes in one source partition."""

    partition: Position | None
    offset: Position | None
    """The offset, or None to delete the stored offset."""


def encode_key(connector: str, partition: Position | None) -> bytes:
    """Return the record key for a source partition. The key doesn't depend on field order."""
    return _json([connector, partition])


def encode_offset(connector: str, offset: SourceOffset) -> tuple[bytes, bytes | None]:
    """Encode an offset as a record key and value."""
    return encode_key(connector, offset.partition), None if offset.offset is None else _json(offset.offset)


def decode_offset(key: bytes, value: bytes | None) -> tuple[str, SourceOffset]:
    """Decode a record into its connector name and offset. Raises ValueError."""
    match json.loads(key), json.loads(value or b"null"):
        case [str(connector), dict() | None as partition], dict() | None as offset:
            return connector, SourceOffset(partition, offset)
    raise ValueError("it is not a connector offset")


def _json(value: object) -> bytes:
    text = json.dumps(value, separators=(",", ":"), sort_keys=True, ensure_ascii=False)
    return text.encode(errors="backslashreplace")  # non-UTF-8 file names contain lone surrogates
