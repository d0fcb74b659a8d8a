"""Builds dead letters in Kafka's format for sinks (KIP-298), with extra headers for sources.

A sink's dead letter contains the original record's bytes. So does a source's dead letter, if Kafka rejected
the record. Other source records haven't been serialized yet, so the `key.format` and `value.format` headers
specify how the dead letter encodes their key and value.
"""

from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property
from typing import Any, Final

import msgspec

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import (
    CONNECT,
    DeadLetter,
    ReplayObstacle,
    letter_headers,
    origin_of,
    reader_name,
)
from ottla.client.runtime.ports import wall_ms
from ottla.client.serdes.invalid_data import format_safe_traceback
from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import DataError, explain
from ottla.connect.api.records import Header, Position, SourceRecord
from ottla.connect.api.schema import Schema, Type
from ottla.connect.config.connector_config import ConnectorConfig, SinkConfig
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.task_spec import TaskSpec
from ottla.connect.tasks.pipeline import Encoded, Pipeline, RawHeaders, Stage, StageError
from ottla.connect.tasks.secrets import scrubber
from ottla.connect.tasks.typed_json import read_typed, write_typed

_DESCRIPTION: Final = "description"
"""The fallback format for values that JSON can't express. It is human-readable, but can't be replayed."""
_STRING: Final = Schema(Type.STRING)


class DeadLetters:
    """Creates a task's dead letters, and turns a source's dead letters back into records."""

    def __init__(
        self, spec: TaskSpec, config: ConnectorConfig, worker: WorkerConfig, pipeline: Pipeline
    ) -> None:
        self.topic = config.errors_deadletterqueue_topic_name
        """The dead letter topic, or an empty string if none is configured."""
        self.is_default = "errors.deadletterqueue.topic.name" not in spec.properties
        """Whether the connector chose `topic`, rather than its user."""
        self._has_context = config.errors_deadletterqueue_context_headers_enable
        self.reader = reader_name("sink" if isinstance(config, SinkConfig) else "source", spec.id.connector)
        self.has_replays = bool(self.topic) and self._has_context and config.errors_tolerance == "all"
        """Whether a source accepts replays.

        Replays require `errors.tolerance=all`, because a failed replay would otherwise stop the task.
        """
        self._internal_topics = worker.internal_topics
        self._task = spec.id
        self._pipeline = pipeline
        self._formats = Formats(worker)
        self._scrub = scrubber(spec.properties, worker) if self.topic else str

    def for_sink_record(self, record: RawRecord, error: StageError, *, has_content: bool = True) -> Encoded:
        """Return the dead letter for a record that a sink task has consumed."""
        headers = self._headers(
            record.headers if has_content else None,
            origin_of(record),
            error,
            timestamp_ms=record.timestamp,
            earlier=record.attempt - 1,
        )
        if not has_content:
            return self.topic, None, None, headers, None, None

        # Avoid reusing an old record's timestamp, or retention could delete its dead letter immediately.
        timestamp_ms = None if self._has_context or record.timestamp < 0 else record.timestamp
        return self.topic, record.key, record.value, headers, None, timestamp_ms

    def for_rejected_record(
        self, record: Encoded, partition: Position | None, offset: Position | None, error: StageError
    ) -> Encoded:
        """Return the dead letter for a source record that Kafka rejected."""
        topic, key, value, headers, topic_partition, timestamp_ms = record
        location = {"topic": topic, "partition": topic_partition, **_location(partition, offset)}
        valid = [(name, data) for name, data in headers if isinstance(name, str)]
        headers = self._headers(valid, location, error, timestamp_ms=timestamp_ms)
        return self.topic, key, value, headers, None, None

    def for_source_record(self, record: SourceRecord, error: StageError) -> Encoded:
        """Return the dead letter for a record as the source produced it, before any transformations."""
        key_format, key = self._formats.encode(record.key_schema, record.key)
        value_format, value = self._formats.encode(record.value_schema, record.value)
        location = {
            "topic": record.topic,
            "partition": record.partition,
            **_location(record.source_partition, record.source_offset),
            "key.format": key_format,
            "value.format": value_format,
        }

        obstacle = None
        if error.stage is Stage.TASK_POLL:
            obstacle = ReplayObstacle.UNPARSED
        elif _DESCRIPTION in (key_format, value_format):
            obstacle = ReplayObstacle.NO_CONTENT

        own = [self._header(record.topic, header) for header in record.headers if isinstance(header, Header)]
        headers = self._headers(own, location, error, timestamp_ms=record.timestamp_ms, obstacle=obstacle)
        return self.topic, key, value, headers, None, None

    def for_oversized_record(
        self, partition: Position | None, offset: Position | None, error: StageError, start: bytes | None
    ) -> Encoded:
        """Return the dead letter for an oversized record.

        The dead letter holds the record's source offset, and its first bytes if `start` is given.
        """
        headers = self._headers(None, _location(partition, offset), error, obstacle=ReplayObstacle.NO_CONTENT)
        return self.topic, None, start or None, headers, None, None

    def restore(self, letter: DeadLetter) -> SourceRecord | Encoded:
        """Rebuild a source record from its dead letter.

        Raises ConnectError or ValueError if the dead letter is corrupt.
        """
        topic = letter.origin.topic
        stored = letter.stored
        partition = letter.number("partition")
        timestamp_ms = letter.number("timestamp")

        if not letter.has_content or topic in self._internal_topics:
            raise DataError("The dead letter does not contain a record that a source may write.")
        if "value.format" not in letter.context:
            return topic, stored.key, stored.value, letter.original_headers, partition, timestamp_ms

        key_schema, key = self._formats.decode(letter.context.get("key.format", "bytes"), stored.key)
        value_schema, value = self._formats.decode(letter.context["value.format"], stored.value)
        return SourceRecord(
            topic=topic,
            value=value,
            key=key,
            value_schema=value_schema,
            key_schema=key_schema,
            partition=partition,
            timestamp_ms=timestamp_ms,
            headers=restored_headers(self._pipeline.header_converter, topic, letter.original_headers),
            source_partition=position_in(letter, "source.partition"),
            source_offset=position_in(letter, "source.offset"),
        )

    def _header(self, topic: str, header: Header) -> tuple[str, bytes | None]:
        with suppress(Exception):  # the header itself may be invalid
            return str(header.key), self._pipeline.header_converter.serialize(
                topic, header.schema, header.value
            )
        return str(header.key), self._formats.encode(None, header.value)[1]

    def _headers(
        self,
        original: RawHeaders | None,
        location: Mapping[str, object],
        error: StageError,
        *,
        timestamp_ms: int | None = None,
        earlier: int = 0,
        obstacle: ReplayObstacle | None = None,
    ) -> RawHeaders:
        """Build a dead letter's headers. `earlier` is the number of attempts made before a replay."""
        if original is not None and not self._has_context:
            return original

        cause = error.cause
        context = {
            **location,
            "connector.name": self._task.connector,
            "task.id": self._task.task,
            "stage": error.stage,
            "class.name": error.class_name,
            "exception.class.name": f"{type(cause).__module__}.{type(cause).__qualname__}",
            "exception.message": self._scrub(explain(cause)),
            "exception.stacktrace": format_safe_traceback(cause),
        }
        return letter_headers(
            original,
            CONNECT,
            context,
            reader=self.reader if self._has_context else None,
            attempts=earlier + error.attempts,
            now_ms=wall_ms(),
            timestamp_ms=timestamp_ms,
            obstacle=obstacle,
            response_code=error.refusal.code if error.refusal else None,
            response=self._without_secrets(error.refusal.response) if error.refusal else None,
        )

    def _without_secrets(self, response: bytes) -> bytes:
        """Remove the connector's secrets, because a receiver may echo the request's credentials."""
        return self._scrub(response.decode(errors="surrogateescape")).encode(errors="surrogateescape")


