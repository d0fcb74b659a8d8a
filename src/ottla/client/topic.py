"""Typed topics, which know how to encode and decode their keys and values."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Generic, Protocol, TypeVar, overload

from ottla.client.configuring.arguments import check_argument
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.serdes.invalid_data import describe_error
from ottla.client.serdes.schema_ids import move_ids_from_headers
from ottla.client.serdes.serde import (
    RawBytes,
    RegistryError,
    Serde,
    for_input,
    serde_for,
)
from ottla.client.serdes.topic_schemas import TopicSchemas
from ottla.protocol.errors import KafkaError

if TYPE_CHECKING:  # `typing.TypeVar` only supports defaults in Python 3.13 and later
    from typing_extensions import TypeForm
    from typing_extensions import TypeVar as TypeVarWithDefault

    Key = TypeVarWithDefault("Key", default=bytes | None)
    Value = TypeVarWithDefault("Value", default=bytes | None)
else:
    Key = TypeVar("Key")
    Value = TypeVar("Value")

ReadKey_co = TypeVar("ReadKey_co", covariant=True)
ReadValue_co = TypeVar("ReadValue_co", covariant=True)


class ReadableTopic(Protocol[ReadKey_co, ReadValue_co]):
    """A `Topic` whose records have these key and value types, or their subtypes.

    Only type checkers use it, so that one consumer can read topics of different types.
    """

    def deserialize(self, record: RawRecord) -> ConsumerRecord[ReadKey_co, ReadValue_co]: ...


class Topic(Generic[Key, Value]):
    """A topic name, together with its key and value types.

    `key` and `value` can each be a type or a serde. Both default to bytes or None.

    Example:
        ```python
        pulses = Topic("pulses", key=str, value=int)
        await producer.send(pulses, 72, key="ana")
        ```
    """

    # `type[…]` only matches classes. `TypeForm` (PEP 747) also matches unions, `Literal` and `Annotated`, but
    # type checkers infer it reliably only outside a union, so each combination needs an overload.
    @overload
    def __init__(
        self,
        name: str,
        *,
        key: type[Key] | Serde[Key] | None = None,
        value: type[Value] | Serde[Value] | None = None,
    ) -> None: ...

    @overload
    def __init__(
        self, name: str, *, key: type[Key] | Serde[Key] | None = None, value: "TypeForm[Value]"
    ) -> None: ...

    @overload
    def __init__(
        self, name: str, *, key: "TypeForm[Key]", value: type[Value] | Serde[Value] | None = None
    ) -> None: ...

    @overload
    def __init__(self, name: str, *, key: "TypeForm[Key]", value: "TypeForm[Value]") -> None: ...

    def __init__(  # type: ignore[misc]  # `help` shows this signature, and TypeForm isn't imported at runtime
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
        self._input_key = for_input(self.key)
        self._input_value = for_input(self.value)
        self._schemas = TopicSchemas(name, self.key, self.value)

    def __repr__(self) -> str:
        return f"Topic({self.name!r})"

    async def register(self) -> None:
        """Register the serdes' schemas with the schema registry.

        You only need to do this if you call `serialize` yourself.
        """
        for subject, serde in self._schemas.subjects:
            await serde.register(subject)
        self._schemas.are_registered = True

    def register_blocking(self) -> None:
        """Like `register`, but block the thread until the registry responds."""
        for subject, serde in self._schemas.subjects:
            serde.register_blocking(subject)
        self._schemas.are_registered = True

    def serialize(self, value: Value | None, key: Key | None) -> tuple[bytes | None, bytes | None]:
        """Encode a record's value and key as bytes. Raises TypeError."""
        try:
            return self.value.serialize(value), self.key.serialize(key)
        except (TypeError, ValueError, AttributeError) as error:
            raise TypeError(
                f"A record for topic {self.name} can't be encoded: {describe_error(error)}"
            ) from None

    def deserialize(self, record: RawRecord) -> ConsumerRecord[Key, Value]:
        """Decode the key and value. Raises UndecodableRecord or RegistryError."""
        part = "key"
        id_headers = self._schemas.id_headers
        whole = move_ids_from_headers(record, id_headers) if id_headers and record.headers else record

        try:
            key = self._input_key.deserialize(whole.key)
            part = "value"
            value = self._input_value.deserialize(whole.value)
        except (TypeError, ValueError) as error:
            raise UndecodableRecord(record, f"The {part} can't be decoded: {describe_error(error)}") from None
        except (ConnectionError, TimeoutError) as error:  # the record itself may be fine
            raise RegistryError(
                f"The {part}'s serde can't reach a service: {describe_error(error)}"
            ) from None

        fields = *record[:4], key, value, *whole[6:]
        return tuple.__new__(ConsumerRecord, fields)  # faster than the constructor


def schemas_of(topic: Topic[Any, Any]) -> TopicSchemas:
    """Return the object that tracks a topic's registered schemas."""
    return topic._schemas  # noqa: SLF001  # a property would be public


def input_serdes(topic: Topic[Any, Any]) -> tuple[Serde[Any], Serde[Any]]:
    """Return the serdes that read the topic's keys and values, with the checks for untrusted input."""
    return topic._input_key, topic._input_value  # noqa: SLF001  # properties would be public


def name_of(topic: str | Topic[Any, Any]) -> str:
    """Return the topic's name, given either a name or a `Topic`."""
    return topic if isinstance(topic, str) else topic.name


RecordDeserializer = Callable[[RawRecord], ConsumerRecord[Key, Value]]
"""Decodes a record's key and value. Raises UndecodableRecord or SchemaMissing."""


class SchemaMissing(Exception):
    """Raised when a record can't be decoded because its schema hasn't been loaded yet."""


async def load_and_deserialize(topic: Topic[Key, Value], record: RawRecord) -> ConsumerRecord[Key, Value]:
    """Load a record's schemas, then decode it. Raises UndecodableRecord or RegistryError."""
    try:
        await schemas_of(topic).load_for(record)
    except ValueError as error:
        raise UndecodableRecord(record, f"It can't be decoded: {describe_error(error)}") from None
    return topic.deserialize(record)


class UndecodableRecord(KafkaError):
    """A record's key or value can't be decoded. To skip the record, just keep reading.

    Java: `RecordDeserializationException`.
    """

    def __init__(self, record: RawRecord, reason: str) -> None:
        super().__init__(f"{record.topic}-{record.partition} at offset {record.offset}: {reason}")
        self.record = record
        """The raw record, with its key and value still as bytes."""
