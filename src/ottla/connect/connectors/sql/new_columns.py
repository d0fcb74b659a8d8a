"""Chooses the SQL types for the columns that the sink creates."""

import re
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, Final

from ottla.connect.values.logical_types import meaning
from ottla.schemas.iso_times import parse_iso_date, parse_iso_time, parse_iso_timestamp

_DIALECTS: Final = ("postgresql", "mysql", "sqlite")
IN_UTC: Final = "TIMESTAMPTZ"
"""Marks a column of instants, as its comment in MariaDB and as its type in SQLite. MariaDB's own TIMESTAMP
can't hold a birth before 1970."""
_INSTANT: Final = ("TIMESTAMPTZ", f"DATETIME(6) COMMENT '{IN_UTC}'", IN_UTC)
_ISO_TEXT: Final = re.compile(r"(date|time|timestamp)-(text|local)")
_BEYOND_PYTHON: Final = ("infinity", "-infinity", "24:00:00")
_TYPES: Final = {
    "boolean": ("BOOLEAN", "BOOLEAN", "BOOLEAN"),
    "int8": ("SMALLINT", "SMALLINT", "SMALLINT"),
    "int16": ("SMALLINT", "SMALLINT", "SMALLINT"),
    "int32": ("INTEGER", "INTEGER", "INTEGER"),
    "int64": ("BIGINT", "BIGINT", "BIGINT"),
    "float32": ("REAL", "DOUBLE", "REAL"),
    "float64": ("DOUBLE PRECISION", "DOUBLE", "DOUBLE"),
    "number": ("NUMERIC", "DECIMAL(65, 30)", "NUMERIC"),
    "decimal": ("NUMERIC", "DECIMAL(65, 30)", "TEXT"),  # SQLite's NUMERIC keeps only 15 digits
    "string": ("TEXT", "LONGTEXT CHARACTER SET utf8mb4", "TEXT"),
    "bytes": ("BYTEA", "LONGBLOB", "BLOB"),
    "bits": ("BYTEA", "LONGBLOB", "BLOB"),
    "date": ("DATE", "DATE", "DATE"),
    "time": ("TIME", "TIME(6)", "TIME"),
    "timestamp": ("TIMESTAMP", "DATETIME(6)", "DATETIME"),
    "instant": _INSTANT,
    "zoned": _INSTANT,
    "zonedtime": ("TIMETZ", "VARCHAR(64)", "TEXT"),
    "year": ("INTEGER", "INTEGER", "INTEGER"),
    "duration": ("INTERVAL", "VARCHAR(64)", "TEXT"),
    "period": ("INTERVAL", "VARCHAR(64)", "TEXT"),
    "uuid": ("UUID", "VARCHAR(64)", "TEXT"),
    "json": ("JSONB", "JSON", "TEXT"),
}
"""The column type for each family of logical types, in each of `_DIALECTS`."""
_FAMILY_BY_CLASS: Final[dict[type, str]] = {
    # JSON has one number type, so a field that is 37 in one record may be 37.2 in the next.
    **dict.fromkeys((int, float, Decimal), "number"),
    bool: "boolean",
    str: "string",
    bytes: "bytes",
    datetime: "zoned",
    date: "date",
    time: "time",
}


def column_type(logical: str | None, value: Any, dialect: Any, *, is_key: bool) -> str:
    """Return the SQL type for a field in a SQLAlchemy dialect.

    If there is no logical type, it is inferred from the value's class. Nested values are stored as JSON.
    """
    if logical is None:
        logical = "int64" if is_key and type(value) is int else _FAMILY_BY_CLASS.get(type(value), "json")
        if logical == "zoned" and value.tzinfo is None:
            logical = "timestamp"
    elif _ISO_TEXT.match(logical):
        logical = _type_of_iso_text(logical, value)

    name = meaning(logical).family
    if (
        dialect.name == "postgresql"
        and name == "array"
        and (element := _TYPES.get(meaning(logical[:-2]).family))
    ):
        return f"{element[0]}[]"
    if dialect.name == "mysql" and is_key and name in ("bytes", "bits"):
        return "VARBINARY(255)"
    if dialect.name == "mysql" and is_key and name == "string":
        # With other collations, "a", "A" and "a " would be the same key.
        return f"VARCHAR(255) COLLATE utf8mb4_{'nopad' if dialect.is_mariadb else '0900'}_bin"
    return _TYPES.get(name, _TYPES["json"])[_DIALECTS.index(dialect.name)]


def _type_of_iso_text(logical: str, value: Any) -> str:
    """Choose a type for ISO 8601 strings. Only a value shows whether they have a time zone."""
    if logical.endswith("[]"):
        return _type_of_iso_text(logical[:-2], next(filter(None, value or ()), None)) + "[]"
    if value is None or value in _BEYOND_PYTHON:
        return "zoned" if logical == "timestamp-text" else logical

    try:
        match meaning(logical).family:
            case "timestamp":
                return "zoned" if parse_iso_timestamp(value).tzinfo else logical
            case "time":
                return "zonedtime" if parse_iso_time(value).tzinfo else logical
        parse_iso_date(value)
    except (ValueError, TypeError):  # a transformation, such as a mask, has replaced the value
        return "string"
    return logical
