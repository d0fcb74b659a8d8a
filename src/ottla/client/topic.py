"""Topics with the types of their keys and values."""

from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from ottla.client.configuring.arguments import check_argument
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.serdes.invalid_data import describe_error
from ottla.client.serdes.schema_ids import KEY_HEADER, VALUE_HEADER, ids_from_headers
from ottla.client.serdes.serde import (
    RawBytes,
    RegistryError,
    Serde,
    UsesSchemas,
    all_schema_serdes,
    schema_serde,
    serde_for,
)
from ottla.protocol.errors import KafkaError
from ottla.protocol.records.records import Header

if TYPE_CHECKING:  # the standard library has defaults for type variables from Python 3.13 on
    from typing_extensions import TypeVar as TypeVarWithDefault

    Key = TypeVarWithDefault("Key", default=bytes | None)
    Value = TypeVarWithDefault("Value", default=bytes | None)
else:
    Key = TypeVar("Key")
    Value = TypeVar("Value")


class Topic(Generic[Key, Value]):
    """A topic with the types of its keys and values.

    `key` and `value` are types or serdes. Without them, the records have bytes or None.

    Example:
        ```python
        pulses = Topic("pulses", key=str, value=int)
        await producer.send(pulses, 72, key="ana")
        ```
    """

    def __init__(
        self,
        name: str,
        *,
        key: type[Key] | Serde[Key] | None = None,
        value: type[Value] | Serde[Value] | None = None,
    ) -> None:
        check_argument("name", name, str)
        self.name = name
        self.key: Serde[Any] = RawBytes() if key is None else serde_for(key)
        self.value: Serde[Any] = RawBytes() if value is None else serde_for(value)
        self._schema_serdes = schema_serde(self.key), schema_serde(self.value)
        self._subjects = [
            (f"{name}-{part}", serde)
            for part, outer in (("key", self.key), ("value", self.value))
            for serde in all_schema_serdes(outer)
        ]
        self.uses_schemas = bool(self._subjects)
        pairs = zip((KEY_HEADER, VALUE_HEADER), self._schema_serdes, strict=True)
        self._by_header = {header: serde for header, serde in pairs if serde is not None}
        self.id_headers = tuple(self._by_header)
        """The headers in which the key and the value can have the ids of their schemas."""

    def __repr__(self) -> str:
        return f"Topic({self.name!r})"

    async def register(self) -> None:
        """Register the schemas of serdes that need this. Called before records are written."""
        for subject, serde in self._subjects:
            await serde.register(subject)

    def register_blocking(self) -> None:
        """Like `register`, but block the thread until the registry responds."""
        for subject, serde in self._subjects:
            serde.register_blocking(subject)

    def check_has_schemas(self, record: RawRecord) -> None:
        """Raise SchemaMissing if a schema of the record is not loaded yet, so `deserialize` would block."""
        if any(serde.needs_look_up(data) for serde, data in self._parts_with_schemas(record)):
            raise SchemaMissing(self, record)

    async def look_up_and_deserialize(self, record: RawRecord) -> ConsumerRecord[Key, Value]:
        """Load the schemas of a record, and decode it. Raises UndecodableRecord."""
        for serde, data in self._parts_with_schemas(record):
            try:
                await serde.look_up(data)
            except ValueError as error:
                raise UndecodableRecord(record, f"It can't be decoded: {describe_error(error)}") from None
        return self.deserialize(record)

    def serialize(self, value: Value | None, key: Key | None) -> tuple[bytes | None, bytes | None]:
        """Return the bytes of a record's value and key. Raises TypeError."""
        try:
            return self.value.serialize(value), self.key.serialize(key)
        except (TypeError, ValueError, AttributeError) as error:
            raise TypeError(
                f"A record for topic {self.name} can't be encoded: {describe_error(error)}"
            ) from None

    def ids_to_headers(
        self, value: bytes | None, key: bytes | None, headers: Sequence[Header]
    ) -> tuple[bytes | None, bytes | None, Sequence[Header]]:
        """Move schema ids into headers, for serdes with `id_in_header`.

        Any schema ids that `headers` already has belong to another record.
        """
        parts = {KEY_HEADER: key, VALUE_HEADER: value}
        kept = [h for h in headers if h[0] not in self._by_header]
        for name, serde in self._by_header.items():
            if (data := parts[name]) is not None and (size := serde.header_size(data)):
                kept.append((name, data[:size]))
                parts[name] = data[size:]
        return parts[VALUE_HEADER], parts[KEY_HEADER], kept

    def deserialize(self, record: RawRecord) -> ConsumerRecord[Key, Value]:
        """Decode key and value. Raises UndecodableRecord, RegistryError."""
        part = "key"
        whole = ids_from_headers(record, self.id_headers) if self.id_headers and record.headers else record
        try:
            key = self.key.deserialize(whole.key)
            part = "value"
            value = self.value.deserialize(whole.value)
        except (TypeError, ValueError) as error:
            raise UndecodableRecord(record, f"The {part} can't be decoded: {describe_error(error)}") from None
        except (ConnectionError, TimeoutError) as error:  # the record may be valid
            raise RegistryError(
                f"The {part}'s serde can't reach a service: {describe_error(error)}"
            ) from None
        return ConsumerRecord(
            record.topic, record.partition, record.offset, record.timestamp, key, value, *whole[6:]
        )

    def _parts_with_schemas(self, record: RawRecord) -> Iterator[tuple[UsesSchemas, bytes]]:
        whole = ids_from_headers(record, self.id_headers) if record.headers else record
        for serde, data in zip(self._schema_serdes, (whole.key, whole.value), strict=True):
            if serde is not None and data is not None:
                yield serde, data


def name_of(topic: str | Topic[Any, Any]) -> str:
    """Return the name of a topic that is given by its name or as a `Topic`."""
    return topic if isinstance(topic, str) else topic.name


RecordDeserializer = Callable[[RawRecord], ConsumerRecord[Key, Value]]
"""Decodes key and value of a record. Raises UndecodableRecord, SchemaMissing."""


class SchemaMissing(Exception):
    """The schema of a record must be loaded before it can be decoded."""

    def __init__(self, topic: Topic[Any, Any], record: RawRecord) -> None:
        super().__init__()
        self._topic = topic
        self._record = record

    async def resolve(self) -> ConsumerRecord[Any, Any]:
        """Load the schema, and return the decoded record. Raises UndecodableRecord."""
        return await self._topic.look_up_and_deserialize(self._record)


class UndecodableRecord(KafkaError):
    """The key or value of a record can't be decoded. To skip the record, continue with the next one."""

    def __init__(self, record: RawRecord, reason: str) -> None:
        super().__init__(f"{record.topic}-{record.partition} at offset {record.offset}: {reason}")
        self.record = record
        """The record, with key and value as bytes."""
