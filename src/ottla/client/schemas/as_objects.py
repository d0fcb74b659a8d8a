"""Decodes data, using its writer schema, into dictionaries, lists and native time and number types."""

import json
from datetime import UTC, date, time
from decimal import Decimal
from typing import Any

from google.protobuf.message import Message

from ottla.client.schemas.as_json import read_message
from ottla.client.schemas.avro_logical import as_object, with_logical_types
from ottla.client.schemas.avro_plain import plain_avro
from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.schemas.avro.types import Type


def to_objects(schema: ResolvedSchema, content: bytes) -> Any:
    """Decode the payload that follows the schema id. Raises ValueError or RegistryError."""
    match schema.kind:
        case "AVRO":
            return with_logical_types(plain_avro(schema).decode(content), parsed(schema).model, _as_declared)
        case "PROTOBUF":
            return _convert_message(read_message(schema, content))
    return json.loads(content)


def _as_declared(datum: Any, type_: Type) -> Any:
    """Convert only Avro's own logical types, as the `Avro` serde does."""
    return as_object(datum, type_) if "logicalType" in type_.attributes else datum


def _convert_message(message: Any) -> Any:
    descriptor = message.DESCRIPTOR
    match descriptor.full_name:
        case "google.protobuf.Timestamp":
            return message.ToDatetime(UTC)
        case "google.protobuf.Duration":
            return message.ToTimedelta()
        case "google.type.Date" if message.year and message.month and message.day:
            return date(message.year, message.month, message.day)
        case "google.type.TimeOfDay":
            return time(message.hours, message.minutes, message.seconds, message.nanos // 1000)
        case "confluent.type.Decimal":
            return Decimal(f"{int.from_bytes(message.value, signed=True)}e{-message.scale}")

    if descriptor.file.name == "google/protobuf/wrappers.proto":
        return message.value

    return {
        field.name: None
        if field.has_presence and not message.HasField(field.name)
        else _convert_field(message, field)
        for field in descriptor.fields
    }


def _convert_field(message: Any, field: Any) -> Any:
    value = getattr(message, field.name)
    if field.message_type and field.message_type.GetOptions().map_entry:
        return {key: _convert_value(value[key], field.message_type.fields_by_name["value"]) for key in value}
    return (
        [_convert_value(item, field) for item in value] if field.is_repeated else _convert_value(value, field)
    )


def _convert_value(value: Any, field: Any) -> Any:
    if field.enum_type and value in field.enum_type.values_by_number:
        return field.enum_type.values_by_number[value].name
    return _convert_message(value) if isinstance(value, Message) else value
