"""Classifies database errors. Driver messages are not passed on, because they can quote row data."""

import re
from typing import Any, Final

from sqlalchemy import exc

from ottla.connect.api.errors import ConnectError, DataError, Retry, WriteRefused
from ottla.connect.connectors.sql.libpq import is_retriable

_INVALID_DATA_STATES: Final = ("22", "23", "44", "54000", "54001", "54011", "42804", "42883", "P0")
_TRANSIENT_SQLITE: Final = ("BUSY", "LOCKED", "FULL", "IOERR", "CANTOPEN", "PROTOCOL")
_INVALID_DATA_SQLITE: Final = ("CONSTRAINT", "MISMATCH", "TOOBIG")
_TRANSIENT_MYSQL: Final = (0, 1021, 1040, 1053, 1114, 1205, 1213, 1290, 1927, 2002, 2003, 2006, 2013)
_INVALID_DATA_MYSQL: Final = (1118, 1153, 1265, 1292, 1364, 1366, 1644, 3140, 3819, 4025)
_ABOUT_NAMES: Final = re.compile(r"(no such (table|column)|table \S+ has no column|ON CONFLICT clause).*")
_FOREIGN_KEY_MYSQL: Final = (1216, 1217, 1451, 1452)
_UNIQUE_MYSQL: Final = (1062, 1242)
"""MySQL's error codes for a unique violation. An upsert raises 1242 on purpose (see `sink/statements.py`)."""
_NAME_IN_MYSQL: Final = re.compile(
    r"(?:Data too long for|Out of range value for|Data truncated for) column '(\w+)' at row \d+"
    r"|(?:Column|Field) '(\w+)' (?:cannot be null|doesn't have a default value)"
    r"|Incorrect .* for column `\w+`\.`\w+`\.`(\w+)` at row \d+"
    r"|Cannot .* FOREIGN KEY \(`(\w+)`.*"
)
"""Extracts the column name from a MariaDB error message."""


class ForeignKeyViolation(DataError):
    """A row refers to a row that doesn't exist, or a row being deleted is still referenced."""


class UniqueViolation(DataError):
    """Another row has the same value in a unique index."""


def translated(error: exc.SQLAlchemyError, dialect: str) -> ConnectError:
    """Return Retry for an outage, DataError for a rejected row, and otherwise ConnectError."""
    cause: Any = getattr(error, "orig", None) or error
    if not isinstance(error, exc.DBAPIError):
        kind = DataError if isinstance(cause, ValueError | OverflowError | TypeError) else ConnectError
        return kind(f"The database driver raised {type(cause).__name__}.")

    describers = {"postgresql": _describe_postgres, "sqlite": _describe_sqlite, "mysql": _describe_mysql}
    reason, is_invalid_data, is_unavailable = describers[dialect](cause)
    code = getattr(cause, "sqlstate", None) if dialect == "postgresql" else next(iter(cause.args), None)

    if code in ("23503", "23001", *_FOREIGN_KEY_MYSQL):
        return ForeignKeyViolation(f"The row violates a foreign key: {reason}.")
    if code in ("23505", *_UNIQUE_MYSQL):
        return UniqueViolation(
            f"The database rejected the row because it duplicates a unique value: {reason}."
        )
    if is_invalid_data or isinstance(error, exc.DataError | exc.IntegrityError):
        return DataError(f"The database rejected the row: {reason}.")
    if error.connection_invalidated or (is_unavailable and not isinstance(error, exc.ProgrammingError)):
        return Retry(f"The database is not available: {reason}.")
    return WriteRefused(f"The database rejected a statement: {reason}.")


def _describe_postgres(cause: Any) -> tuple[str, bool, bool]:
    state = cause.sqlstate
    details = cause.diag
    is_refused_by_trigger = details.source_function == "exec_stmt_raise" and not is_retriable(state)
    is_invalid_data = is_refused_by_trigger or (state or "").startswith(_INVALID_DATA_STATES)

    parts = [type(cause).__name__]
    parts += [f"SQLSTATE {state}"] if state else []
    parts += [f"column {details.column_name}"] if details.column_name else []
    parts += [f"constraint {details.constraint_name}"] if details.constraint_name else []
    # Messages in these SQLSTATE classes are safe to show, as they describe the statement and not its values.
    # The exception is an error from a trigger, which can have any class and any text. We recognize such
    # errors because they come with a context.
    if (state or "").startswith(("42", "3F")) and not details.context:
        parts.append(details.message_primary)
    return ", ".join(parts), is_invalid_data, is_retriable(state)


def _describe_sqlite(cause: Any) -> tuple[str, bool, bool]:
    name = getattr(cause, "sqlite_errorname", type(cause).__name__)
    code = name.removeprefix("SQLITE_")
    reason = f"{name}, {cause}" if _ABOUT_NAMES.fullmatch(str(cause)) else name
    return reason, code.startswith(_INVALID_DATA_SQLITE), code.startswith(_TRANSIENT_SQLITE)


def _describe_mysql(cause: Any) -> tuple[str, bool, bool]:
    number = cause.args[0] if cause.args and isinstance(cause.args[0], int) else 0
    match = _NAME_IN_MYSQL.fullmatch(str(cause.args[-1])) if number else None
    column = f", column {''.join(match.groups(''))}" if match else ""
    return f"error {number} of MySQL{column}", number in _INVALID_DATA_MYSQL, number in _TRANSIENT_MYSQL
