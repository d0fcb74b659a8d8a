"""Looks up, creates and extends the tables that the sink writes to."""

import json
import warnings
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

import sqlalchemy as sa
from sqlalchemy import exc
from sqlalchemy.dialects import mysql, postgresql

from ottla.connect.api.errors import ConnectError, DataError, Retry, WriteRefused
from ottla.connect.connectors.sql.changes import RowChange
from ottla.connect.connectors.sql.column_kinds import kind_of
from ottla.connect.connectors.sql.database import mysql_session
from ottla.connect.connectors.sql.database.database import Database
from ottla.connect.connectors.sql.libpq import MONEY_DECIMALS
from ottla.connect.connectors.sql.new_columns import IN_UTC, column_type
from ottla.connect.values.invalid_value import InvalidValue

_NAME_BYTES_MAX: Final = 63
"""The maximum length of an identifier. PostgreSQL silently truncates longer names."""
_COLUMNS_MAX: Final = 1000
_SYSTEM_COLUMNS: Final = ("tableoid", "xmin", "cmin", "xmax", "cmax", "ctid")
_MARKER_OF_SQLALCHEMY: Final = "__[POSTCOMPILE_"
_TYPE_IDS: Final = {
    "postgresql": """
        SELECT attname, atttypid, atttypmod FROM pg_attribute
        WHERE attrelid = to_regclass(:quoted) AND attnum > 0
    """,
    "mysql": """
        SELECT column_name, column_type FROM information_schema.columns
        WHERE table_schema = coalesce(:schema, database()) AND table_name = :name
    """,
    "sqlite": "SELECT name, type FROM pragma_table_info(:name)",
}
_UNIQUE_INDEXES_MYSQL: Final = """
    SELECT json_arrayagg(column_name) FROM information_schema.statistics
    WHERE table_schema = coalesce(:schema, database()) AND table_name = :name AND NOT non_unique
    GROUP BY index_name
"""
Columns = dict[str, Any]
"""SQLAlchemy's descriptions of a table's columns, by name."""


class TableName(NamedTuple):
    """A table name with an optional schema. If the schema is None, the connection's default applies."""

    schema: str | None
    name: str

    def __str__(self) -> str:
        return f"{self.schema}.{self.name}" if self.schema else self.name

    def quoted(self) -> str:
        """Return the name, quoted in the form that PostgreSQL's functions expect."""
        return ".".join('"' + part.replace('"', '""') + '"' for part in self if part)

    def in_statement(self, connection: sa.Connection) -> str:
        """Return the name, quoted for a statement that is passed directly to the driver."""
        return ".".join(map(connection.dialect.identifier_preparer.quote_identifier, filter(None, self)))


def reflect(connection: sa.Connection, table: TableName) -> list[Any] | None:
    """Return SQLAlchemy's descriptions of the columns, or None if the table does not exist."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", exc.SAWarning)  # warnings about unknown types
        try:
            columns = sa.inspect(connection).get_columns(table.name, table.schema)
        except exc.NoSuchTableError:
            return None

    in_utc = _columns_in_utc(connection, table, columns)
    return [
        {**column, "type": _exact_type(connection, column["type"], is_in_utc=column["name"] in in_utc)}
        for column in columns
    ]


def _columns_in_utc(connection: sa.Connection, table: TableName, columns: list[Any]) -> set[str]:
    """Return the columns that the sink has created for instants, in a database without such a type."""
    if connection.dialect.name == "sqlite":
        query = sa.text("SELECT name FROM pragma_table_info(:table) WHERE type = :type")
        return set(connection.scalars(query, {"table": table.name, "type": IN_UTC}))
    datetimes = (column for column in columns if isinstance(column["type"], mysql.DATETIME))
    return {column["name"] for column in datetimes if column.get("comment") == IN_UTC}


def _exact_type(connection: sa.Connection, kind: Any, *, is_in_utc: bool) -> Any:
    """Add what SQLAlchemy omits: the zone of MariaDB's TIMESTAMP, a domain's base type, and money's scale."""
    if is_in_utc:
        return mysql.DATETIME(timezone=True, fsp=getattr(kind, "fsp", 6))
    if isinstance(kind, mysql.TIMESTAMP):
        return mysql.TIMESTAMP(timezone=True, fsp=kind.fsp)

    if isinstance(kind, postgresql.DOMAIN):
        with connection.execute(sa.select(sa.cast(sa.null(), kind)).where(sa.false())) as result:
            kind = result_types(connection, result.cursor)[0]
    element: Any = getattr(kind, "item_type", kind)
    if kind_of(element, connection.dialect.name) == "money":
        element.scale = connection.scalar(sa.text(MONEY_DECIMALS))
    return kind


