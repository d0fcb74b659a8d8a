"""Runs converters and transformations to encode a source's records or decode records for a sink.

A record passes through all transformations before the next one starts. Transforming a whole batch at each
step is hardly faster, and plugins would see the records that follow a failed record.
"""

from collections.abc import Callable, Mapping, Sequence
from enum import StrEnum
from functools import lru_cache, partial
from typing import Any, Final, NamedTuple, TypeVar

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import FailurePolicy
from ottla.client.serdes.schema_ids import KEY_HEADER, VALUE_HEADER, move_ids_from_headers
from ottla.config.config_exception import ConfigException, invalid
from ottla.config.settings import Configurable, setting, with_prefix
from ottla.connect.api.connector import Sink, Source
from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import ConnectError, DataError, RejectedByReceiver, Retry, explain
from ottla.connect.api.plugin import Plugin
from ottla.connect.api.records import Header, Record, SinkRecord, SourceRecord
from ottla.connect.api.transformation import Predicate, Transformation
from ottla.connect.config.connector_config import Configured, describe_internal_topic
from ottla.connect.config.plugins import UnknownPlugin
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.tasks.type_reader import TypeReader
from ottla.connect.tasks.type_writer import TypeWriter, plain_key_headers
from ottla.connect.tasks.written_forms import WrittenForms
from ottla.connect.values import type_header
from ottla.protocol.errors import KafkaError
from ottla.protocol.topics import topic_name_error

_INVALID_TOPIC: Final = (
    "A transformation gave the record an invalid topic name. Use 1 to 249 ASCII letters, digits, dots, "
    "hyphens and underscores."
)
"""The error message for an invalid topic. It omits the topic name, which may contain record content."""
RawHeaders = Sequence[tuple[str, bytes | None]]
Encoded = tuple[str, bytes | None, bytes | None, RawHeaders, int | None, int | None]
"""A serialized record, as a tuple of topic, key, value, headers, partition and timestamp.

This is a plain tuple, because a NamedTuple takes several times as long to create.
"""
Kind = TypeVar("Kind", bound=Plugin)
AnyRecord = TypeVar("AnyRecord", bound=Record)
_TYPE_HEADERS: Final = (type_header.KEY_HEADER, type_header.VALUE_HEADER)
_POLICY: Final = FailurePolicy(outage_errors=[Retry])
_SYSTEM_ERRORS: Final = (ConnectError, ConfigException, KafkaError, OSError, MemoryError, ImportError)


class Stage(StrEnum):
    """The processing stage in which a record failed. The names match Kafka's."""

    TASK_POLL = "TASK_POLL"
    TASK_PUT = "TASK_PUT"
    TRANSFORMATION = "TRANSFORMATION"
    KEY_CONVERTER = "KEY_CONVERTER"
    VALUE_CONVERTER = "VALUE_CONVERTER"
    HEADER_CONVERTER = "HEADER_CONVERTER"
    KAFKA_PRODUCE = "KAFKA_PRODUCE"


class StageError(ConnectError):
    """A record failed in one of the processing stages."""

    def __init__(self, stage: Stage, class_name: str, cause: BaseException, label: str | None = None) -> None:
        """Wrap `cause`. `label` identifies the plugin in the message, and defaults to `class_name`."""
        super().__init__(f"{stage} ({label or class_name}): {explain(cause)}")
        self.stage = stage
        self.class_name = class_name
        self.cause = cause
        self.refusal = cause if isinstance(cause, RejectedByReceiver) else None
        """The receiver's last response to the record, for its dead letter."""
        self.attempts = cause.attempts if isinstance(cause, RejectedByReceiver) else 1
        """How many times the record has failed, not counting outages."""

    @property
    def is_outage(self) -> bool:
        """Whether the stage failed because a system that it depends on is unavailable."""
        cause = self.cause
        return isinstance(cause, Exception) and not isinstance(cause, DataError) and _POLICY.is_outage(cause)

    @property
    def is_invalid_record(self) -> bool:
        """Whether the record caused the error, rather than an external system or the installation."""
        if isinstance(self.cause, DataError) or self.stage is Stage.KAFKA_PRODUCE:
            return True
        if self.stage is Stage.TASK_PUT:
            return not isinstance(self.cause, ConnectError)
        return isinstance(self.cause, Exception) and not isinstance(self.cause, _SYSTEM_ERRORS)


