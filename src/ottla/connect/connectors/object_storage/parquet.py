"""The Parquet format, and the mapping from Connect schemas to Arrow types."""

import re
from collections.abc import Hashable, Sequence
from datetime import UTC, datetime, timedelta
from decimal import ROUND_HALF_UP, Context, Decimal, InvalidOperation
from functools import partial
from typing import Any, Final

import pyarrow as pa
from pyarrow import parquet

from ottla.connect import DataError, Schema, Type
from ottla.connect.api.schema import DECIMAL_NAME
from ottla.connect.values.logical_types import Convert, decoders, logical_type
from ottla.connect.values.plain_form import speller
from ottla.connect.values.schema_cache import SchemaCache
from ottla.schemas.iso_times import parse_iso_timestamp

_CACHED_SCHEMAS_MAX: Final = 1_000
_DIGITS_MAX: Final = 38
_PLAIN: Final = {
    Type.INT8: pa.int8(),
    Type.INT16: pa.int16(),
    Type.INT32: pa.int32(),
    Type.INT64: pa.int64(),
    Type.FLOAT32: pa.float32(),
    Type.FLOAT64: pa.float64(),
    Type.BOOLEAN: pa.bool_(),
    Type.STRING: pa.string(),
    Type.BYTES: pa.binary(),
}
_FREE_SCALE: Final = 20
"""The scale to use for decimals whose schema doesn't specify one.

PostgreSQL uses the same scale for the result of 1/3.
"""
_LAST_PLACE: Final = Decimal(1).scaleb(-_FREE_SCALE)
_ROUNDING: Final = Context(prec=_DIGITS_MAX, rounding=ROUND_HALF_UP)
_INFINITE: Final = {"infinity": 2**63 - 1, "-infinity": -(2**63) + 1}
_EPOCH: Final = datetime.fromtimestamp(0, UTC)
_YEAR: Final = re.compile(r"[+-]?[0-9]{4,}(?=-[0-9]{2}-)")
_CALENDAR_CYCLE: Final = timedelta(days=146_097)
"""The Gregorian calendar repeats after 400 years."""
_LOGICAL: Final = {
    "decimal": pa.decimal128(_DIGITS_MAX, _FREE_SCALE),
    "zoned": pa.timestamp("us", "UTC"),
    "date": pa.date32(),
    "time-ms": pa.time32("ms"),
    **{f"time-{unit}": pa.time64(unit) for unit in ("us", "ns")},
    **{f"timestamp-{unit}": pa.timestamp(unit) for unit in ("ms", "us", "ns")},
    **{f"instant-{unit}": pa.timestamp(unit, "UTC") for unit in ("ms", "us", "ns")},
    **{f"duration-{unit}": pa.duration(unit) for unit in ("us", "ns")},
}
_ERRORS: Final = (pa.ArrowException, OSError, ValueError, TypeError, OverflowError, KeyError, RecursionError)


class Parquet:
    """The Parquet format. Each value must be a struct, whose fields become the columns.

    Rows are buffered in Arrow arrays.
    """

    needs_schema = True

    def __init__(self, codec: str) -> None:
        self._codec = codec
        self.extension = {"none": "", "gzip": ".gz"}.get(codec, f".{codec}") + ".parquet"
        self._layouts = SchemaCache(self._layout, _CACHED_SCHEMAS_MAX)

    def rows(self, schema: Schema | None, values: Sequence[Any]) -> tuple[Hashable, Sequence[Any]]:
        if schema is None or schema.type is not Type.STRUCT or logical_type(schema) == "decimal":
            raise DataError(
                "Parquet needs a struct with a schema. Write the topic with a converter that keeps schemas, "
                "such as AvroConverter. For plain JSON, set value.converter=JsonConverter and "
                "value.converter.schema.content."
            )
        try:
            layout, struct, convert = self._layouts.get(schema)
            return layout, pa.array(values if convert is None else list(map(convert, values)), struct)
        except _ERRORS:
            raise DataError("Parquet has no type for a field, or a value does not fit its type.") from None

    def content(self, parts: Sequence[Any]) -> bytes:
        output = pa.BufferOutputStream()
        table = pa.Table.from_batches([pa.RecordBatch.from_struct_array(part) for part in parts])
        parquet.write_table(table, output, compression=self._codec)
        return bytes(output.getvalue())

    def _layout(self, schema: Schema) -> tuple[str, Any, Convert | None]:
        struct = _arrow_type(schema)
        # Try a round trip, because some Arrow types can't be written to Parquet (a negative scale) and others
        # can't be read back (deep nesting).
        parquet.read_schema(pa.BufferReader(self.content([pa.array([], struct)])))
        return str(struct), struct, _converter(schema)