def result_types(connection: sa.Connection, cursor: Any) -> list[Any]:
    """Return SQLAlchemy's type for each column of a query. SQLite reports no types, so they are None."""
    if connection.dialect.name == "mysql":
        return mysql_session.result_types(cursor)
    is_postgres = connection.dialect.name == "postgresql"
    return [_postgres_type(connection, column) if is_postgres else None for column in cursor.description]


def _postgres_type(connection: sa.Connection, described: Any) -> Any:
    name = connection.scalar(sa.text("SELECT format_type(:oid, NULL)"), {"oid": described.type_code})
    kind = getattr(connection.dialect, "ischema_names", {}).get(name.removesuffix("[]"), sa.types.NullType)
    element: Any
    if kind is sa.NUMERIC:
        element = kind(described.precision, described.scale)
    elif "time zone" in name:
        element = kind(timezone="with time zone" in name, precision=described.precision)
    else:
        element = kind()
    return sa.ARRAY(element) if name.endswith("[]") else element


def find_column(field: str, columns: Mapping[str, Any]) -> str | None:
    """Return the column that matches a field's name, falling back to a case-insensitive match."""
    if field in columns:
        return field
    return next((column for column in columns if column.lower() == str(field).lower()), None)


def _type_ids(connection: sa.Connection, table: TableName) -> set[Any]:
    names = {"quoted": table.quoted(), **table._asdict()}
    return set(connection.execute(sa.text(_TYPE_IDS[connection.dialect.name]), names))


