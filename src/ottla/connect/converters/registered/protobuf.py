"""A converter for Protobuf."""

from datetime import date, datetime, time
from decimal import Decimal
from functools import lru_cache
from typing import Any, Final

from google.protobuf import json_format
from google.protobuf.message import EncodeError
from google.protobuf.message_factory import GetMessageClass

from ottla.client.schemas.as_json import read_message
from ottla.client.schemas.message_indexes import message_at
from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.client.serdes.serde import RegistryError
from ottla.connect.api.schema import Schema, decimal_schema
from ottla.connect.converters.registered.base import Decoder, Encoder, NotInConnect, RegisteredConverter
from ottla.connect.converters.registered.protobuf_schemas import (
    DECIMAL,
    JSON_MESSAGES,
    ProtobufReader,
    ProtobufWriter,
    declared_scale,
    fields_of,
    is_map,
    is_wrapper,
    key_of,
    null_flags,
    oneof_name,
)
from ottla.connect.values.invalid_value import InvalidValue
from ottla.connect.values.numbers import (
    decimal_from_bytes,
    decimal_to_bytes,
    format_decimal,
    parse_decimal,
    scale_of,
)
from ottla.connect.values.python_types import as_dict, simplify_value
from ottla.connect.values.times import timestamp_at, to_ms
from ottla.schemas.errors import Code

_INT64_MAX: Final = 2**63 - 1


class ProtobufConverter(RegisteredConverter):
    """Reads and writes Protobuf, keeping the schemas in a schema registry."""

    class_name = "io.confluent.connect.protobuf.ProtobufConverter"
    kind = "PROTOBUF"

    def _text_of(self, schema: Schema) -> str:
        return ProtobufWriter().write(schema)

    def __post_init__(self) -> None:
        super().__post_init__()
        self._successors: dict[tuple[str, ResolvedSchema], ResolvedSchema] = {}

    def _successor(self, subject: str, schema: Schema, alone: ResolvedSchema) -> ResolvedSchema:
        """Return the schema to register.

        The result is cached, so that a source that alternates between schemas does not keep adding versions.
        """
        if (subject, alone) not in self._successors:
            previous = self._previous(subject, alone)
            text = alone.text if previous is None else ProtobufWriter().write(schema, previous)
            self._successors[subject, alone] = ResolvedSchema(self.kind, text)
        return self._successors[subject, alone]

    def _previous(self, subject: str, alone: ResolvedSchema) -> Any:
        """Return the descriptor of the subject's latest version.

        Returns None if `alone` is already registered, or if the subject is missing or uses another format.
        """
        try:
            self._look_ups.register_blocking(subject, alone)
        except RegistryError as error:
            if error.error_code == Code.SCHEMA_NOT_FOUND:
                _, latest = self._registry.latest_blocking(subject)
                return parsed(latest).model.descriptor if latest.kind == self.kind else None
            if error.error_code != Code.SUBJECT_NOT_FOUND:
                raise
        return None

    def _encoder(self, registered: ResolvedSchema, schema: Schema | None) -> Encoder:
        class_ = GetMessageClass(message_at(parsed(registered).model.descriptor, [0]))

        def encode(value: Any) -> bytes:
            try:
                return b"\0" + bytes(
                    class_(**_arguments(value, class_.DESCRIPTOR)).SerializeToString(deterministic=True)
                )
            except (TypeError, ValueError, EncodeError, json_format.Error):  # these errors quote the value
                raise InvalidValue(f"A field has the wrong type for {class_.DESCRIPTOR.full_name}.") from None

        return encode

    def _decoder(self, registered: ResolvedSchema) -> Decoder:
        def decode(content: bytes) -> tuple[Schema | None, Any]:
            message = read_message(registered, content)
            try:
                return _schema_of(message.DESCRIPTOR), _struct(message)
            except (ValueError, json_format.Error):
                raise InvalidValue(
                    "A date or a time is invalid, or a Value contains NaN or infinity."
                ) from None

        return decode


@lru_cache(1_000)
def _schema_of(message: Any) -> Schema | None:
    try:
        return ProtobufReader().read(message)
    except NotInConnect:
        return None


@lru_cache(1_000)
def _field_layout(message: Any) -> list[tuple[Any, str, str | None]]:
    """Return each field with its Connect name and, for a field in a oneof, the name of the oneof's struct."""
    return [(field, key_of(field), oneof_name(field)) for field in fields_of(message)]


_null_flags: Final = lru_cache(1_000)(null_flags)
_declared_scale: Final = lru_cache(1_000)(declared_scale)