def _arrow_type(schema: Schema | None) -> Any:
    if schema is None or (schema.type is Type.STRUCT and not schema.fields):
        raise TypeError
    for name, field in schema.fields.items():
        if field.type is Type.STRUCT and not field.fields:
            raise DataError(
                f"Parquet has no type for the empty struct in the field {name}. Drop it with ReplaceField."
            )

    if schema.name == DECIMAL_NAME:
        parameters = schema.parameters or {}
        digits = int(parameters.get("connect.decimal.precision", _DIGITS_MAX))
        return (pa.decimal128 if digits <= _DIGITS_MAX else pa.decimal256)(digits, int(parameters["scale"]))
    if (arrow_type := _LOGICAL.get(_logical_name(schema))) is not None:
        return arrow_type

    match schema.type:
        case Type.STRUCT:
            return pa.struct([(name, _arrow_type(field)) for name, field in schema.fields.items()])
        case Type.ARRAY:
            return pa.list_(_arrow_type(schema.value_schema))
        case Type.MAP:
            return pa.map_(_arrow_type(schema.key_schema), _arrow_type(schema.value_schema))
    return _PLAIN[schema.type]


def _logical_name(schema: Schema) -> str:
    """Return the logical type. Avro and Protobuf big decimals stay as strings, to keep every digit."""
    logical = logical_type(schema)
    return "string" if logical == "decimal" and schema.type is Type.STRING else logical


def _converter(schema: Schema | None) -> Convert | None:
    """Return a function that converts the values that Arrow can't accept.

    Returns None if the schema's values don't need converting.
    """
    if schema is None:
        return None
    if (logical := _logical_name(schema)) == "zoned":
        return _instant
    if logical == "decimal":
        return _decimal
    if logical.endswith("-iso"):  # Debezium appends a Z, although the value has no zone
        return speller(logical)

    if schema.type is Type.STRUCT:
        fields = {name: convert for name, field in schema.fields.items() if (convert := _converter(field))}
        return partial(_struct, fields) if fields else None

    if (inner := _converter(schema.value_schema)) is None:
        return None
    if schema.type is Type.MAP:
        return lambda entries: entries and {key: inner(value) for key, value in entries.items()}
    return lambda items: items and list(map(inner, items))


def _struct(fields: dict[str, Convert], value: Any) -> Any:
    return value and {**value, **{name: convert(value.get(name)) for name, convert in fields.items()}}


def _instant(value: Any) -> Any:
    """Convert ISO 8601 to microseconds since 1970, even for years before 1 or after 9999."""
    if not isinstance(value, str):
        return value
    if value in _INFINITE:
        return _INFINITE[value]

    # Python only supports the years 1 to 9999, so parse the same day in another cycle of the calendar.
    cycles = 0
    if year := _YEAR.match(value):
        cycles, years = divmod(int(year[0]) - _EPOCH.year, 400)
        value = f"{_EPOCH.year + years}{value[year.end() :]}"
    return (parse_iso_timestamp(value) - _EPOCH + cycles * _CALENDAR_CYCLE) // timedelta.resolution


def _decimal(value: Any) -> Any:
    """Round a decimal that has no fixed scale, as PostgreSQL does when casting to `numeric(38, 20)`."""
    number = decoders("decimal")[dict](value) if isinstance(value, dict) else value
    try:
        return None if number is None else _ROUNDING.quantize(number, _LAST_PLACE)
    except InvalidOperation:
        raise DataError(
            f"A decimal without a fixed scale has more than {_DIGITS_MAX - _FREE_SCALE} digits before the "
            "point. Give its column a scale, or set decimal.handling.mode=double in the source."
        ) from None
