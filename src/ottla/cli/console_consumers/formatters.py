"""Equivalents of Kafka's message formatters for the console consumer, looked up by class name."""

from collections.abc import Callable, Mapping
from typing import Final

from ottla.cli.clients.log_line import log
from ottla.cli.console_consumers.deserializers import Deserializer, deserializer
from ottla.cli.java.exceptions import JavaException
from ottla.client.core.consumer.record import RawRecord
from ottla.client.serdes.schema_ids import KEY_HEADER, VALUE_HEADER, move_ids_from_headers, split_id
from ottla.protocol.records.batch import LOG_APPEND_TIME
from ottla.protocol.records.records import Header

Formatter = Callable[[RawRecord], bytes]
DEFAULT_FORMATTER: Final = "org.apache.kafka.tools.consumer.DefaultMessageFormatter"
_PACKAGE: Final = "org.apache.kafka.tools.consumer."


def formatter(class_name: str, properties: Mapping[str, str]) -> Formatter | None:
    """Return the formatter for a Java class name, or None if Ottla doesn't implement it."""
    name = class_name.removeprefix(_PACKAGE)
    if name == class_name:
        from ottla.cli.tool_formats.registered_json import RegisteredJson, kind_of

        return kind_of(class_name, "Formatter") and _registered(properties, RegisteredJson(properties).decode)

    if name in ("DefaultMessageFormatter", "LoggingMessageFormatter"):
        # Kafka's logging formatter also logs each record at INFO level, but the tools don't show that level.
        return DefaultFormatter(properties)
    if name == "NoOpMessageFormatter":
        return lambda record: b""

    from ottla.cli.console_consumers.coordinator_formatters import coordinator_formatter

    return coordinator_formatter(name)


def _registered(properties: Mapping[str, str], decode: Deserializer) -> Formatter:
    """Return a formatter for data that has a registered schema.

    Keys that don't have a schema are printed as text.
    """

    def decode_key(data: bytes) -> str:
        return data.decode(errors="replace") if split_id(data)[0] is None else decode(data)

    null = properties.get("null.literal", "null")
    inner = DefaultFormatter(
        properties, decode_key, lambda data: null if data == null.encode() else decode(data)
    )
    return lambda record: inner(move_ids_from_headers(record, (KEY_HEADER, VALUE_HEADER)))


class DefaultFormatter:
    """Formats the selected parts of a record, in the same order as Kafka."""

    def __init__(
        self,
        properties: Mapping[str, str],
        key: Deserializer | None = None,
        value: Deserializer | None = None,
    ) -> None:
        """Configure the formatter from `properties`. `key` and `value` are the default deserializers."""
        self._timestamp = _flag(properties, "print.timestamp")
        self._partition = _flag(properties, "print.partition")
        self._offset = _flag(properties, "print.offset")
        self._delivery = _flag(properties, "print.delivery")
        self._epoch = _flag(properties, "print.epoch")
        self._headers = _flag(properties, "print.headers")
        self._key = _flag(properties, "print.key")
        self._value = _flag(properties, "print.value", default=True)

        self._separator = properties.get("key.separator", "\t").encode()
        self._line_end = properties.get("line.separator", "\n").encode()
        self._headers_separator = properties.get("headers.separator", ",").encode()
        self._null = properties.get("null.literal", "null").encode()

        self._key_deserializer = _deserializer(properties, "key.deserializer") or key
        self._value_deserializer = _deserializer(properties, "value.deserializer") or value
        self._headers_deserializer = _deserializer(properties, "headers.deserializer")

    def __call__(self, record: RawRecord) -> bytes:
        parts = []
        if self._timestamp:
            kind = "LogAppendTime" if record.timestamp_type == LOG_APPEND_TIME else "CreateTime"
            parts.append(f"{kind}:{record.timestamp}".encode())
        if self._partition:
            parts.append(f"Partition:{record.partition}".encode())
        if self._offset:
            parts.append(f"Offset:{record.offset}".encode())
        if self._delivery:
            count = "NOT_PRESENT" if record.delivery_count is None else record.delivery_count
            parts.append(f"Delivery:{count}".encode())
        if self._epoch:
            # Kafka's console consumer removes the epoch from the record before printing it.
            parts.append(b"Epoch:NOT_PRESENT")
        if self._headers:
            parts.append(self._all_headers(record.headers))
        if self._key:
            parts.append(self._deserialized(record.key, self._key_deserializer))
        if self._value:
            parts.append(self._deserialized(record.value, self._value_deserializer))

        return self._separator.join(parts) + self._line_end if parts else b""

    def _all_headers(self, headers: tuple[Header, ...]) -> bytes:
        if not headers:
            return b"NO_HEADERS"
        return self._headers_separator.join(
            f"{name}:".encode() + self._deserialized(value, self._headers_deserializer)
            for name, value in headers
        )

    def _deserialized(self, data: bytes | None, deserialize: Deserializer | None) -> bytes:
        present = self._null if data is None else data
        return present if deserialize is None else deserialize(present).encode()


def _flag(properties: Mapping[str, str], name: str, *, default: bool = False) -> bool:
    text = properties.get(name)
    return default if text is None else text.strip().lower() == "true"


def _deserializer(properties: Mapping[str, str], name: str) -> Deserializer | None:
    class_name = properties.get(name)
    if class_name is None:
        return None

    found = deserializer(class_name)
    if found is None:
        text = f"Unable to instantiate a deserializer from {class_name}"
        missing = JavaException(class_name, "java.lang.ClassNotFoundException")
        log("ERROR", text, f"{_PACKAGE}DefaultMessageFormatter", missing)
    return found