def _struct(message: Any) -> dict[str, Any]:
    struct: dict[str, Any] = {}
    flags = _null_flags(message.DESCRIPTOR)
    for field, name, oneof in _field_layout(message.DESCRIPTOR):
        raw = getattr(message, field.name)
        if field.name in flags and getattr(message, flags[field.name]) and not raw:
            value: Any = None
        elif is_map(field):
            value = {key: _value(raw[key], field.message_type.fields[1], field) for key in sorted(raw)}
        elif field.is_repeated:
            value = [_value(item, field) for item in raw]
        else:
            value = None if field.has_presence and not message.HasField(field.name) else _value(raw, field)

        if oneof is None:
            struct[name] = value
        elif message.WhichOneof(field.containing_oneof.name) is None:
            struct[oneof] = None
        else:
            struct.setdefault(oneof, {})[name] = value
    return struct


def _value(raw: Any, field: Any, map_field: Any = None) -> Any:
    if field.enum_type is not None:
        member = field.enum_type.values_by_number.get(raw)
        return f"UNKNOWN_ENUM_VALUE_{field.enum_type.name}_{raw}" if member is None else member.name

    match field.message_type and field.message_type.full_name:
        case None if raw.__class__ is int and raw > _INT64_MAX:
            raise InvalidValue(f"The field {field.name} does not fit into INT64. Send it as a string.")
        case None:
            return raw
        case "google.protobuf.Timestamp":
            return timestamp_at(raw.seconds * 1000 + raw.nanos // 1_000_000)
        case "google.type.Date":
            return date(raw.year, raw.month, raw.day)
        case "google.type.TimeOfDay":
            return time(raw.hours, raw.minutes, raw.seconds, raw.nanos // 1_000_000 * 1000)
        case name if name == DECIMAL:
            number = decimal_from_bytes(raw.value or b"\0", decimal_schema(raw.scale))
            return format_decimal(number) if _declared_scale(map_field or field) is None else number
        case name if name in JSON_MESSAGES:
            return json_format.MessageToJson(raw, indent=None, sort_keys=True, ensure_ascii=False)
    return _value(raw.value, field.message_type.fields[0]) if is_wrapper(field.message_type) else _struct(raw)


def _arguments(value: Any, message: Any) -> dict[str, Any]:
    """Convert a Connect value to the constructor arguments of a Protobuf message."""
    match message.full_name, value:
        case "google.protobuf.Timestamp", datetime():
            seconds, rest_ms = divmod(to_ms(value), 1000)
            return {"seconds": seconds, "nanos": rest_ms * 1_000_000}
        case "google.type.Date", date():
            return {"year": value.year, "month": value.month, "day": value.day}
        case "google.type.TimeOfDay", time():
            return {
                "hours": value.hour,
                "minutes": value.minute,
                "seconds": value.second,
                "nanos": value.microsecond * 1000,
            }
        case name, Decimal() if name == DECIMAL:
            data = decimal_to_bytes(value, decimal_schema(scale_of(value)))
            return {"value": data, "precision": len(value.as_tuple().digits), "scale": scale_of(value)}

    values = {"value": value} if is_wrapper(message) else as_dict(value)
    if values is None:
        raise InvalidValue(f"The message {message.full_name} needs a struct.")
    for oneof in {oneof for _, _, oneof in _field_layout(message) if oneof in values}:
        values |= values.pop(oneof) or {}

    flags = _null_flags(message)
    arguments = {}
    for field, name, _ in _field_layout(message):
        if name in values:
            arguments[field.name] = _argument(values.pop(name), field, has_null_flag=field.name in flags)
    if values:
        raise InvalidValue(
            f"The value has a field that is not in {message.full_name}. Drop it with ReplaceField."
        )
    return arguments | {flag: arguments.get(name) is None for name, flag in flags.items()}


def _argument(value: Any, field: Any, *, has_null_flag: bool) -> Any:
    if value is None:
        if field.has_presence or has_null_flag:
            return None
        remedy = "Wrap it in a message" if field.is_repeated else "Declare it optional"
        raise InvalidValue(
            f"The field {field.name} is null, which Protobuf would read as zero, false or empty. {remedy} in "
            "the registered schema."
        )
    if is_map(field) or field.is_repeated:
        items = simplify_value(value)
        entry = field.message_type
        if not isinstance(items, dict if is_map(field) else list):
            raise InvalidValue(f"The field {field.name} needs {'a map' if is_map(field) else 'an array'}.")
        if isinstance(items, dict):
            return {key: _item(item, entry.fields[1]) for key, item in items.items()}
        return [_item(item, field) for item in items]
    return _item(value, field)


def _item(value: Any, field: Any) -> Any:
    if value is None:
        raise InvalidValue(
            f"Protobuf does not allow null inside an array or a map, as in {field.name}. Use Avro."
        )
    message = field.message_type
    if message is None:
        return value if isinstance(value, bool) else simplify_value(value)
    if isinstance(value, str) and message.full_name in JSON_MESSAGES:
        return json_format.Parse(value, GetMessageClass(message)())
    is_digits = isinstance(value, str) and message.full_name == DECIMAL
    return _arguments(parse_decimal(value) if is_digits else value, message)