class Condition(Configurable):
    """The settings common to all transformations, which make them conditional on a predicate."""

    predicate: str | None = None
    """The name of a predicate. The transformation applies only to the records that match it."""
    negate: bool = setting(default=False)
    """Whether to invert the predicate, so that the transformation applies to records that do not match."""


class _Link(NamedTuple):
    """One transformation in the chain, along with its predicate."""

    apply: Callable[[Any], Any]
    test: Callable[[Record], bool] | None
    is_negated: bool
    class_name: str
    alias: str
    uses_key: bool
    replaces_key: bool


class Pipeline:
    """Applies a task's converters and transformations. It performs no I/O itself."""

    def __init__(self, configured: Configured, worker: WorkerConfig) -> None:
        """Create the plugins. Raises ConfigException, or any error that the plugins' code raises."""
        properties = configured.properties
        config = configured.config
        self.key_converter = create_converter("key", properties, worker)
        self.value_converter = create_converter("value", properties, worker)
        self.header_converter = create_converter("header", properties, worker)
        if isinstance(configured.connector, Sink) and configured.connector.needs_exact_numbers:
            self.key_converter.use_exact_numbers()
            self.value_converter.use_exact_numbers()

        by_header = {KEY_HEADER: self.key_converter, VALUE_HEADER: self.value_converter}
        self._id_headers = [name for name, converter in by_header.items() if converter.has_schema_ids]
        self._source_class = configured.connector.class_name
        self._internal_topics = worker.internal_topics

        predicates = {
            alias: _create(Predicate, f"predicates.{alias}", properties, worker)
            for alias in _unique("predicates", config.predicates)
        }
        self._chain = [
            _link(alias, properties, predicates, worker) for alias in _unique("transforms", config.transforms)
        ]

        converters = {"key": self.key_converter, "value": self.value_converter}
        self.forms = WrittenForms(converters, {part for part in converters if _is_own(part, properties)})
        connector = configured.connector
        self._type_writer = None
        if isinstance(connector, Source) and self.forms.schemaless:
            self._type_writer = TypeWriter(_type_headers_of(connector), self.forms)

        sink = connector if isinstance(connector, Sink) else None
        self._uses_key = sink is None or _is_key_used(self._chain, sink)
        self._replaces_key = any(link.replaces_key for link in self._chain)
        self._decode_type_header = lru_cache(64)(self._read_type_header)  # most records repeat theirs
        reader = partial(TypeReader, sink=sink, has_transformations=bool(self._chain))
        self._key_reader = reader(type_header.KEY_HEADER, self.key_converter)
        self._value_reader = reader(type_header.VALUE_HEADER, self.value_converter)

    def encode(self, record: SourceRecord, *, is_transformed: bool = False) -> Encoded | None:
        """Transform and serialize a record, or return None if it is dropped. Raises StageError."""
        if record.rejection is not None:
            raise StageError(Stage.TASK_POLL, self._source_class, DataError(record.rejection))
        if self._chain and not is_transformed:
            transformed = self.transform(record)
            if transformed is None:
                return None
            record = transformed

        topic = record.topic
        headers = record.headers
        if topic in self._internal_topics:
            raise StageError(
                Stage.KAFKA_PRODUCE, self._source_class, DataError(describe_internal_topic(topic))
            )

        raw_headers = self._encode_headers(topic, headers) if headers else ()
        try:
            key = self.key_converter.serialize(topic, record.key_schema, record.key)
            if key is not None and key.__class__ is not bytes:
                raise _not_bytes(key)
        except BaseException as error:
            raise StageError(Stage.KEY_CONVERTER, self.key_converter.class_name, error) from error
        try:
            value = self.value_converter.serialize(topic, record.value_schema, record.value)
            if value.__class__ is not bytes and value is not None:
                raise _not_bytes(value)
        except BaseException as error:
            raise StageError(Stage.VALUE_CONVERTER, self.value_converter.class_name, error) from error

        if self._type_writer is not None and (added := self._type_writer.headers(record, key, value)):
            raw_headers = [*raw_headers, *self._encode_headers(topic, added)]
        return topic, key, value, raw_headers, record.partition, record.timestamp_ms

    def encode_key(
        self, topic: str, key: object
    ) -> tuple[bytes | None, tuple[tuple[str, bytes | None], ...]]:
        """Serialize a key without a schema, and return it with the type header that a source would add."""
        data = self.key_converter.serialize(topic, None, key)
        if data is None or "key" not in self.forms.plain:
            return data, ()
        return data, tuple(self._encode_headers(topic, plain_key_headers(None, key, data, ())))

    def decode(self, raw: RawRecord) -> SinkRecord | None:
        """Deserialize and transform a record, or return None if it is dropped. Raises StageError."""
        if self._id_headers and raw.headers:
            raw = move_ids_from_headers(raw, self._id_headers)
        topic, partition, offset, timestamp_ms, raw_key, raw_value, raw_headers = raw[:7]
        headers = self._decode_headers(topic, raw_headers) if raw_headers else ()

        try:
            if not (self._uses_key or self._replaces_key):
                key_schema = key = None
            elif headers:
                key_schema, key, headers = self._key_reader.read(topic, raw_key, headers)
            else:
                key_schema, key = self.key_converter.deserialize(topic, raw_key)
        except BaseException as error:
            if self._uses_key or raw_value is None or not isinstance(error, DataError):
                raise StageError(Stage.KEY_CONVERTER, self.key_converter.class_name, error) from error
            # Only a delete needs the key that is being replaced, and then the transformation rejects it.
            key_schema, key = None, raw_key
        try:
            if headers:
                value_schema, value, headers = self._value_reader.read(topic, raw_value, headers)
            else:
                value_schema, value = self.value_converter.deserialize(topic, raw_value)
        except BaseException as error:
            raise StageError(Stage.VALUE_CONVERTER, self.value_converter.class_name, error) from error

        record = SinkRecord(
            topic=topic,
            value=value,
            key=key,
            value_schema=value_schema,
            key_schema=key_schema,
            partition=partition,
            timestamp_ms=timestamp_ms if timestamp_ms >= 0 else None,
            headers=headers,
            original_topic=topic,
            original_partition=partition,
            offset=offset,
            is_replay=raw.is_replay,
        )
        return self.transform(record) if self._chain else record

    def transform(self, record: AnyRecord) -> AnyRecord | None:
        """Apply the transformations, returning None if one drops the record. Raises StageError."""
        topic = record.topic
        for apply, test, is_negated, class_name, alias, _, _ in self._chain:
            try:
                if test is not None and bool(test(record)) is is_negated:
                    continue
                result = apply(record)
            except BaseException as error:
                cause = _not_headers(record.headers) or error
                raise StageError(Stage.TRANSFORMATION, class_name, cause, f"transforms.{alias}") from error

            if result is None:
                return None
            if result.__class__ is not record.__class__:
                kind = type(result).__name__
                text = f"It returned a value of type {kind}. Return record.replace(...), or None."
                raise StageError(Stage.TRANSFORMATION, class_name, ConnectError(text), f"transforms.{alias}")
            record = result

        if record.topic != topic and isinstance(record, SourceRecord) and topic_name_error(str(record.topic)):
            raise StageError(Stage.KAFKA_PRODUCE, self._source_class, DataError(_INVALID_TOPIC))
        return record

    def _decode_headers(self, topic: str, headers: RawHeaders) -> tuple[Header, ...]:
        """Deserialize headers. Raises StageError."""
        try:
            return tuple(
                [
                    (self._decode_type_header if key in _TYPE_HEADERS else self._decode_header)(
                        topic, key, data
                    )
                    for key, data in headers
                ]
            )
        except BaseException as error:
            raise StageError(Stage.HEADER_CONVERTER, self.header_converter.class_name, error) from error

    def _decode_header(self, topic: str, key: str, data: bytes | None) -> Header:
        schema, value = self.header_converter.deserialize(topic, data)
        return Header(key, value, schema)

    def _read_type_header(self, topic: str, key: str, data: bytes | None) -> Header:
        if data is None or data.startswith((b"{", b'"')):  # format 2 has them in `header.converter`'s JSON
            return self._decode_header(topic, key, data)
        return Header(key, data.decode(errors="replace"), type_header.HEADER_SCHEMA)

    def _encode_headers(self, topic: str, headers: Sequence[Header]) -> RawHeaders:
        """Serialize headers. Type headers are always text, so that they mean the same to every reader."""
        serialize = self.header_converter.serialize
        try:
            return [
                (
                    header.key,
                    header.value.encode()
                    if header.key in _TYPE_HEADERS and isinstance(header.value, str)
                    else serialize(topic, header.schema, header.value),
                )
                for header in headers
            ]
        except BaseException as error:
            cause = _not_headers(headers) or error
            raise StageError(Stage.HEADER_CONVERTER, self.header_converter.class_name, cause) from error


