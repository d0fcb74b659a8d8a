"""Formats values the way Java's `toString` does, such as `Struct{bed=7,bpm=61}`."""

from base64 import b64encode
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any

from ottla.connect.api.schema import Schema, Type
from ottla.connect.values.invalid_value import TOO_DEEP, InvalidValue
from ottla.connect.values.numbers import format_decimal, format_integer
from ottla.connect.values.python_types import simplify_value
from ottla.connect.values.times import timestamp_at, to_ms
from ottla.java.double import format_double, short_float32


def to_string(schema: Schema | None, value: Any) -> str:
    """Format a value as Java would, with instants in UTC and bytes in Base64. Raises DataError."""
    try:
        return _text(schema, value)
    except RecursionError:
        raise InvalidValue(TOO_DEEP) from None


def _text(schema: Schema | None, value: Any) -> str:
    if type(value) is str:
        return value
    if type(value) is list:
        return f"[{', '.join([_text(schema and schema.value_schema, item) for item in value])}]"
    if type(value) is not dict:
        return _scalar_text(schema, value)

    if schema is not None and schema.type is Type.STRUCT:
        present = [name for name in schema.fields if value.get(name) is not None]
        return (
            f"Struct{{{','.join([f'{name}={_text(schema.fields[name], value[name])}' for name in present])}}}"
        )
    keys, values = (schema.key_schema, schema.value_schema) if schema else (None, None)
    return f"{{{', '.join([f'{_text(keys, key)}={_text(values, item)}' for key, item in value.items()])}}}"


def _scalar_text(schema: Schema | None, value: Any) -> str:
    if value is None or type(value) is bool:
        return "null" if value is None else str(value).lower()
    if type(value) is int:
        return format_integer(value)
    if type(value) is float:
        return format_double(short_float32(value) if schema and schema.type is Type.FLOAT32 else value)

    match value:
        case Decimal():
            return format_decimal(value)
        case bytes():
            return b64encode(value).decode()
        case date() | time():
            if isinstance(value, datetime) and value.tzinfo is None:
                moment, zone = value, ""
            else:
                moment, zone = timestamp_at(to_ms(value)), " UTC"
            # `ctime` always uses English names.
            return f"{moment.ctime()[:7]} {moment.day:02} {moment:%H:%M:%S}{zone} {moment.year}"
    return _text(schema, simplify_value(value))
