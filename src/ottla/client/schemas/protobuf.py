"""The Protocol Buffers serde, which keeps its schemas in a schema registry."""

import asyncio
from base64 import b64encode
from functools import cache, lru_cache
from typing import Any, Final, TypeVar

from google.protobuf.message import DecodeError, EncodeError, Message

from ottla.client.schemas.message_indexes import message_at, path_of, read_indexes, write_indexes
from ottla.client.schemas.registered import RegisteredSerde, SubjectStrategy
from ottla.client.schemas.registry import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.schema_ids import split_id
from ottla.client.serdes.serde import FORMAT_NAMES, RegistryError

M = TypeVar("M", bound=Message)
_TOO_DEEP_SIZE_MIN: Final = 200
"""The smallest size at which a message can be nested too deeply.

Parsers reject more than 100 levels of nesting, and each level takes at least two bytes.
"""
_ACCEPTED_MAX: Final = 1_000
_BUILT_IN: Final = ("google/protobuf/", "google/type/", "confluent/")
"""Path prefixes of the `.proto` files that are built into every registry."""


class Protobuf(RegisteredSerde[M]):
    """A serde for one generated message class. Imported `.proto` files are registered by name.

    A record that was written with a different message name is rejected. Only the package name may differ.

    Java: Confluent's `KafkaProtobufSerializer`.
    """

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
        self._accepted: set[tuple[ResolvedSchema, bytes]] = set()
        """A cache of the (schema, message indexes) pairs that are known to refer to this message type."""

    async def look_up(self, data: bytes) -> None:
        if (id_ := split_id(data)[0]) is not None:
            schema = await self.registry.find(id_)
            if schema.kind == self.schema.kind and schema != self.schema:
                await asyncio.to_thread(_compiled, schema)

    def is_for_value(self, data: object) -> bool:
        return isinstance(data, self._message)

    def is_for_content(self, content: bytes, schema: ResolvedSchema) -> bool:
        file = self._message.DESCRIPTOR.file if schema == self.schema else parsed(schema).model.descriptor
        return self._name_at(file, read_indexes(content)[0]) == self.name

    def is_mistaken_for(self, other: RegisteredSerde[Any]) -> bool:
        return other.schema == self.schema and other.is_for_content(self._place(), self.schema)

    def _name_at(self, file: Any, path: list[int]) -> str:
        """Return the full name of the message at `path`, or "" if there is no such message.

        This allows for writers that count map entries when they compute the path.
        """
        own = self._message.DESCRIPTOR
        counts_maps = path == path_of(own, counts_maps=True) != path_of(own)
        try:
            if counts_maps and own.full_name.startswith(f"{message_at(file, path[:1]).full_name}."):
                return str(own.full_name)
            return str(message_at(file, path).full_name)
        except InvalidData:
            return ""

    def _place(self) -> bytes:
        return write_indexes(self._message.DESCRIPTOR)

    def _encode(self, data: M) -> bytes:
        if not isinstance(data, self._message):
            raise InvalidData(f"Expected `{self._message.__name__}`, got `{type(data).__name__}`")

        try:
            # Equal keys must serialize to equal bytes, even if they contain maps.
            content: bytes = data.SerializeToString(deterministic=True)
        except EncodeError as error:  # the error message names the missing required fields
            raise InvalidData(str(error)) from None

        if len(content) >= _TOO_DEEP_SIZE_MIN:
            try:
                self._message.FromString(content)
            except DecodeError:
                raise InvalidData("it is nested too deeply to be read back") from None
        return content

    def _decode(self, data: bytes, schema: ResolvedSchema) -> M:
        size = 1 if data[:1] == b"\0" else read_indexes(data)[1]
        if (schema, data[:size]) not in self._accepted:
            self._check_name(data, schema)
            if len(self._accepted) < _ACCEPTED_MAX:
                self._accepted.add((schema, data[:size]))

        message: M = self._message()
        try:
            message.ParseFromString(data[size:])
        except DecodeError:
            raise InvalidData(f"it is not a valid `{self._message.__name__}`") from None
        return message

    def _check_name(self, data: bytes, schema: ResolvedSchema) -> None:
        """Check that the data was written as a message with the same name as ours.

        Without this check, Protobuf would silently parse most other message types into wrong values.
        """
        own = self._message.DESCRIPTOR
        file = own.file if schema == self.schema else _compiled(schema)
        if file is not None and self._name_at(file, read_indexes(data)[0]).rpartition(".")[2] != own.name:
            raise InvalidData(f"it is not a `{own.name}`. For a topic with several message types, use OneOf")


FORMAT_NAMES[Protobuf] = "Protobuf"


@lru_cache(_ACCEPTED_MAX)
def _compiled(schema: ResolvedSchema) -> Any:
    """Return a file's descriptor, or None if the file does not compile.

    Compilation can fail because other registries accept files that `protoc` rejects.
    """
    try:
        return parsed(schema).model.descriptor
    except (InvalidData, RegistryError):
        return None


@cache
def _schema_of(file: Any) -> ResolvedSchema:
    imported = [dependency for dependency in file.dependencies if not dependency.name.startswith(_BUILT_IN)]
    references = tuple((dependency.name, _schema_of(dependency)) for dependency in imported)
    return ResolvedSchema("PROTOBUF", b64encode(file.serialized_pb).decode(), references)
