"""Formats the keys and values of ordinary records, coordinator records and metadata records."""

from collections.abc import Callable
from struct import Struct
from typing import Any, Final

from ottla.cli.java.exceptions import JavaException
from ottla.cli.tool_formats.record_json.coordinator_record import (
    UnknownType,
    Unreadable,
    read_record,
    value_json,
)
from ottla.cli.tool_formats.record_json.message_json import format_json, message_json
from ottla.protocol.records.records import Record
from ottla.protocol.wire.index import METADATA_RECORDS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.consumer_protocol_assignment import ConsumerProtocolAssignment
from ottla.protocol.wire.messages.consumer_protocol_subscription import ConsumerProtocolSubscription
from ottla.protocol.wire.messages.group_metadata_value import GroupMetadataValue
from ottla.protocol.wire.metadata_records import decode_metadata_record
from ottla.protocol.wire.primitives import ProtocolError, Reader, UnsupportedVersion

Parser = Callable[[Record], tuple[str | None, str | None]]
"""Converts a record's key and value to strings. A part that is returned as None isn't printed."""
_DECODERS: Final = "org.apache.kafka.tools.api."
_FRAME_VERSION: Final = 1
_INT = Struct(">i")
_LONG = Struct(">q")


def decoder_parser(key_class: str, value_class: str) -> Parser:
    """Return a parser that uses the equivalents of the named Kafka decoder classes.

    Raises JavaException if Ottla doesn't implement one of the classes.
    """
    value = _decoder(value_class)
    key = _decoder(key_class)

    def parse(record: Record) -> tuple[str | None, str | None]:
        return (
            None if record.key is None else key(record.key),
            None if record.value is None else value(record.value),
        )

    return parse


def coordinator_record_parser(family: str) -> Parser:
    """Return a parser for the records written by the `group`, `transaction` or `share` coordinator."""

    def parse(record: Record) -> tuple[str | None, str | None]:
        if record.key is None:
            raise JavaException(
                f"Failed to decode message at offset {record.offset} using the specified decoder "
                "(message had a missing key)"
            )
        try:
            return _coordinator_record(family, record.key, record.value)
        except UnknownType as unknown:
            return f"Unknown record type {unknown.type} at offset {record.offset}, skipping.", None
        except Unreadable as error:
            return f"Error at offset {record.offset}, skipping. {error}", None

    return parse


def parse_metadata_record(record: Record) -> tuple[str | None, str | None]:
    """Parse a record from the metadata log. These records don't have keys."""
    frame_error = _frame_error(record.value or b"")
    if frame_error is not None:
        return None, f"Error at {record.offset}, skipping. {frame_error}"

    try:
        message, version = decode_metadata_record(record.value or b"")
    except (ProtocolError, UnsupportedVersion) as error:
        return None, f"Error at {record.offset}, skipping. {error}"

    kind = METADATA_RECORDS[message.KEY].module.upper()
    return None, format_json({"type": kind, "version": version, "data": message_json(message, version)})


def _frame_error(value: bytes) -> str | None:
    """Return Kafka's error message if a metadata record's frame is invalid, or None if it is valid."""
    try:
        version = Reader(value).unsigned_varint()
    except ProtocolError:
        return "Error while reading frame version"

    if version == _FRAME_VERSION:
        return None
    if version == 0:
        return (
            "Could not deserialize metadata record with frame version 0. Note that upgrades from the preview "
            "release of KRaft in 2.8 to newer versions are not supported."
        )
    return (
        f"Could not deserialize metadata record due to unknown frame version {version}"
        f"(only frame version {_FRAME_VERSION} is supported)"
    )


def _coordinator_record(family: str, key: bytes, value: bytes | None) -> tuple[str, str]:
    decoded, message, version = read_record(family, key, value)
    key_text = format_json({"type": str(decoded.KEY), "data": message_json(decoded, 0)})
    if message is None:
        return key_text, "<DELETE>"

    data = value_json(message, version)
    if isinstance(message, GroupMetadataValue) and message.protocol_type == "consumer":
        for member, shown in zip(message.members, data["members"], strict=True):
            _replace(shown, "subscription", member.subscription, ConsumerProtocolSubscription)
            _replace(shown, "assignment", member.assignment, ConsumerProtocolAssignment)
    return key_text, format_json({"version": str(version), "data": data})


def _replace(member: dict[str, Any], field: str, data: bytes, message: type[Message]) -> None:
    """Replace an encoded subscription or assignment with its decoded fields, if it can be decoded."""
    source = Reader(data)
    try:
        version = source.int16()
        member[field] = message_json(message.read(source, version), version)
    except (ProtocolError, UnsupportedVersion):
        return


def _decoder(class_name: str) -> Callable[[bytes], str]:
    decoder = _BY_CLASS.get(class_name)
    if decoder is None:
        raise JavaException("Failed to load decoder class") from JavaException(
            class_name, "java.lang.ClassNotFoundException"
        )
    return decoder


def _number(layout: Struct) -> Callable[[bytes], str]:
    def read(data: bytes) -> str:
        if len(data) < layout.size:
            raise JavaException(None, "java.nio.BufferUnderflowException")
        return str(layout.unpack_from(data)[0])

    return read


_BY_CLASS: Final[dict[str, Callable[[bytes], str]]] = {
    f"{_DECODERS}StringDecoder": lambda data: data.decode("utf-8", "replace"),
    f"{_DECODERS}IntegerDecoder": _number(_INT),
    f"{_DECODERS}LongDecoder": _number(_LONG),
}
