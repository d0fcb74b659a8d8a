"""The format of source offsets in Kafka's topic: `["NAME",{"filename":"a.txt"}]` → `{"position":30}`."""

import json
from collections.abc import Mapping
from typing import Any, NamedTuple

Position = Mapping[str, Any]


class SourceOffset(NamedTuple):
    """Where a connector continues in one source partition."""

    partition: Position | None
    offset: Position | None
    """None deletes the offset."""


def encode_key(connector: str, partition: Position | None) -> bytes:
    """Return the key of an offset. Equal partitions have equal keys, whatever the order of their fields."""
    return _json([connector, partition])


def encode_offset(connector: str, offset: SourceOffset) -> tuple[bytes, bytes | None]:
    """Return the key and the value of an offset's record."""
    return encode_key(connector, offset.partition), None if offset.offset is None else _json(offset.offset)


def decode_offset(key: bytes, value: bytes | None) -> tuple[str, SourceOffset]:
    """Return the connector and the offset in a record. Raises ValueError."""
    match json.loads(key), json.loads(value or b"null"):
        case [str(connector), dict() | None as partition], dict() | None as offset:
            return connector, SourceOffset(partition, offset)
    raise ValueError("it is not an offset of a connector")


def _json(value: object) -> bytes:
    text = json.dumps(value, separators=(",", ":"), sort_keys=True, ensure_ascii=False)
    return text.encode(errors="backslashreplace")  # a file name that is not UTF-8 has half a surrogate pair
