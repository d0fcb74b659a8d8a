"""What all serdes with registered schemas share."""

from abc import ABC, abstractmethod
from struct import Struct
from typing import Generic, TypeVar

from ottla.client.invalid_data import InvalidData
from ottla.client.schemas.backends import Schema
from ottla.client.schemas.registry import SchemaRegistry
from ottla.client.serde import RegistryError

T = TypeVar("T")
_HEADER = Struct(">bi")
_MAGIC = 0


class RegisteredSerde(ABC, Generic[T]):
    """Writes a magic byte and the id of the schema before the data."""

    def __init__(self, registry: SchemaRegistry, schema: Schema) -> None:
        self._registry, self._schema = registry, schema
        self._header: bytes | None = None

    async def register(self, subject: str) -> None:
        """Register the schema. Called before a record is written. Raises RegistryError."""
        self._use_id(await self._registry.register(subject, self._schema))

    def register_blocking(self, subject: str) -> None:
        """Like `register`, but block the thread until the registry responds."""
        self._use_id(self._registry.register_blocking(subject, self._schema))

    def needs_look_up(self, data: bytes) -> bool:
        """Return whether the schema that `data` was written with is not loaded yet."""
        id_ = _schema_id(data)
        return id_ is not None and id_ not in self._registry

    async def look_up(self, data: bytes) -> None:
        """Load the schema that `data` was written with. Raises RegistryError, ValueError."""
        id_ = _schema_id(data)
        if id_ is not None:
            await self._registry.find(id_)

    def serialize(self, data: T) -> bytes:
        if data is None:
            raise InvalidData("it is null")
        if self._header is None:
            raise RegistryError("The schema has no id yet. Call `register(subject)` before `serialize`.")
        return self._header + self._encode(data)

    def deserialize(self, data: bytes | None) -> T:
        """Decode data. If its schema is not loaded yet, block the thread until the registry responds."""
        id_ = None if data is None else _schema_id(data)
        if data is None or id_ is None:
            raise InvalidData("it was written without a schema")
        return self._decode(data[_HEADER.size :], self._registry.find_blocking(id_))

    def _use_id(self, id_: int) -> None:
        # A schema has the same id in all subjects.
        self._header = self._header or _HEADER.pack(_MAGIC, id_)

    @abstractmethod
    def _encode(self, data: T) -> bytes: ...

    @abstractmethod
    def _decode(self, data: bytes, schema: Schema) -> T:
        """Decode data that was written with `schema`. Raises ValueError."""


def _schema_id(data: bytes) -> int | None:
    if len(data) < _HEADER.size:
        return None
    magic, id_ = _HEADER.unpack_from(data)
    return id_ if magic == _MAGIC else None