def create_converter(part: str, properties: Mapping[str, str], worker: WorkerConfig) -> Converter:
    """Return a connector's converter for `key`, `value` or `header`. Raises ConfigException.

    As in Kafka, the converter's settings are read from the same configuration that names its class, which is
    either the connector's or the worker's.
    """
    key = f"{part}.converter"
    is_own = _is_own(part, properties)
    name = properties[key] if is_own else getattr(worker, f"{part}_converter")
    converter_class = _find(Converter, key, name, worker)
    if converter_class.is_only_for_headers and part != "header":
        raise invalid(key, name, "This class converts only headers")

    settings = with_prefix(properties if is_own else worker.properties, f"{key}.")
    converter = _configure(converter_class, key, {**settings, "converter.type": part})
    if is_own:
        worker.check_paths(converter)
    return converter


def _is_own(part: str, properties: Mapping[str, str]) -> bool:
    return bool(properties.get(f"{part}.converter", "").strip())


def _type_headers_of(source: Source) -> Callable[[SourceRecord], tuple[Header, ...]]:
    has_own_headers = type(source).type_headers is not Source.type_headers
    return source.type_headers if has_own_headers else type_header.logical_type_headers


def _is_key_used(chain: Sequence[_Link], sink: Sink) -> bool:
    """Return whether a predicate, a transformation or the sink reads the key that Kafka holds."""
    for link in chain:
        if link.uses_key:
            return True
        if link.replaces_key:
            return False
    return sink.uses_key


