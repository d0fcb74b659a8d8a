"""Reads the large (TOAST) values that PostgreSQL's log omits because an update left them unchanged.

The table may be newer than the update, so we only use a row that the update's own transaction has written.
If a batch changes a row several times, we look up its last version. An earlier update shares those values
as long as every later one has omitted them too.

For example, a batch has three updates to a report. The first omits the text, the second replaces it, and the
third omits it again. The third gets the table's text. The first keeps the placeholder, as its text is gone.

An update that changes the key is an exception, because a consumer has no earlier value to keep for the new
key. It gets the row's current values, and if the row has changed again, a later event corrects them.
"""

import logging
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import dropwhile, islice
from typing import Final

from ottla.connect.api.errors import Retry
from ottla.connect.connectors.postgres.database.batch_session import BatchSession
from ottla.connect.connectors.postgres.database.replication import Messages
from ottla.connect.connectors.postgres.database.session import Session, TableUnavailable, identifier, literal
from ottla.connect.connectors.postgres.database.visibility import wait_until_visible
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress
from ottla.connect.connectors.postgres.values.events import completed
from ottla.connect.connectors.postgres.values.pgoutput import (
    UNCHANGED,
    Begin,
    Relation,
    Row,
    TableChange,
    escape_invalid_utf8,
)
from ottla.connect.connectors.postgres.values.tables import Table
from ottla.connect.values.debezium import PLACEHOLDER

_log: Final = logging.getLogger("ottla.connect")
_ROW_BYTES_MAX: Final = 256 * 1024
"""The limit on a row's reread values. Larger ones could make each update too large for Kafka."""
_QUERY_ROWS_MAX: Final = 64
_BATCH_BYTES_MAX: Final = _QUERY_ROWS_MAX * _ROW_BYTES_MAX
_HAS_PLACEHOLDER: Final = "an update has a placeholder instead of a large value"
"""The start of a gap's reason. Offsets store it, so it must not change."""
_Key = tuple[str, ...]


@dataclass(slots=True, eq=False)
class _Lookup:
    """The omitted values of one row."""

    oid: int
    key: _Key
    columns: frozenset[int]
    xid: int
    """The transaction that must have written the row."""
    values: dict[int, str] | None = None
    """The values by column position. None until they are queried, and empty if they are unavailable."""


class LargeValues:
    """Fills in the omitted values for one batch of messages at a time, with few queries."""

    def __init__(self, queries: BatchSession) -> None:
        self._queries = queries
        self.start_batch([])

    def start_batch(self, messages: Messages) -> None:
        self._messages = messages
        self._lookups: dict[int, _Lookup | None] = {}
        """The lookup for each upcoming change, by the change's `id`. None if no row can have its values."""
        self._filled_size = 0

    @property
    def is_batch_full(self) -> bool:
        """Whether the batch must end, because small messages have turned into large records."""
        return self._filled_size >= _BATCH_BYTES_MAX

    async def fill(self, table: Table, message: TableChange, xid: int) -> TableChange:
        """Return one of the batch's changes with its omitted values, if the table still has them."""
        change = completed(message)
        if table.changes_key(change):
            return await self._with_current_values(table, change, xid)

        if id(message) not in self._lookups:
            self._lookups |= _plan_lookups(table, list(self._changes_from(message, xid, table.relation)))
        lookup = self._lookups.pop(id(message))
        if lookup is not None and lookup.values is None:
            await self._query_with_others(table, lookup)
        return self._filled(change, lookup.values if lookup else None)

    async def _with_current_values(self, table: Table, change: TableChange, xid: int) -> TableChange:
        session = await self._queries.get()
        await wait_until_visible(session, xid)

        lookup = _Lookup(change.oid, _key(table, change.new or []), omitted_columns(table, change), xid)
        await _query(session, table, [lookup], is_exact=False)
        return self._filled(change, lookup.values)

    def _changes_from(
        self, first: TableChange, xid: int, relation: Relation
    ) -> Iterator[tuple[int, TableChange]]:
        """Yield the rest of the batch's changes to a table, with their xids, until its columns change."""
        for _, message in dropwhile(lambda pair: pair[1] is not first, self._messages):
            if isinstance(message, TableChange):
                if message.oid == relation.oid:
                    yield xid, message
            elif isinstance(message, Begin):
                xid = message.xid
            elif isinstance(message, Relation) and message.oid == relation.oid and message != relation:
                return

    async def _query_with_others(self, table: Table, first: _Lookup) -> None:
        """Query a lookup, together with the next ones that need the same columns."""
        similar = (
            lookup
            for lookup in self._lookups.values()
            if lookup and lookup.values is None and (lookup.oid, lookup.columns) == (first.oid, first.columns)
        )
        lookups = list(dict.fromkeys([first, *islice(similar, _QUERY_ROWS_MAX - 1)]))
        session = await self._queries.get()
        await _query(session, table, lookups, is_exact=True)

        # A commit reaches the log before other sessions can see it, especially with a synchronous standby.
        if missing := [lookup for lookup in lookups if not lookup.values]:
            await wait_until_visible(session, *(lookup.xid for lookup in missing))
            await _query(session, table, missing, is_exact=True)

    def _filled(self, change: TableChange, values: dict[int, str] | None) -> TableChange:
        if not values:
            return change
        self._filled_size += sum(map(len, values.values()))
        row = [
            values.get(at, text) if text is UNCHANGED else text for at, text in enumerate(change.new or ())
        ]
        return TableChange(change.op, change.oid, change.old, row)