class Tables:
    """Caches each table's columns. Every CREATE or ALTER runs in its own transaction."""

    def __init__(self, database: Database, *, creates: bool, evolves: bool, folds_names: bool) -> None:
        self._database = database
        self._creates = creates
        self._evolves = evolves
        self._folds_names = folds_names
        self._known: dict[TableName, Columns] = {}
        self._type_ids: dict[TableName, set[Any]] = {}
        self._unique_indexes: dict[TableName, list[set[str]]] = {}

    def forget(self) -> None:
        self._known.clear()

    def check_unchanged(self, connection: sa.Connection, table: TableName) -> None:
        """Check that none of a table's columns has changed. Call this before committing.

        Otherwise the database would silently cast values that were prepared for the old type.
        """
        if not self._type_ids[table] <= _type_ids(connection, table):
            self.forget()
            raise Retry(f"The columns of the table {table} have changed.")

    def check_upsert_key(self, table: TableName, key: tuple[str, ...]) -> None:
        """Reject an upsert key that has no unique index.

        MariaDB would silently add a new row for each upsert. The other databases report the error themselves.
        """
        if self._database.dialect == "mysql" and not any(
            map(set(key).issuperset, self._unique_indexes[table])
        ):
            raise WriteRefused(
                f"An upsert needs a primary key or a unique index on ({', '.join(key)}) in the table "
                f"{table}. Add one, or change pk.fields."
            )

    def columns_for(self, table: TableName, change: RowChange) -> Columns | None:
        """Prepare a table for a change, and return its columns.

        Returns None if the change is a delete and the table does not exist.
        """
        columns = self._known.get(table)
        if columns is not None and not self._missing(change, columns):
            return columns

        columns = self._read(table)
        if self._database.dialect == "postgresql" and len(table.name.encode()) > _NAME_BYTES_MAX:
            raise WriteRefused(
                f"The table name {table} exceeds {_NAME_BYTES_MAX} bytes. Change table.name.format."
            )
        if columns is None and not self._creates:
            raise WriteRefused(f"The table {table} does not exist. Create it, or set auto.create=true.")
        if columns is None and change.action in ("delete", "truncate"):
            return None

        if columns is None or self._missing(change, columns):
            self._define(table, change, columns)
        return self._known[table]

    def _read(self, table: TableName) -> Columns | None:
        with self._database.transaction() as connection:
            self._type_ids[table] = _type_ids(connection, table)
            columns = reflect(connection, table)
            if self._database.dialect == "mysql":
                indexes = connection.scalars(sa.text(_UNIQUE_INDEXES_MYSQL), table._asdict())
                self._unique_indexes[table] = [set(json.loads(names)) for names in indexes]

        if columns is None:
            return None
        self._known[table] = {column["name"]: column for column in columns}
        return self._known[table]

    def _missing(self, change: RowChange, columns: Columns) -> list[str]:
        """Return the fields that lack a column.

        Null fields without a schema are skipped, because their type is unknown.
        """
        return [
            name
            for name, value in change.values.items()
            if (value is not None or name in change.types) and find_column(name, columns) is None
        ]

    def _define(self, table: TableName, change: RowChange, columns: Columns | None) -> None:
        missing = self._missing(change, columns or {})
        if columns is not None and not self._evolves:
            raise InvalidValue(
                f"The table {table} has no column for the field. Add one, set auto.evolve=true, or leave "
                "the field out with fields.whitelist."
            ).within(missing[0])
        if not 0 < len(missing) <= _COLUMNS_MAX - len(columns or ()):
            raise DataError(f"The table {table} must have 1 to {_COLUMNS_MAX} columns.")
        if len({str(name).lower() for name in missing}) < len(missing):
            raise DataError("Two field names differ only in case. Rename one of them.")

        names = {field: self._column_name(field) for field in missing}
        try:
            self._execute(table, change, names, is_new=columns is None)
        except ConnectError:
            if self._read(table) is None or self._known[table].keys() == (columns or {}).keys():
                raise
            self.columns_for(table, change)  # another task changed the table at the same time
        else:
            self._read(table)

    def _column_name(self, name: str) -> str:
        if not (isinstance(name, str) and name.isprintable() and 0 < len(name.encode()) <= _NAME_BYTES_MAX):
            raise DataError(f"A column name must consist of 1 to {_NAME_BYTES_MAX} printable bytes.")
        if self._database.dialect == "mysql" and ("%" in name or name.endswith(" ") or max(name) > "\uffff"):
            raise DataError(
                "MySQL or its driver can't use a field's name as a column name. Rename the field."
            )

        name = name.lower() if self._folds_names else name
        is_system = self._database.dialect == "postgresql" and name in _SYSTEM_COLUMNS
        if is_system or _MARKER_OF_SQLALCHEMY in name:
            raise DataError("A field name is reserved by the database or its driver. Rename the field.")
        return name

    def _execute(self, table: TableName, change: RowChange, names: dict[str, str], *, is_new: bool) -> None:
        """Create a table or add columns. `names` maps fields to the names of their new columns."""
        with self._database.transaction() as connection:
            quote = connection.dialect.identifier_preparer.quote_identifier
            key = change.key if is_new else ()
            parts = []
            for field, name in names.items():
                sql_type = column_type(
                    change.types.get(field), change.values[field], connection.dialect, is_key=field in key
                )
                parts.append(f"{quote(name)} {sql_type}{' NOT NULL' if field in key else ''}")
            if key:
                parts.append(f"PRIMARY KEY ({', '.join(quote(names[field]) for field in key)})")

            target = table.in_statement(connection)
            if is_new:
                connection.exec_driver_sql(f"CREATE TABLE {target} ({', '.join(parts)})")
            else:
                for part in parts:
                    connection.exec_driver_sql(f"ALTER TABLE {target} ADD COLUMN {part}")
