"""Encodes table changes for repartition topics, in the same format as Kafka Streams."""

from typing import Any

from ottla.client.serdes.serde import Serde
from ottla.protocol.records.varints import read_varint
from ottla.protocol.wire.primitives import put_varint
from ottla.streams.state.internal_values import internal_serializer

_OLD = 0
_NEW = 1
_BOTH = 2
"""Values for a record's last byte, which says which of the two values it contains."""


class ChangeSerde:
    """The serde for (new, old) value pairs. One of the two values may be None, but not both."""

    def __init__(self, value: Serde[Any]) -> None:
        self._value = value
        self._serialize = internal_serializer(value)

    def serialize(self, data: tuple[Any, Any]) -> bytes:
        new, old = (None if value is None else self._serialize(value) for value in data)
        assert new is not None or old is not None, "a change has a value"

        if old is None:
            return (new or b"") + bytes([_NEW])
        if new is None:
            return old + bytes([_OLD])

        both = bytearray()
        put_varint(both, len(new))
        return bytes(both + new + old) + bytes([_BOTH])

    def deserialize(self, data: bytes | None) -> tuple[Any, Any]:
        if not data:
            raise ValueError("a table change is empty")

        content = data[:-1]
        kind = data[-1]
        if kind == _NEW:
            return self._value.deserialize(content), None
        if kind == _OLD:
            return None, self._value.deserialize(content)
        if kind != _BOTH:
            raise ValueError(f"a table change has an unknown kind, {kind}")

        length, start = read_varint(content, 0)
        new = self._value.deserialize(content[start : start + length])
        old = self._value.deserialize(content[start + length :])
        return new, old