def _link(
    alias: str, properties: Mapping[str, str], predicates: Mapping[str, Predicate], worker: WorkerConfig
) -> _Link:
    prefix = f"transforms.{alias}"
    transformation = _create(Transformation, prefix, properties, worker)
    condition = Condition.from_properties(with_prefix(properties, f"{prefix}."))

    if condition.predicate and condition.predicate not in predicates:
        raise invalid(f"{prefix}.predicate", condition.predicate, "Add this name to the predicates setting")
    if not condition.predicate and f"{prefix}.negate" in properties:
        raise ConfigException(
            f"Config '{prefix}.negate' was provided but there is no config '{prefix}.predicate' defining a "
            "predicate to be negated."
        )

    predicate = predicates[condition.predicate] if condition.predicate else None
    return _Link(
        apply=transformation.apply,
        test=predicate.test if predicate else None,
        is_negated=condition.negate,
        class_name=transformation.class_name,
        alias=alias,
        uses_key=transformation.uses_key or (predicate is not None and predicate.uses_key),
        replaces_key=transformation.replaces_key and predicate is None,
    )


def _create(
    kind: Callable[..., Kind], prefix: str, properties: Mapping[str, str], worker: WorkerConfig
) -> Kind:
    key = f"{prefix}.type"
    if key not in properties:
        raise ConfigException(f'Missing required configuration "{key}" which has no default value.')
    plugin = _configure(
        _find(kind, key, properties[key], worker), prefix, with_prefix(properties, f"{prefix}.")
    )
    worker.check_paths(plugin)
    return plugin


def _find(kind: Callable[..., Kind], key: str, name: str, worker: WorkerConfig) -> type[Kind]:
    try:
        return worker.plugins.find(kind, name.strip())
    except UnknownPlugin as error:
        raise invalid(key, name, str(error)) from None


def _configure(plugin_class: type[Kind], prefix: str, settings: Mapping[str, str]) -> Kind:
    try:
        return plugin_class.from_properties(settings)
    except ConfigException as error:
        raise ConfigException(f"{prefix}: {error}") from None


def _unique(key: str, aliases: list[str]) -> list[str]:
    if len(set(aliases)) < len(aliases):
        raise invalid(key, f"[{', '.join(aliases)}]", "Duplicate alias provided.")
    return aliases


def _not_headers(headers: object) -> ConnectError | None:
    """Return an error if the headers have the wrong type, or else None.

    The wrong type indicates a bug in the plugin. The error is never tolerated, because every record would be
    dropped.
    """
    if not headers or (
        isinstance(headers, tuple | list) and all(isinstance(header, Header) for header in headers)
    ):
        return None
    return ConnectError('The headers must be a tuple of Header, such as headers=(Header("unit", "mg"),).')


def _not_bytes(result: object) -> ConnectError:
    return ConnectError(f"It returned a value of type {type(result).__name__}. Return bytes, or None.")