class Formats:
    """Serializes any key or value for a dead letter, independently of the connector's converters."""

    def __init__(self, worker: WorkerConfig) -> None:
        self._worker = worker

    def encode(self, schema: Schema | None, value: Any) -> tuple[str, bytes | None]:
        """Serialize a value, and return the name of the chosen format along with the bytes."""
        if schema is not None:
            with suppress(Exception):  # the value may not fit its schema
                return "json-with-schema", self._json_converter.serialize("", schema, value)
        if value is None or isinstance(value, bytes):
            return "bytes", value
        if isinstance(value, str):
            return "text", value.encode(errors="surrogatepass")
        with suppress(Exception):
            return "json", write_typed(value)
        return _DESCRIPTION, as_json(value)

    def decode(self, format_name: str, data: bytes | None) -> tuple[Schema | None, Any]:
        """Reverse `encode`, returning the schema and the value. Raises DataError or ValueError."""
        if format_name == "bytes" or data is None:
            return None, data
        if format_name == "text":
            return None, data.decode(errors="surrogatepass")
        if format_name == "json":
            return None, read_typed(data)
        return self._json_converter.deserialize("", data)

    @cached_property
    def _json_converter(self) -> Converter:
        return self._worker.plugins.find(Converter, "JsonConverter").from_properties({})


def restored_headers(converter: Converter, topic: str, headers: RawHeaders) -> tuple[Header, ...]:
    """Decode headers so that `converter` serializes them to the same bytes again. Raises StageError.

    Plain decoding isn't enough, because a converter may guess types, and read `007` as the number 7.
    """
    try:
        return tuple(_restored_header(converter, topic, name, data) for name, data in headers)
    except Exception as error:
        raise StageError(Stage.HEADER_CONVERTER, converter.class_name, error) from error


def _restored_header(converter: Converter, topic: str, name: str, data: bytes | None) -> Header:
    schema, value = converter.deserialize(topic, data)
    with suppress(UnicodeDecodeError, DataError):
        is_changed = converter.serialize(topic, schema, value) != data
        if data and is_changed and converter.serialize(topic, _STRING, data.decode()) == data:
            return Header(name, data.decode(), _STRING)
    return Header(name, value, schema)


def as_json(value: object) -> bytes:
    """Serialize any value to JSON, falling back to a string for anything that JSON can't express."""
    with suppress(Exception):
        return msgspec.json.encode(value, enc_hook=repr)
    with suppress(Exception):  # the value may be too long or too deeply nested even for `ascii`
        return msgspec.json.encode(ascii(value))
    return msgspec.json.encode(f"a {type(value).__name__} that can't be printed")


def position_in(letter: DeadLetter, header: str) -> Position | None:
    """Return a dead letter's source partition or source offset, or None if it has none."""
    with suppress(msgspec.DecodeError, RecursionError):  # a long header may have been truncated
        return msgspec.json.decode(letter.context.get(header, ""), type=dict[str, Any])
    return None


def _location(partition: Position | None, offset: Position | None) -> dict[str, object]:
    return {"source.partition": as_json(partition).decode(), "source.offset": as_json(offset).decode()}
