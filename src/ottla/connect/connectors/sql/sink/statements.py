"""Builds and runs the sink's SQL statements.

Parameters are untyped, because a cast could truncate a value. `COPY` or a multi-row `INSERT` would need less
CPU time, but they change how triggers, rules and casts behave.
"""

from collections.abc import Sequence
from itertools import chain, groupby
from typing import Any, NamedTuple

import sqlalchemy as sa

from ottla.connect.api.records import SinkRecord
from ottla.connect.connectors.sql.changes import Action
from ottla.connect.connectors.sql.sink.cascades import Cascade
from ottla.connect.connectors.sql.tables import TableName

Row = tuple[Any, ...]


class Statement(NamedTuple):
    """An action to perform on a set of columns. The first `key_size` columns form the key."""

    table: TableName
    action: Action
    columns: tuple[str, ...]
    key_size: int
    identities: frozenset[str]
    """The columns that are `GENERATED ALWAYS AS IDENTITY`. An insert can set them, but an update can't."""
    cascades: tuple[Cascade, ...]
    """The foreign keys that a delete or truncate must not trigger."""


class Write(NamedTuple):
    """A record, converted to a statement and one parameter for each column."""

    record: SinkRecord
    statement: Statement
    row: Row


def execute(connection: sa.Connection, writes: Sequence[Write], batch_size: int) -> None:
    """Execute writes in order, sending consecutive writes with the same statement together."""
    for statement, group in groupby(writes, lambda write: write.statement):
        rows = [write.row for write in group]
        run = getattr(_Executor(connection, statement), statement.action)
        for start in range(0, len(rows), batch_size):
            run(rows[start : start + batch_size])


class _Executor:
    """Runs one statement, using the method that is named after its `Action`."""

    def __init__(self, connection: sa.Connection, statement: Statement) -> None:
        table, _, columns, key_size, identities, self._cascades = statement
        self._connection = connection
        self._run = connection.exec_driver_sql
        self._dialect = connection.dialect.name
        self._mark = "?" if self._dialect == "sqlite" else "%s"
        self._table = table.in_statement(connection)
        self._names = list(map(connection.dialect.identifier_preparer.quote_identifier, columns))
        self._key = self._names[:key_size]
        self._updated = {
            index: self._names[index]
            for index in range(key_size, len(columns))
            if columns[index] not in identities
        }
        self._overriding = " OVERRIDING SYSTEM VALUE" if identities else ""
        self._row = f"({', '.join([self._mark] * len(columns))})"
        self._has_key = " AND ".join(f"{name} = {self._mark}" for name in self._key)

    def insert(self, rows: list[Row], on_conflict: str = "") -> None:
        target = f"{self._table} ({', '.join(self._names)}){self._overriding}"
        self._run(f"INSERT INTO {target} VALUES {self._row}{on_conflict}", rows)

    def upsert(self, rows: list[Row]) -> None:
        if self._dialect == "mysql":
            # MySQL treats a match in any unique index as a duplicate, so the matching row might have a
            # different key. In that case, we must fail instead of updating the row. An expression can't raise
            # an error directly, but a subquery that returns two rows fails when it is evaluated.
            is_same = " AND ".join(f"{name} = VALUES({name})" for name in self._key)
            check = f"{self._key[0]} = IF({is_same}, {self._key[0]}, (SELECT NULL UNION ALL SELECT NULL))"
            changes = "".join(f", {name} = VALUES({name})" for name in self._updated.values())
            self.insert(rows, f" ON DUPLICATE KEY UPDATE {check}{changes}")
        else:
            changes = ", ".join(f"{name} = excluded.{name}" for name in self._updated.values())
            action = f"UPDATE SET {changes}" if changes else "NOTHING"
            self.insert(rows, f" ON CONFLICT ({', '.join(self._key)}) DO {action}")

    def update(self, rows: list[Row]) -> None:
        if changes := ", ".join(f"{name} = {self._mark}" for name in self._updated.values()):
            parameters = [(*(row[index] for index in self._updated), *row[: len(self._key)]) for row in rows]
            self._run(f"UPDATE {self._table} SET {changes} WHERE {self._has_key}", parameters)

    def patch(self, rows: list[Row]) -> None:
        for row in rows:
            existing = self._run(
                f"SELECT 1 FROM {self._table} WHERE {self._has_key}", [row[: len(self._key)]]
            )
            (self.update if existing.first() else self.insert)([row])

    def delete(self, rows: list[Row]) -> None:
        keys = [key for key, _ in groupby(rows)]  # a tombstone repeats the key of its delete event
        if self._cascades or self._dialect == "mysql":  # PyMySQL would make a round trip per key
            self._delete_where(" OR ".join([self._has_key] * len(keys)), tuple(chain(*keys)))
        else:
            self._run(f"DELETE FROM {self._table} WHERE {self._has_key}", keys)

    def truncate(self, _: list[Row]) -> None:
        # Use DELETE, because TRUNCATE rejects tables that foreign keys refer to. In MariaDB, TRUNCATE also
        # ends the transaction.
        self._delete_where("1 = 1", ())

    def _delete_where(self, condition: str, parameters: Row) -> None:
        for cascade in self._cascades:
            cascade.check(self._connection, condition, parameters)
        self._run(f"DELETE FROM {self._table} WHERE {condition}", [parameters])
