"""Maps the columns that the source reads to the fields of its records."""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, Final, NamedTuple

import sqlalchemy as sa
from sqlalchemy.dialects import postgresql

from ottla.connect.api.schema import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type, decimal_schema
from ottla.connect.connectors.sql.column_kinds import Kind, kind_of
from ottla.connect.values.debezium import EPOCH, time_of_day
from ottla.connect.values.logical_types import BITS, MICRO_INSTANT, NANO_INSTANT, unchanged
from ottla.connect.values.time_zones import LocalZone
from ottla.schemas.iso_times import parse_iso_date, parse_iso_time, parse_iso_timestamp

_IN_UTC: Final = LocalZone("db.timezone", "UTC")
_DIGITS: Final = ((2, Type.INT8), (4, Type.INT16), (9, Type.INT32), (18, Type.INT64))


class ColumnField(NamedTuple):
    """Describes how a column is represented in records."""

    schema: Schema
    convert: Callable[[Any], Any] | None = None
    """Converts a non-null value. If this raises an exception, the row is treated as an invalid record."""


@dataclass(frozen=True, kw_only=True)
class Fields:
    """Maps column types to fields, according to the source's settings."""

    dialect: str
    zone: LocalZone
    numeric_mapping: str
    timestamp_granularity: str

    def of(self, column: Any) -> ColumnField:
        """Return the field for a SQLAlchemy type. Types with no Connect equivalent become strings."""
        match kind := kind_of(column, self.dialect):
            case "array":
                schema, convert = self.of(column.item_type)
                array = Schema(Type.ARRAY, value_schema=schema.as_optional())
                return ColumnField(
                    array, convert and (lambda values: [None if v is None else convert(v) for v in values])
                )
            case "integer":
                return self._integer(column)
            case "decimal":
                return self._numeric(column.precision, column.scale)
            case "bits" if self.dialect == "mysql":
                return ColumnField(Schema(Type.BOOLEAN), any) if column.length == 1 else _BITS
            case "date" | "timestamp":
                field = (
                    _DATE if kind == "date" else self._timestamp(_IN_UTC if column.timezone else self.zone)
                )
                return _with_zero_as_null(field) if self.dialect == "mysql" else field
            case "time" if column.timezone:
                return _TEXT
        return _SIMPLE.get(kind, _TEXT)

    def _integer(self, column: Any) -> ColumnField:
        is_unsigned = getattr(column, "unsigned", False)
        if is_unsigned and isinstance(column, sa.BigInteger):
            return ColumnField(decimal_schema(0), Decimal)
        if is_unsigned or self.dialect == "sqlite" or isinstance(column, sa.BigInteger | postgresql.OID):
            return ColumnField(Schema(Type.INT64))
        return ColumnField(Schema(Type.INT16 if isinstance(column, sa.SmallInteger) else Type.INT32))

    def _numeric(self, precision: int | None, scale: int | None) -> ColumnField:
        mapping = self.numeric_mapping
        if precision is None:  # each value has its own scale, which a schema can't express
            return ColumnField(Schema(Type.FLOAT64), float) if mapping == "best_fit_eager_double" else _TEXT

        fitting = next((kind for digits, kind in _DIGITS if precision <= digits), None)
        if mapping != "none" and fitting and not scale:
            return ColumnField(Schema(fitting), int)
        if scale and (mapping == "best_fit_eager_double" or (mapping == "best_fit" and fitting)):
            return ColumnField(Schema(Type.FLOAT64), float)
        return ColumnField(decimal_schema(scale or 0), _decimal)

    def _timestamp(self, zone: LocalZone) -> ColumnField:
        def instant(value: Any) -> datetime:
            moment = value if isinstance(value, datetime) else parse_iso_timestamp(value)
            return zone.instant(moment).astimezone(UTC)

        if self.timestamp_granularity == "connect_logical":
            return ColumnField(TIMESTAMP_SCHEMA, instant)

        schema, factor = (
            (NANO_INSTANT, 1000) if self.timestamp_granularity == "nanos_long" else (MICRO_INSTANT, 1)
        )
        epoch = EPOCH.replace(tzinfo=UTC)
        return ColumnField(schema, lambda value: (instant(value) - epoch) // timedelta.resolution * factor)


def _with_zero_as_null(field: ColumnField) -> ColumnField:
    """Read 0000-00-00 as null. MariaDB uses it for a missing date, even in a NOT NULL column."""
    convert = field.convert or unchanged
    return ColumnField(
        field.schema.as_optional(),
        lambda value: None if isinstance(value, str) and not value.strip("0-:. ") else convert(value),
    )


def _decimal(value: Any) -> Decimal:
    return value if isinstance(value, Decimal) else Decimal(str(value))


def _date(value: Any) -> date:
    return value if type(value) is date else parse_iso_date(str(value))


def _time(value: Any) -> time:
    if isinstance(value, timedelta):
        return time_of_day(value)
    return value if isinstance(value, time) else parse_iso_time(value)


def _text(value: Any) -> Any:
    if isinstance(value, list | bytes):
        raise TypeError  # an array of arrays, or a type without a text format
    return format(value, "f") if isinstance(value, Decimal) else str(value)


_TEXT: Final = ColumnField(Schema(Type.STRING), _text)
_DATE: Final = ColumnField(DATE_SCHEMA, _date)
_BITS: Final = ColumnField(BITS, lambda data: data[::-1])
_SIMPLE: Final[dict[Kind, ColumnField]] = {
    "boolean": ColumnField(Schema(Type.BOOLEAN), {0: False, 1: True}.__getitem__),
    "year": ColumnField(Schema(Type.INT16)),
    "float32": ColumnField(Schema(Type.FLOAT32)),
    "float64": ColumnField(Schema(Type.FLOAT64)),
    "text": ColumnField(Schema(Type.STRING)),
    "binary": ColumnField(Schema(Type.BYTES)),
    "time": ColumnField(TIME_SCHEMA, _time),
}
