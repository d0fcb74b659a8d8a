"""Protocol Buffers with registered schemas."""

from base64 import b64encode
from itertools import islice
from typing import TypeVar

from google.protobuf.descriptor import Descriptor
from google.protobuf.message import DecodeError, EncodeError, Message

from ottla.client.invalid_data import InvalidData
from ottla.client.schemas.backends import Schema
from ottla.client.schemas.registered import RegisteredSerde
from ottla.client.schemas.registry import SchemaRegistry
from ottla.protocol.wire.primitives import put_varint

M = TypeVar("M", bound=Message)
_VARINT_CONTINUES = 0x80
_TOO_DEEP_SIZE_MIN = 200
"""Parsers refuse more than 100 levels, and each level takes at least two bytes."""


class Protobuf(RegisteredSerde[M]):
    """Messages of one generated class. The file that defines it may import only Google's standard types."""

    def __init__(self, registry: SchemaRegistry, message: type[M]) -> None:
        descriptor = message.DESCRIPTOR
        text = b64encode(descriptor.file.serialized_pb).decode()
        super().__init__(registry, Schema("PROTOBUF", text))
        self._message, self._indexes = message, _message_indexes(descriptor)

    def _encode(self, data: M) -> bytes:
        if not isinstance(data, self._message):
            raise InvalidData(f"Expected `{self._message.__name__}`, got `{type(data).__name__}`")
        try:
            content: bytes = data.SerializeToString(deterministic=True)  # maps in keys
        except EncodeError as error:  # names the required fields that are missing
            raise InvalidData(str(error)) from None
        if len(content) >= _TOO_DEEP_SIZE_MIN:
            try:
                self._message.FromString(content)
            except DecodeError:
                raise InvalidData("it is nested too deeply to be read again") from None
        return self._indexes + content

    def _decode(self, data: bytes, schema: Schema) -> M:
        found: M = self._message()
        try:
            found.ParseFromString(data[_indexes_size(data) :])
        except DecodeError:
            raise InvalidData(f"it is not a valid `{self._message.__name__}`") from None
        return found


def _indexes_size(data: bytes) -> int:
    """Return the size of the writer's message indexes. Its file can have the message in another place."""
    if data[:1] == b"\0":
        return 1
    # A count and that many indexes follow, as zigzag varints. Only the last byte of a varint is below 128.
    ends = (at + 1 for at, byte in enumerate(data) if byte < _VARINT_CONTINUES)
    end = next(islice(ends, data[0] // 2, None), None) if data else None
    if end is None or data[0] % 2 or data[0] >= _VARINT_CONTINUES:
        raise InvalidData("its message indexes are invalid")
    return end


def _message_indexes(descriptor: Descriptor) -> bytes:
    """Return where the message is in its file: the length of the path and its indexes, or 0 for the first."""
    path: list[int] = []
    while (parent := descriptor.containing_type) is not None:
        path.insert(0, [each.name for each in parent.nested_types].index(descriptor.name))
        descriptor = parent
    path.insert(0, list(descriptor.file.message_types_by_name).index(descriptor.name))
    if path == [0]:
        return b"\0"
    out = bytearray()
    for number in (len(path), *path):
        put_varint(out, number)
    return bytes(out)
