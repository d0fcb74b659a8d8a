"""Asks a database how it assigns a table's ids.

Polling by id only finds every row if no row is inserted with an id below an earlier one. An application that
reserves blocks of ids breaks this rule: with two instances, rows arrive as 1, 51, 2, 52.
"""

import re
from typing import Final

import sqlalchemy as sa

from ottla.connect.connectors.sql.tables import TableName

_POSTGRES_ASCENDS: Final = r"""
    WITH id AS (
        SELECT attrelid, attnum FROM pg_attribute WHERE attname = :id AND attrelid IN (
            SELECT to_regclass(:quoted) UNION SELECT relid FROM pg_partition_ancestors(to_regclass(:quoted))
        )
    )
    SELECT 1 FROM pg_sequence WHERE seqincrement = 1 AND seqcache = 1 AND NOT seqcycle AND seqrelid IN (
        SELECT objid FROM id JOIN pg_depend ON (refobjid, refobjsubid) = (attrelid, attnum)
        WHERE classid = 'pg_class'::regclass AND deptype = 'i'
        UNION SELECT refobjid FROM id JOIN pg_attrdef d ON (adrelid, adnum) = (attrelid, attnum)
            JOIN pg_depend ON (classid, objid) = ('pg_attrdef'::regclass, d.oid)
        WHERE pg_get_expr(adbin, 0) ~ '^nextval\([^()]*\)$'
    )
"""
"""Finds the sequence of an identity or of a default. Before PostgreSQL 17, a partition doesn't inherit its
parent's identity. Each session caches its own block of ids, so the cache must be 1."""
_MYSQL_COLUMN: Final = """
    SELECT extra, column_default FROM information_schema.columns
    WHERE table_schema = coalesce(:schema, database()) AND table_name = :name AND column_name = :id
"""
_MARIADB_DEFAULT: Final = re.compile(r"nextval\(`([^`]+)`\.`([^`]+)`\)")
_MARIADB_IS_VISIBLE: Final = """
    SELECT 1 FROM information_schema.tables WHERE table_schema = :schema AND table_name = :name
"""
_SQLITE_DEFINITION: Final = """
    SELECT sql FROM sqlite_master, pragma_table_info(:name) AS id
    WHERE sqlite_master.name = :name COLLATE NOCASE AND id.name = :id AND id.pk
"""
_LAST_ISSUED: Final = {
    "postgresql": """
        SELECT pg_sequence_last_value(name::regclass) FROM pg_get_serial_sequence(:quoted, :id) AS name
        WHERE has_sequence_privilege(name, 'SELECT, USAGE') AND NOT pg_is_in_recovery()
    """,
    # MySQL itself may report a value that is a day old.
    "mysql": """
        SELECT auto_increment - 1 FROM information_schema.tables JOIN information_schema.columns
            USING (table_schema, table_name)
        WHERE table_schema = coalesce(:schema, database()) AND table_name = :name AND column_name = :id
            AND extra LIKE '%auto_increment%' AND version() LIKE '%MariaDB%'
    """,
    "sqlite": "SELECT seq FROM sqlite_sequence WHERE name = :name COLLATE NOCASE",
}


def assigns_ascending_ids(connection: sa.Connection, table: TableName, column: str) -> bool:
    """Return whether the catalog shows that the database gives each new row a higher id."""
    if is_view(connection, table):
        return False

    names = _parameters(table, column)
    if connection.dialect.name == "postgresql":
        return bool(connection.scalar(sa.text(_POSTGRES_ASCENDS), names))
    if connection.dialect.name == "sqlite":
        # Without this keyword, deleting the last row lets the next row reuse its id.
        definition = connection.scalar(sa.text(_SQLITE_DEFINITION), names) or ""
        return bool(re.search(r"(?i)\bautoincrement\b", definition))

    extra, default = connection.execute(sa.text(_MYSQL_COLUMN), names).one()
    if sequence := _MARIADB_DEFAULT.fullmatch(default or ""):
        return _counts_by_one(connection, TableName(*sequence.groups()))
    return "auto_increment" in extra


def _counts_by_one(connection: sa.Connection, sequence: TableName) -> bool:
    """Check a MariaDB sequence, if the user may see it. Its cache is harmless, because sessions share it."""
    if not connection.scalar(sa.text(_MARIADB_IS_VISIBLE), sequence._asdict()):
        return False
    query = sa.select(sa.text("increment = 1 AND NOT cycle_option"))
    return bool(connection.scalar(query.select_from(sa.table(sequence.name, schema=sequence.schema))))


def last_issued_id(connection: sa.Connection, table: TableName, column: str) -> int | None:
    """Return the last id that the database has assigned, or None if it doesn't report one."""
    if connection.dialect.name == "sqlite" and not assigns_ascending_ids(connection, table, column):
        return None
    last = connection.scalar(sa.text(_LAST_ISSUED[connection.dialect.name]), _parameters(table, column))
    return None if last is None else int(last)


def is_view(connection: sa.Connection, table: TableName) -> bool:
    inspector = sa.inspect(connection)
    names = inspector.get_view_names(table.schema)
    if connection.dialect.name == "postgresql":
        names += inspector.get_materialized_view_names(table.schema)
    return table.name in names


def _parameters(table: TableName, column: str) -> dict[str, str | None]:
    return {"quoted": table.quoted(), "id": column, **table._asdict()}
