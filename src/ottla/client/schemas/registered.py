"""The base class for serdes that keep their schemas in a schema registry."""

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
_STREAMS_TOPIC_SUFFIXES: Final = (
    "-changelog",
    "-repartition",
    "-registration-topic",
    "-registration-topic-vh",
)
"""Suffixes of Streams' internal topics. These topics reuse another topic's serde, so they may use any of the
schema's ids."""


def subject_for(strategy: SubjectStrategy, topic_subject: str, name: str | None) -> str:
    """Return the subject for the record type `name`. `topic_subject` is `TOPIC-key` or `TOPIC-value`."""
    if strategy not in get_args(SubjectStrategy):
        raise ValueError(f"subject_strategy must be one of {', '.join(get_args(SubjectStrategy))}.")
    if strategy != "topic" and name is None:
        raise ValueError(f"The subject strategy {strategy} requires a named schema, such as a record.")
    topic = topic_subject.rpartition("-")[0]
    return {"topic": topic_subject, "record": str(name), "topic_record": f"{topic}-{name}"}[strategy]


class RegisteredSerde(ABC, Generic[T]):
    """A serde that prefixes the encoded data with a magic byte and the schema id."""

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
        """Return whether the schema that `data` was written with still has to be loaded."""
        id_, _ = split_id(data)
        return id_ is not None and id_ not in self.registry

    async def look_up(self, data: bytes) -> None:
        """Load the schema that `data` was written with. Raises RegistryError or ValueError."""
        id_, _ = split_id(data)
        if id_ is not None:
            await self.registry.find(id_)

    def header_size(self, data: bytes) -> int:
        """Return how many leading bytes of the serialized data should be moved to a header."""
        return len(self._prefix or b"") if self.id_in_header and data else 0

    def serialize(self, data: T) -> bytes:
        if data is None:
            raise InvalidData("it is null")
        if self._prefix is None:
            raise RegistryError("The schema has no id yet. Call `register(subject)` before `serialize`.")
        return self._prefix + self._encode(data)

    def deserialize(self, data: bytes | None) -> T:
        """Decode data. If its schema is not loaded yet, block the thread until the registry responds."""
        schema, content = split_writer_schema(self.registry, data)
        if schema.kind != self.schema.kind:
            raise InvalidData(f"its schema is {schema.kind}, not {self.schema.kind}")
        return self._decode(content, schema)

    @abstractmethod
    def is_for_value(self, data: object) -> bool:
        """Return whether an object is of the type that this serde handles."""

    @abstractmethod
    def is_for_content(self, content: bytes, schema: ResolvedSchema) -> bool:
        """Return whether `content`, which is in this serde's format, was written as this serde's type."""

    def check_exact(self, data: T, encoded: bytes, tolerates: Tolerance | None = None) -> None:
        """Raise InvalidData unless `encoded` reads back as `data`. Used by stores and internal topics."""

    def is_mistaken_for(self, other: "RegisteredSerde[Any]") -> bool:
        """Return whether `other`, despite its different type name, would accept this serde's records."""
        return False

    def _use_id(self, id_: SchemaId, subject: str) -> None:
        """Set the id that this serde writes, which must be the same in all of its subjects.

        The registry assigns the same schema a different id if a subject has different metadata or rules.
        """
        if self._id is None:
            if self.id_in_header and id_.guid is None:
                raise RegistryError("`id_in_header` requires a registry that assigns GUIDs to schemas.")
            self._prefix = (
                id_prefix(id_.guid if self.id_in_header and id_.guid else id_.number) + self._place()
            )
            self._id = id_.number
            self._first_subject = self.subject(subject)
        elif id_.number != self._id and not subject.rpartition("-")[0].endswith(_STREAMS_TOPIC_SUFFIXES):
            raise RegistryError(
                f"The schema has the id {id_.number} in {self.subject(subject)}, but its serde writes the "
                f"id {self._id} from {self._first_subject}. Create a separate serde for each topic."
            )

    def _place(self) -> bytes:
        """Return the bytes after the schema id, which identify the type within the schema."""
        return b""

    @abstractmethod
    def _encode(self, data: T) -> bytes: ...

    @abstractmethod
    def _decode(self, data: bytes, schema: ResolvedSchema) -> T:
        """Decode data that was written with `schema`. Raises ValueError."""


def split_writer_schema(registry: SchemaRegistry, data: bytes | None) -> tuple[ResolvedSchema, bytes]:
    """Return the writer schema, and the payload that follows its id. Raises RegistryError or ValueError."""
    id_, size = split_id(data or b"")
    if data is None or id_ is None:
        raise InvalidData("it was written without a schema")
    return registry.find_blocking(id_), data[size:]
