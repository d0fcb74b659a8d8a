"""Protocol Buffers with registered schemas."""

from base64 import b64encode
from typing import TypeVar

from google.protobuf.descriptor import Descriptor
from google.protobuf.message import DecodeError, Message

from ottla.client.schemas.backends import Schema
from ottla.client.schemas.registered import RegisteredSerde
from ottla.client.schemas.registry import SchemaRegistry
from ottla.protocol.wire.primitives import put_varint

M = TypeVar("M", bound=Message)


class Protobuf(RegisteredSerde[M]):
    """Messages of one generated class. The file that defines it may import only Google's standard types."""

    def __init__(self, registry: SchemaRegistry, message: type[M]) -> None:
        descriptor = message.DESCRIPTOR
        text = b64encode(descriptor.file.serialized_pb).decode()
        super().__init__(registry, Schema("PROTOBUF", text))
        self._message, self._indexes = message, _message_indexes(descriptor)

    def _encode(self, data: M) -> bytes:
        content: bytes = data.SerializeToString()
        return self._indexes + content

    def _decode(self, data: bytes, schema: Schema) -> M:
        found: M = self._message()
        try:
            found.ParseFromString(data[len(self._indexes) :])
        except DecodeError as error:
            raise ValueError(str(error)) from error
        return found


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
