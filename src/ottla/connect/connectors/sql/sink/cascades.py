"""Makes a delete treat `ON DELETE CASCADE`, `SET NULL` and `SET DEFAULT` like `RESTRICT`.

There is no ordering between topics, so a row's children can be newer than the event that deletes the row. The
children must be left alone until their own records change them.
"""

from collections.abc import Collection
from itertools import groupby
from typing import Any, Final, NamedTuple

import sqlalchemy as sa

from ottla.connect.connectors.sql.errors import ForeignKeyViolation
from ottla.connect.connectors.sql.tables import TableName

_CASCADES: Final = {
    "postgresql": """
        SELECT nspname, relname, conrelid = confrelid, conname, child.attname, parent.attname
        FROM pg_constraint k CROSS JOIN unnest(conkey, confkey) AS pair (in_child, in_parent)
            JOIN pg_class c ON c.oid = conrelid JOIN pg_namespace n ON n.oid = relnamespace
            JOIN pg_attribute child ON (child.attrelid, child.attnum) = (conrelid, in_child)
            JOIN pg_attribute parent ON (parent.attrelid, parent.attnum) = (confrelid, in_parent)
        WHERE confrelid = to_regclass(:quoted) AND confdeltype IN ('c', 'n', 'd')
            AND NOT (relispartition AND conparentid <> 0)
            AND current_setting('session_replication_role') <> 'replica'
        ORDER BY k.oid
    """,
    "mysql": """
        SELECT k.table_schema, k.table_name,
            (k.table_schema, k.table_name) = (referenced_table_schema, :name),
            k.constraint_name, column_name, referenced_column_name
        FROM information_schema.key_column_usage k JOIN information_schema.referential_constraints r
            USING (constraint_schema, table_name, constraint_name)
        WHERE referenced_table_schema = coalesce(:schema, database()) AND k.referenced_table_name = :name
            AND delete_rule NOT IN ('RESTRICT', 'NO ACTION')
        ORDER BY 1, 2, 4
    """,
}
"""Each query returns one row per foreign key column.

SQLite doesn't need a query, because its foreign keys aren't enforced.
"""


class Cascade(NamedTuple):
    """A foreign key through which a delete in `parent` changes `child`. Columns are quoted SQL lists."""

    parent: TableName
    parent_columns: str
    child: TableName
    child_columns: str
    is_recursive: bool

    def check(self, connection: sa.Connection, condition: str, parameters: tuple[Any, ...]) -> None:
        """Raise ForeignKeyViolation if deleting the parent rows that match `condition` would cascade."""
        parents = f"FROM {self.parent.in_statement(connection)} WHERE {condition}"
        # The lock keeps other tasks from adding a child between this check and the delete.
        connection.exec_driver_sql(f"SELECT count(*) FROM (SELECT 1 {parents} FOR UPDATE) AS p", [parameters])

        query = (
            f"SELECT 1 FROM {self.child.in_statement(connection)} "
            f"WHERE ({self.child_columns}) IN (SELECT {self.parent_columns} {parents})"
        )
        if self.is_recursive:
            query += f" AND NOT ({condition})"
            parameters *= 2

        # Without a lock, MariaDB would read an older snapshot.
        lock = "LOCK IN SHARE MODE" if connection.dialect.name == "mysql" else ""
        if connection.exec_driver_sql(f"{query} LIMIT 1 {lock}", [parameters]).first():
            raise ForeignKeyViolation(
                f"The delete would cascade through a foreign key to rows in {self.child}, which may be "
                "newer. If that table doesn't receive deletes from Kafka, add it to delete.cascade.tables."
            )


def find_cascades(
    connection: sa.Connection, table: TableName, allowed: Collection[str]
) -> tuple[Cascade, ...]:
    """Return the cascades that a delete from `table` could trigger, except those into `allowed` tables."""
    query = _CASCADES.get(connection.dialect.name)
    rows = connection.execute(sa.text(query), {"quoted": table.quoted(), **table._asdict()}) if query else ()
    quote = connection.dialect.identifier_preparer.quote_identifier

    cascades = []
    for (schema, name, is_recursive, _), group in groupby(rows, lambda row: row[:4]):
        child_columns, parent_columns = zip(*(row[4:] for row in group), strict=True)
        if name not in allowed and f"{schema}.{name}" not in allowed:
            cascade = Cascade(
                parent=table,
                parent_columns=", ".join(map(quote, parent_columns)),
                child=TableName(schema, name),
                child_columns=", ".join(map(quote, child_columns)),
                is_recursive=bool(is_recursive),
            )
            cascades.append(cascade)
    return tuple(cascades)
