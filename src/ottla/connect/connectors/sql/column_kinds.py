"""Classifies each database's column types into the kinds that the source and sink understand."""

from typing import Any, Final, Literal

import sqlalchemy as sa
from sqlalchemy.dialects import mysql, postgresql

Kind = Literal[
    "boolean", "integer", "year", "float32", "float64", "decimal", "money", "text", "binary", "bits", "date",
    "time", "timestamp", "interval", "json", "hstore", "array", "untyped", "other",
]  # fmt: skip
"""The kinds of column. `untyped` is an SQLite column with no declared type, and `other` is read and written
as text."""
_KINDS: Final[tuple[tuple[Any, Kind], ...]] = (
    (sa.Boolean, "boolean"),
    (sa.Integer | postgresql.OID, "integer"),
    (mysql.YEAR, "year"),
    (sa.Float, "float64"),
    (sa.Numeric, "decimal"),
    (postgresql.MONEY, "money"),
    (sa.String, "text"),
    (sa.LargeBinary | sa.BINARY | sa.VARBINARY, "binary"),
    (mysql.TINYBLOB | mysql.MEDIUMBLOB | mysql.LONGBLOB, "binary"),
    (mysql.BIT | postgresql.BIT, "bits"),
    (sa.Date, "date"),
    (sa.Time, "time"),
    (sa.DateTime, "timestamp"),
    (postgresql.INTERVAL, "interval"),
    (sa.JSON, "json"),
    (postgresql.HSTORE, "hstore"),
    (sa.ARRAY, "array"),
)


def kind_of(sql_type: Any, dialect: str) -> Kind:
    """Return the kind of a SQLAlchemy type."""
    if isinstance(sql_type, mysql.FLOAT) or (dialect == "postgresql" and isinstance(sql_type, sa.REAL)):
        return "float32"
    if getattr(sql_type, "varying", False):  # `bit varying` needs a length, which records don't carry
        return "other"
    unknown: Kind = "untyped" if dialect == "sqlite" else "other"
    return next((kind for classes, kind in _KINDS if isinstance(sql_type, classes)), unknown)