def omitted_columns(table: Table, change: TableChange) -> frozenset[int]:
    """Return the positions of the captured columns whose values a change omits."""
    new = change.new
    if new is None or UNCHANGED not in new:
        return frozenset()
    return frozenset([field.at for field in table.fields if new[field.at] is UNCHANGED])


def with_placeholder_warning(progress: CaptureProgress, table: Table) -> CaptureProgress:
    """Add a gap for a table whose update has kept a placeholder."""
    _, schema, name, _, _ = table.relation
    reason = (
        f"{_HAS_PLACEHOLDER}. To prevent that, run `ALTER TABLE {identifier(schema, name)} REPLICA IDENTITY "
        "FULL`. If its readers keep the old value, as the SQL sink does, set "
        f"unavailable.value.placeholder={PLACEHOLDER} instead"
    )
    return progress.with_gap(f"{schema}.{name}", reason)


def without_placeholder_warnings(progress: CaptureProgress) -> CaptureProgress:
    gaps = tuple(gap for gap in progress.gaps if not gap.reason.startswith(_HAS_PLACEHOLDER))
    return progress._replace(gaps=gaps)


def _key(table: Table, row: Row) -> _Key:
    return tuple([row[at] for at in table.identity])


def _plan_lookups(table: Table, changes: list[tuple[int, TableChange]]) -> dict[int, _Lookup | None]:
    """Return the lookup that provides each change's omitted values, by the change's `id`."""
    lookups: dict[int, _Lookup | None] = dict.fromkeys(id(change) for _, change in changes)
    # For each row: the lookup of its last version, and the columns that no later change has written.
    later: dict[_Key, tuple[_Lookup | None, frozenset[int]]] = {}

    for xid, message in reversed(changes):
        change = completed(message)
        if change.op == "t":
            break
        if change.new is None or table.changes_key(change):
            later |= {_key(table, row): (None, frozenset()) for row in (change.old, change.new) if row}
            continue

        key = _key(table, change.new)
        omitted = omitted_columns(table, change)
        lookup, unchanged = later.get(key) or (_Lookup(change.oid, key, omitted, xid), omitted)
        if omitted and omitted <= unchanged:
            lookups[id(message)] = lookup
        later[key] = lookup, unchanged & omitted
    return lookups


async def _query(session: Session, table: Table, lookups: list[_Lookup], *, is_exact: bool) -> None:
    """Set the values of lookups that share their columns.

    Args:
        is_exact: Whether a row only counts if the lookup's transaction wrote it, and its values are small.
    """
    by_key = {}
    for lookup in lookups:
        lookup.values = {}
        if lookup.key and all(isinstance(text, str) for text in lookup.key):
            by_key[lookup.key] = lookup
    if not by_key:
        return

    columns = sorted(lookups[0].columns)
    try:
        rows = await session.probe(_statement(table, columns, list(by_key.values()), is_exact=is_exact))
    except TableUnavailable as error:
        _, schema, name, _, _ = table.relation
        if error.is_busy:
            # Waiting could deadlock: a migration may be queued behind the snapshot that follows this stream.
            raise Retry(f"Another transaction has locked the table {schema}.{name}.") from None
        # The table has been altered or dropped, or a permission is missing.
        _log.warning("The large values of updated rows in %s.%s can't be read: %s", schema, name, error)
        return

    for row in rows:
        if found := by_key.get(row[len(columns) :]):
            found.values = dict(zip(columns, row, strict=False))


def _statement(table: Table, columns: list[int], lookups: list[_Lookup], *, is_exact: bool) -> str:
    """Build a query for the columns and then the key, in the text format that the log uses."""
    oid, schema, name, _, described = table.relation
    omitted = [identifier(described[at].name) for at in columns]
    key = [identifier(described[at].name) for at in table.identity]
    texts = ", ".join(f"concat({column}) AS c{number}" for number, column in enumerate(omitted + key))

    wanted = [[literal(escape_invalid_utf8(text)) for text in lookup.key] for lookup in lookups]
    conditions = [
        f"pg_typeof({column})::oid = {described[at].type_oid} AND num_nulls({column}) = 0"
        for at, column in zip(columns, omitted, strict=True)
    ]
    is_small = "true"
    if is_exact:
        key.append("xmin::text")
        for literals, lookup in zip(wanted, lookups, strict=True):
            literals.append(f"'{lookup.xid}'")
        # A child table can repeat its parent's keys, but a partition can't.
        conditions.append(f"(tableoid = {oid} OR (SELECT relkind = 'p' FROM pg_class WHERE oid = {oid}))")
        # The stored size rules out a huge value without loading it.
        conditions += [f"pg_column_size({column}) <= {2 * _ROW_BYTES_MAX}" for column in omitted]
        sizes = " + ".join(f"octet_length(c{number})" for number in range(len(omitted)))
        is_small = f"{sizes} <= {_ROW_BYTES_MAX}"

    tuples = ", ".join(f"({', '.join(literals)})" for literals in wanted)
    conditions.append(f"({', '.join(key)}) IN ({tuples})")
    # OFFSET keeps the server from converting each value twice.
    rows = f"SELECT {texts} FROM {identifier(schema, name)} WHERE {' AND '.join(conditions)} OFFSET 0"
    return f"SELECT * FROM ({rows}) found WHERE {is_small}"
