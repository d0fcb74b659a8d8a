"""Protocol Buffers with registered schemas."""

from base64 import b64encode
from functools import cache
from typing import Any, Final, TypeVar

from google.protobuf.message import DecodeError, EncodeError, Message

from ottla.client.invalid_data import InvalidData
from ottla.client.schemas.message_indexes import message_at, read_indexes, write_indexes
from ottla.client.schemas.registered import RegisteredSerde, SubjectStrategy
from ottla.client.schemas.registry import SchemaRegistry
from ottla.client.schemas.schema import Schema, parsed

M = TypeVar("M", bound=Message)
_TOO_DEEP_SIZE_MIN: Final = 200
"""Parsers refuse more than 100 levels, and each level takes at least two bytes."""
_BUILT_IN: Final = ("google/protobuf/", "google/type/", "confluent/")
"""Files that each registry has."""


class Protobuf(RegisteredSerde[M]):
    """Messages of one generated class. Each file that it imports is registered under its name."""

    def __init__(
        self,
        registry: SchemaRegistry,
        message: type[M],
        *,
        subject_strategy: SubjectStrategy = "topic",
        id_in_header: bool = False,
    ) -> None:
        descriptor = message.DESCRIPTOR
        super().__init__(
            registry, _schema_of(descriptor.file), descriptor.full_name, subject_strategy, id_in_header
        )
        self._message = message

    def is_for_value(self, data: object) -> bool:
        return isinstance(data, self._message)

    def is_for_content(self, content: bytes, schema: Schema) -> bool:
        file = self._message.DESCRIPTOR.file if schema is self.schema else parsed(schema).model.descriptor
        return bool(message_at(file, read_indexes(content)[0]).full_name == self.name)

    def _place(self) -> bytes:
        return write_indexes(self._message.DESCRIPTOR)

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
        return content

    def _decode(self, data: bytes, schema: Schema) -> M:
        found: M = self._message()
        try:
            found.ParseFromString(data[1 if data[:1] == b"\0" else read_indexes(data)[1] :])
        except DecodeError:
            raise InvalidData(f"it is not a valid `{self._message.__name__}`") from None
        return found


@cache
def _schema_of(file: Any) -> Schema:
    imported = [each for each in file.dependencies if not each.name.startswith(_BUILT_IN)]
    references = tuple((each.name, _schema_of(each)) for each in imported)
    return Schema("PROTOBUF", b64encode(file.serialized_pb).decode(), references)
