"""The default header converter."""

from contextlib import suppress
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, Final

from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import TIME_SCHEMA, Schema, Type
from ottla.connect.values.invalid_value import TOO_DEEP, InvalidValue
from ottla.connect.values.nulls import field_value
from ottla.connect.values.parse_string import Typed, parse_string
from ottla.connect.values.python_types import simplify_value
from ottla.connect.values.times import timestamp_at, to_ms
from ottla.connect.values.to_string import to_string

_STRING: Final = Schema(Type.STRING)


class SimpleHeaderConverter(Converter):
    """Writes headers as text.

    When reading, this converter infers a number, boolean, time, array or map if that gives the same text when
    it is written again. So `7` becomes a number, but `007` stays a string.
    """

    class_name = "org.apache.kafka.connect.storage.SimpleHeaderConverter"
    is_only_for_headers = True

    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if value is None:
            return None
        try:
            return (value if type(value) is str else format_header_value(schema, value)).encode(
                "utf-8", "replace"
            )
        except RecursionError:
            raise InvalidValue(TOO_DEEP) from None

    def deserialize(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        try:
            return (None, None) if data is None else parse_header_value(data.decode())
        except UnicodeDecodeError:
            return Schema(Type.BYTES), data


def parse_header_value(text: str) -> Typed:
    """Infer a text's schema and value, unless that would change the text."""
    schema, value = parse_string(text)
    if value is text:
        return _STRING, text
    with suppress(DataError, RecursionError):
        if value is not None and format_header_value(schema, value) == text:
            return schema, value
    return _STRING, text


def format_header_value(schema: Schema | None, value: Any, is_embedded: bool = False) -> str:
    """Format a value the same way as Java's `Values.convertToString`. Raises DataError."""
    if type(value) in (str, bytes):
        text = to_string(schema, value)
        return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"' if is_embedded else text
    if type(value) is list:
        items = [format_header_value(schema and schema.value_schema, item, True) for item in value]
        return f"[{','.join(items)}]"
    if type(value) is dict:
        return f"{{{','.join(_entry_texts(schema, value))}}}"
    if isinstance(value, date | time):
        return _temporal_text(schema, value)
    if value is None or type(value) in (bool, int, float) or isinstance(value, Decimal):
        return to_string(schema, value)
    return format_header_value(schema, simplify_value(value), is_embedded)


def _entry_texts(schema: Schema | None, value: dict[Any, Any]) -> list[str]:
    entries: list[tuple[Any, Schema | None, Any]]
    if schema is not None and schema.type is Type.STRUCT:
        entries = [(name, field, field_value(value, name, field)) for name, field in schema.fields.items()]
    else:
        entries = [(key, schema and schema.value_schema, item) for key, item in value.items()]

    keys = schema and schema.key_schema
    return [
        f"{format_header_value(keys, key, True)}:{format_header_value(kind, item, True)}"
        for key, kind, item in entries
    ]


def _temporal_text(schema: Schema | None, value: date | time) -> str:
    """Format a value by its class. Java goes by its number, and writes an instant at midnight as a date."""
    if not isinstance(value, datetime | time):
        return value.isoformat()
    if isinstance(value, datetime) and value.tzinfo is not None:
        value = timestamp_at(to_ms(value))
    elif schema is not None and schema.name == TIME_SCHEMA.name:
        return f"{timestamp_at(to_ms(value)).time().isoformat('milliseconds')}Z"  # Java's mark for a Time

    precision = "microseconds" if value.microsecond % 1000 else "milliseconds"
    return value.isoformat(timespec=precision).replace("+00:00", "Z")
