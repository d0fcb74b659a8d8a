"""What all serdes with registered schemas share."""

from abc import ABC, abstractmethod
from typing import Any, Final, Generic, Literal, TypeVar, get_args

from ottla.client.schemas.registry import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema, SchemaId
from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.round_trip import Tolerance
from ottla.client.serdes.schema_ids import id_prefix, split_id
from ottla.client.serdes.serde import RegistryError

T = TypeVar("T")
SubjectStrategy = Literal["topic", "record", "topic_record"]
"""How a subject is named: `TOPIC-value`, `RECORD_NAME`, or `TOPIC-RECORD_NAME`."""
_OF_STREAMS: Final = ("-changelog", "-repartition", "-registration-topic", "-registration-topic-vh")
"""Suffixes of the internal topics of Streams, which reuse a serde. Any id of the schema works there."""


def subject_for(strategy: SubjectStrategy, topic_subject: str, name: str | None) -> str:
    """Return the subject of a record with this full name. `topic_subject` is `TOPIC-key` or `TOPIC-value`."""
    if strategy not in get_args(SubjectStrategy):
        raise ValueError(f"subject_strategy must be one of {', '.join(get_args(SubjectStrategy))}.")
    if strategy != "topic" and name is None:
        raise ValueError(f"The subject strategy {strategy} requires a named schema, such as a record.")
    topic = topic_subject.rpartition("-")[0]
    return {"topic": topic_subject, "record": str(name), "topic_record": f"{topic}-{name}"}[strategy]


class RegisteredSerde(ABC, Generic[T]):
    """Writes a magic byte and the id of the schema before the data."""

    def __init__(
        self,
        registry: SchemaRegistry,
        schema: ResolvedSchema,
        name: str | None,
        subject_strategy: SubjectStrategy,
        id_in_header: bool,
    ) -> None:
        subject_for(subject_strategy, "", name)
        self.registry = registry
        self.schema = schema
        self.name = name
        self.subject_strategy = subject_strategy
        self.id_in_header = id_in_header
        self._id: int | None = None
        self._first_subject = ""
        self._prefix: bytes | None = None

    def subject(self, topic_subject: str) -> str:
        return subject_for(self.subject_strategy, topic_subject, self.name)

    async def register(self, subject: str) -> None:
        """Register the schema for `TOPIC-key` or `TOPIC-value`. Called before a record is written.

        Raises RegistryError.
        """
        self._use_id(await self.registry.register(self.subject(subject), self.schema), subject)

    def register_blocking(self, subject: str) -> None:
        """Like `register`, but block the thread until the registry responds."""
        self._use_id(self.registry.register_blocking(self.subject(subject), self.schema), subject)

    def needs_look_up(self, data: bytes) -> bool:
        """Return whether the schema that `data` was written with is not loaded yet."""
        id_, _ = split_id(data)
        return id_ is not None and id_ not in self.registry

    async def look_up(self, data: bytes) -> None:
        """Load the schema that `data` was written with. Raises RegistryError, ValueError."""
        id_, _ = split_id(data)
        if id_ is not None:
            await self.registry.find(id_)

    def header_size(self, data: bytes) -> int:
        """Return how many bytes at the start of serialized data belong into a header."""
        return len(self._prefix or b"") if self.id_in_header and data else 0

    def serialize(self, data: T) -> bytes:
        if data is None:
            raise InvalidData("it is null")
        if self._prefix is None:
            raise RegistryError("The schema has no id yet. Call `register(subject)` before `serialize`.")
        return self._prefix + self._encode(data)

    def deserialize(self, data: bytes | None) -> T:
        """Decode data. If its schema is not loaded yet, block the thread until the registry responds."""
        schema, content = written_with(self.registry, data)
        if schema.kind != self.schema.kind:
            raise InvalidData(f"its schema is {schema.kind}, not {self.schema.kind}")
        return self._decode(content, schema)

    @abstractmethod
    def is_for_value(self, data: object) -> bool:
        """Return whether an object has the type of this serde."""

    @abstractmethod
    def is_for_content(self, content: bytes, schema: ResolvedSchema) -> bool:
        """Return whether data of the same format was written with a type of this name."""

    def check_exact(self, data: T, encoded: bytes, tolerates: Tolerance | None = None) -> None:
        """For stores and internal topics: raise InvalidData if `encoded` does not read back as `data`."""

    def is_mistaken_for(self, other: "RegisteredSerde[Any]") -> bool:
        """Return whether a serde with another type name would accept this serde's records as its own."""
        return False

    def _use_id(self, id_: SchemaId, subject: str) -> None:
        """Set the id that this serde writes, which must be the same in all its subjects.

        A schema gets another id in a subject with other metadata or rules.
        """
        if self._id is None:
            if self.id_in_header and id_.guid is None:
                raise RegistryError("`id_in_header` requires a registry that assigns GUIDs to schemas.")
            self._prefix = (
                id_prefix(id_.guid if self.id_in_header and id_.guid else id_.number) + self._place()
            )
            self._id = id_.number
            self._first_subject = self.subject(subject)
        elif id_.number != self._id and not subject.rpartition("-")[0].endswith(_OF_STREAMS):
            raise RegistryError(
                f"The schema has the id {id_.number} in {self.subject(subject)}, but its serde writes the id "
                f"{self._id} of {self._first_subject}. Create a serde for each topic."
            )

    def _place(self) -> bytes:
        """Return the bytes after the id, which name the type within the schema."""
        return b""

    @abstractmethod
    def _encode(self, data: T) -> bytes: ...

    @abstractmethod
    def _decode(self, data: bytes, schema: ResolvedSchema) -> T:
        """Decode data that was written with `schema`. Raises ValueError."""


def written_with(registry: SchemaRegistry, data: bytes | None) -> tuple[ResolvedSchema, bytes]:
    """Return the schema of data, and the bytes after its id. Raises RegistryError, ValueError."""
    id_, size = split_id(data or b"")
    if data is None or id_ is None:
        raise InvalidData("it was written without a schema")
    return registry.find_blocking(id_), data[size:]
