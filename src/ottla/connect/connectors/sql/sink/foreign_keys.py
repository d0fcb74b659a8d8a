"""Reorders writes until the target database's foreign keys and unique indexes accept them.

Kafka doesn't preserve order between topics, so a child row can arrive before its parent, or after its parent
has been deleted. Likewise, a snapshot can deliver a row that refers to a later row in the same table.
Finally, a change that is repeated after a crash can contain a unique value that has since moved to another
row.
"""

from collections.abc import Container, Hashable, Iterator, Sequence
from typing import Final

import sqlalchemy as sa
from sqlalchemy import exc

from ottla.connect.api.records import SinkRecord
from ottla.connect.connectors.sql.errors import ForeignKeyViolation, translated
from ottla.connect.connectors.sql.sink.statements import Write, execute

_CHUNK_SIZE: Final = 32
_REMEDY: Final = "If no other record resolves this, drop the constraint until the sink has caught up."
Conflicts = tuple[type[Exception], ...]
"""The kinds of error that writing another row might resolve."""
Reasons = list[tuple[SinkRecord, str]]
"""The records that can't be written, each with the database's reason."""


class Blocked(Exception):
    """Some writes conflicted with other rows in every order that we tried."""

    def __init__(self, reasons: Reasons, moved: list[SinkRecord]) -> None:
        self.reasons = reasons
        self.moved = moved
        """Every record that failed on its first attempt, including those that succeeded later."""


class _Attempts:
    """Executes writes under a savepoint, which moves forward after each success."""

    def __init__(self, connection: sa.Connection, conflicts: Conflicts) -> None:
        self._connection = connection
        self._conflicts = conflicts
        self.has_written = False
        connection.exec_driver_sql("SAVEPOINT ottla")

    def run(self, *writes: Write) -> str | None:
        """Execute the writes. If any of them conflicts, undo them all and return the reason."""
        connection = self._connection
        try:
            execute(connection, writes, _CHUNK_SIZE)
        except (exc.DBAPIError, ForeignKeyViolation) as error:
            meaning = (
                translated(error, connection.dialect.name) if isinstance(error, exc.DBAPIError) else error
            )
            if not isinstance(meaning, self._conflicts):
                raise
            connection.exec_driver_sql("ROLLBACK TO SAVEPOINT ottla")
            return f"{meaning} {_REMEDY}"

        connection.exec_driver_sql("RELEASE SAVEPOINT ottla")
        connection.exec_driver_sql("SAVEPOINT ottla")
        self.has_written = True
        return None


def execute_reordered(
    connection: sa.Connection, writes: Sequence[Write], *, conflicts: Conflicts, may_overtake: bool
) -> Reasons:
    """Execute writes, and return the ones that can't be executed because of a conflict.

    A write that conflicts is retried after all the others. A later write to the same row is merged into the
    waiting write, so a child that is inserted and then deleted doesn't need a parent.

    Raises:
        Blocked: If a write still conflicts, and writes to other rows aren't allowed to overtake it.
    """
    if connection.dialect.name == "postgresql":
        connection.exec_driver_sql("SET CONSTRAINTS ALL IMMEDIATE")

    attempts = _Attempts(connection, conflicts)
    waiting: dict[Hashable, tuple[Write, str]] = {}
    moved = []

    for write in _execute_chunks(attempts, writes, waiting):
        table, action, *_ = write.statement
        row_id = _row_id(write)
        merged = _merged(waiting.pop(row_id)[0], write) if row_id in waiting else write
        if reason := attempts.run(merged):
            waiting[row_id] = merged, reason
            moved.append(merged.record)

        if action == "truncate":
            if reason:  # a deferred truncate would delete newer rows
                raise Blocked([(write.record, reason)], moved)
            waiting = {row: entry for row, entry in waiting.items() if entry[0].statement.table != table}

    rest = list(waiting.values())
    while rest and attempts.has_written:
        attempts.has_written = False
        # Each pass reverses the order, so that a chain of references in either direction needs few passes.
        rest = [(write, reason) for write, _ in reversed(rest) if (reason := attempts.run(write))]

    if rest and not may_overtake:
        raise Blocked([(write.record, reason) for write, reason in rest], moved)
    return list(_with_merged(writes, {id(write.record): reason for write, reason in rest}))


def _with_merged(writes: Sequence[Write], reasons: dict[int, str]) -> Iterator[tuple[SinkRecord, str]]:
    """Yield each record whose `id` is in `reasons`, and all later records for the same rows."""
    by_row: dict[Hashable, str] = {}
    for write in writes:
        if reason := reasons.get(id(write.record)) or by_row.get(_row_id(write)):
            by_row[_row_id(write)] = reason
            yield write.record, reason


def _execute_chunks(
    attempts: _Attempts, writes: Sequence[Write], waiting: Container[Hashable]
) -> Iterator[Write]:
    """Execute writes in chunks.

    If a chunk fails or may affect a waiting row, its writes are yielded for the caller to execute.
    """
    for start in range(0, len(writes), _CHUNK_SIZE):
        chunk = writes[start : start + _CHUNK_SIZE]
        may_affect = any(_row_id(write) in waiting or write.statement.action == "truncate" for write in chunk)
        if may_affect or attempts.run(*chunk):
            yield from chunk


def _row_id(write: Write) -> Hashable:
    key = write.row[: write.statement.key_size]
    return (write.statement.table, repr(key)) if key else id(write)


def _merged(first: Write, second: Write) -> Write:
    """Merge two writes to the same row into one equivalent write, keeping the record from `first`."""
    if second.statement.action == "delete":
        return second._replace(record=first.record)
    if (first.statement.action, second.statement.action) == ("delete", "update"):
        return first

    values = dict(
        zip(first.statement.columns + second.statement.columns, first.row + second.row, strict=True)
    )
    statement = second.statement._replace(
        action="update" if second.statement.action == "update" else "patch", columns=tuple(values)
    )
    return Write(first.record, statement, tuple(values.values()))
