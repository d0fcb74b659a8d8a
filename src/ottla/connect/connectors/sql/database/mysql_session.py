"""Configures PyMySQL connections, and reads the column types of query results."""

from typing import Any, Final

import sqlalchemy as sa
from sqlalchemy.dialects import mysql

_UNSIGNED_FLAG: Final = 32
_BINARY_CHARSET: Final = 63
_INTEGERS: Final = {
    1: mysql.TINYINT,
    2: mysql.SMALLINT,
    3: mysql.INTEGER,
    8: mysql.BIGINT,
    9: mysql.MEDIUMINT,
}
_DECIMAL: Final = 246
_BIT: Final = 16
_OTHERS: Final = {
    4: mysql.FLOAT(),
    5: sa.Double(),
    6: sa.Text(),  # the literal NULL
    7: sa.DateTime(timezone=True),
    10: sa.Date(),
    11: sa.Time(),
    12: sa.DateTime(),
    13: mysql.YEAR(),
    245: sa.JSON(),
}
"""SQLAlchemy types, keyed by MySQL protocol type code. Any other code is a string or bytes."""


def prepare(connection: Any, *, is_source: bool) -> None:
    with connection.cursor() as cursor:
        # The server converts TIMESTAMP values to and from the session's time zone.
        cursor.execute("SET time_zone = '+00:00'")
        if is_source:
            cursor.execute("SET SESSION TRANSACTION READ ONLY")
        else:  # otherwise the server truncates long values and replaces an id of 0
            cursor.execute("SET sql_mode = CONCAT(@@sql_mode, ',STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO')")


def result_types(cursor: Any) -> list[Any]:
    """Return SQLAlchemy's type for each column of a query."""
    return list(map(_type_of, cursor._result.fields))  # noqa: SLF001  # `description` lacks sign and charset


def _type_of(field: Any) -> Any:
    is_unsigned = bool(field.flags & _UNSIGNED_FLAG)
    if field.type_code in _INTEGERS:
        return _INTEGERS[field.type_code](unsigned=is_unsigned)
    if field.type_code == _DECIMAL:  # its length includes the point and the sign
        return sa.Numeric(field.length - bool(field.scale) - (not is_unsigned), field.scale)
    if field.type_code == _BIT:
        return mysql.BIT(field.length)
    return _OTHERS.get(field.type_code, sa.LargeBinary() if field.charsetnr == _BINARY_CHARSET else sa.Text())
