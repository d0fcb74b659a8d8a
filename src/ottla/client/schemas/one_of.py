"""A serde for topics that carry several event types, each with its own schema."""

from itertools import permutations
from typing import Any, Generic, TypeVar, overload

from ottla.client.schemas.registered import RegisteredSerde, split_writer_schema
from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.round_trip import Tolerance

T = TypeVar("T")
A = TypeVar("A")
B = TypeVar("B")
C = TypeVar("C")


class OneOf(Generic[T]):
    """A serde for several event types, selected by class when writing and by schema name when reading.

    Example:
        ```
        serdes = [JsonSchema(registry, type_, subject_strategy="topic_record") for type_ in (Admitted, Moved)]
        stays = Topic("stays", key=str, value=OneOf(*serdes))
        ```
    """

    @overload
    def __init__(self: "OneOf[A | B]", a: RegisteredSerde[A], b: RegisteredSerde[B], /) -> None: ...

    @overload
    def __init__(
        self: "OneOf[A | B | C]", a: RegisteredSerde[A], b: RegisteredSerde[B], c: RegisteredSerde[C], /
    ) -> None: ...

    @overload
    def __init__(self: "OneOf[Any]", *serdes: RegisteredSerde[Any]) -> None: ...

    def __init__(self, *serdes: RegisteredSerde[Any]) -> None:
        """Combine the serdes. Raises ValueError unless each serde has its own subject."""
        if not serdes or len({serde.subject("") for serde in serdes if serde.name}) < len(serdes):
            raise ValueError(
                'Each serde needs its own name, and subject_strategy="topic_record" or "record".'
            )
        for one, other in permutations(serdes, 2):
            if one.is_mistaken_for(other):
                raise ValueError(
                    f"Clients number {one.name} and {other.name} differently, and would confuse them. "
                    "Declare nested messages before any map fields."
                )

        self.serdes = serdes
        self._first = serdes[0]
        self.id_in_header = any(serde.id_in_header for serde in serdes)

    def serialize(self, data: T) -> bytes:
        for serde in self.serdes:
            if serde.is_for_value(data):
                return serde.serialize(data)
        raise InvalidData(f"Expected `{self._names()}`, got `{type(data).__name__}`")

    def check_exact(self, data: T, encoded: bytes, tolerates: Tolerance | None = None) -> None:
        self._serde_for(encoded).check_exact(data, encoded, tolerates)

    def deserialize(self, data: bytes | None) -> T:
        value: T = self._serde_for(data).deserialize(data)
        return value

    async def register(self, subject: str) -> None:
        for serde in self.serdes:
            await serde.register(subject)

    def register_blocking(self, subject: str) -> None:
        for serde in self.serdes:
            serde.register_blocking(subject)

    def needs_look_up(self, data: bytes) -> bool:
        return any(serde.needs_look_up(data) for serde in self.serdes)

    async def look_up(self, data: bytes) -> None:
        for serde in self.serdes:
            await serde.look_up(data)

    def header_size(self, data: bytes) -> int:
        return self._serde_for(data).header_size(data) if self.id_in_header else 0

    def _serde_for(self, data: bytes | None) -> RegisteredSerde[Any]:
        schema, content = split_writer_schema(self._first.registry, data)
        for serde in self.serdes:
            if serde.schema.kind == schema.kind and serde.is_for_content(content, schema):
                return serde
        raise InvalidData(f"its schema is not one of `{self._names()}`")

    def _names(self) -> str:
        return " | ".join(str(serde.name) for serde in self.serdes)
