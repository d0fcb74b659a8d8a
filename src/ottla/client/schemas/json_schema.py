"""JSON with registered schemas."""

from typing import TypeVar

from msgspec.json import encode, schema

from ottla.client.json_serdes import Json
from ottla.client.schemas.backends import Schema
from ottla.client.schemas.registered import RegisteredSerde
from ottla.client.schemas.registry import SchemaRegistry

T = TypeVar("T")


class JsonSchema(RegisteredSerde[T]):
    """JSON as objects of `type_`: a dataclass or a `msgspec` struct. Its schema is made from the type."""

    def __init__(self, registry: SchemaRegistry, type_: type[T]) -> None:
        super().__init__(registry, Schema("JSON", encode(schema(type_)).decode()))
        self._json = Json(type_)

    def _encode(self, data: T) -> bytes:
        return self._json.serialize(data)

    def _decode(self, data: bytes, schema: Schema) -> T:
        return self._json.deserialize(data)
