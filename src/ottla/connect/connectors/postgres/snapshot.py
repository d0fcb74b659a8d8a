"""Reads the tables' existing rows in key order, so that an interrupted snapshot can resume.

A snapshot sees the database at one LSN, and streaming continues from there. That view is lost when the
session ends, so a resumed snapshot has to combine the rows it already sent with a newer view.

Invariants:

- Tables are read in oid order, and each record's offset names the table and the last key read. If the key is
  missing or masked, or its sort order has changed, an interrupted table is read again from the start.
- PostgreSQL compares the keys, using each column's type and collation, so that "already read" agrees with
  `ORDER BY`. Comparing their text in Python would put 10 before 9.
- Tables are locked before they are read. If a table was rewritten before we got the lock, we retry with a new
  view.
- When we can't tell whether a row was read, its change is emitted. A duplicate is better than a loss.

For example, a snapshot at LSN 500 stops after key 5, and resumes with a view at LSN 800. A stream first
delivers the changes to keys up to 5 between those LSNs (see `changes.py`). We then read the keys above 5.

Simply continuing after key 5 and streaming from 800 would lose an update to row 3 at LSN 600. Streaming every
change from 500 instead would send newly inserted rows twice.
"""

import asyncio
import logging
from collections.abc import AsyncGenerator, AsyncIterator, Iterable
from contextlib import aclosing
from typing import Final, NamedTuple

from ottla.client.runtime.ports import wall_ms
from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.api.records import SourceRecord
from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.publication import Published, published_tables, row_filter
from ottla.connect.connectors.postgres.database.session import Session, identifier, literal
from ottla.connect.connectors.postgres.inventory import inventory
from ottla.connect.connectors.postgres.inventory.catalog import Catalog
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress, KeyPart
from ottla.connect.connectors.postgres.row_lookup import lookup_query
from ottla.connect.connectors.postgres.values.events import Events, Place
from ottla.connect.connectors.postgres.values.pgoutput import (
    Relation,
    RelationColumn,
    Row,
    TableChange,
    escape_invalid_utf8,
    parse_copy_row,
)
from ottla.connect.connectors.postgres.values.tables import Table

_COLUMNS: Final = """
    SELECT attname, atttypid, atttypmod, format_type(atttypid, atttypmod),
        nullif(attcollation, 0)::regcollation::text, concat_ws(' ', attnum, typcategory, attcollation)
    FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
    WHERE attrelid = %s AND attnum > 0 AND NOT attisdropped
    ORDER BY attnum
"""
_STORAGE: Final = """
    SELECT coalesce(pg_relation_filenode(oid), 0) <> relfilenode,
        coalesce((SELECT sum(pg_table_size(relid)) FROM pg_partition_tree(oid)), pg_table_size(oid)),
        coalesce((
            SELECT sum(greatest(p.reltuples, 0))
            FROM pg_partition_tree(c.oid) JOIN pg_class p ON p.oid = relid WHERE isleaf
        ), reltuples)::int8
    FROM pg_class c WHERE oid = %s
"""
_NOW: Final = "SELECT txid_snapshot_xmax(txid_current_snapshot()), (extract(epoch FROM now()) * 1e6)::int8"
_END_IF_BLOCKING: Final = """
    SELECT pg_terminate_backend(%s::int) FROM pg_locks
    WHERE NOT granted AND locktype = 'relation' AND %s = ANY(pg_blocking_pids(pid)) LIMIT 1
"""
_LOCK_CHECK_S: Final = 1.0
_log: Final = logging.getLogger("ottla.connect")
_UNDIVIDED_BYTES_MAX: Final = 4 * 1024 * 1024
"""The size up to which a table without a key is read in a single batch.

The batch is written in a single Kafka transaction.
"""


class _Part(NamedTuple):
    """The rows of one table that haven't been read yet."""

    table: Table
    query: str
    """Selects the rows in no particular order, with NULL for the columns that events don't use."""
    estimated_rows: int
    """The table's total row count according to PostgreSQL's statistics. Zero or negative if unknown."""
    is_undivided: bool
    key: list[tuple[str, str, int]]
    """The `KeyPart.order`, name and row index of each key column."""


def _rows_of(table: Published) -> str:
    return ("" if table.is_partitioned else "ONLY ") + identifier(table.schema, table.name)


class Snapshot:
    """A consistent view of the tables at one LSN, held by the open transaction of its session."""

    def __init__(self, session: Session, position: int, config: CaptureConfig, events: Events) -> None:
        self._session = session
        self.position = position
        self._config = config
        self._events = events
        self._parts: list[_Part] = []
        self.activity = ""
        """A description of what the snapshot is currently reading, and how far it has got."""
        self._casts: dict[str, str] = {}
        """For each key column of the interrupted table, the cast that makes a literal sort like the column.
        """

    async def prepare(self, catalog: Catalog, progress: CaptureProgress) -> None:
        """Lock the remaining tables against schema changes, and look up their definitions."""
        self.progress = progress
        config = self._config
        session = self._session
        known = inventory.decode(progress.inventory)
        current = await inventory.read_inventory(session, config, known)

        # These tables will get their own snapshot later.
        later = {oid for oid, state in known.items() if state is None or state.is_unread}
        for published in await published_tables(session, config):
            oid = published.oid
            if progress.has_passed(oid) or oid in later or not current.get(oid):
                continue

            await session.query("SAVEPOINT part")
            try:
                if refusal := inventory.describe_unsafe_rename(known.get(oid), current[oid], config):
                    raise ConnectError(refusal)
                part = await self._part(catalog, published)
                if await session.query(f"SELECT 1 FROM ({part.query}) part LIMIT 1"):  # noqa: S608
                    self._parts.append(part)
            except Retry:
                raise
            except ConnectError as error:
                await session.query("ROLLBACK TO part")
                name = f"{published.schema}.{published.name}"
                if (await self._newest_inventory(known)).get(oid) != current[oid]:
                    raise Retry(f"The table {name} was migrated before the snapshot could lock it.") from None
                config.check_can_skip_table(name, str(error))
                self.progress = self.progress.with_gap(name, f"the snapshot has left it out: {error}")
            await session.query("RELEASE part")

        await session.query("SAVEPOINT prepared")

    async def _newest_inventory(self, known: inventory.Inventory) -> inventory.Inventory:
        async with aclosing(await Session.connect(self._config.libpq_options())) as session:
            return await inventory.read_inventory(session, self._config, known)

    async def give_way_to_migrations(self) -> None:
        """Terminate the snapshot's session if a statement is waiting for the snapshot's locks.

        The snapshot resumes later. If it didn't give way, every query on the table would queue up behind a
        waiting ALTER TABLE. The exception is a snapshot that includes a large table without a key. Such a
        snapshot keeps its locks, because that table would have to be read again from the start.
        """
        pid = self._session.pid
        can_resume = all(part.key or part.is_undivided for part in self._parts)
        task = asyncio.current_task()

        while can_resume and task and not task.cancelling():  # psycopg can swallow a cancellation
            await asyncio.sleep(_LOCK_CHECK_S)
            try:
                async with aclosing(await Session.connect(self._config.libpq_options())) as session:
                    if await session.query(_END_IF_BLOCKING, pid, pid):
                        _log.info("The snapshot is pausing for a statement that needs one of its tables.")
            except ConnectError as error:
                _log.warning("The snapshot can't check whether it delays a migration: %s", error)
                return

    async def will_read(self, table: Table, row: Row) -> bool:
        """Return whether a row's key is among the rows that haven't been read yet. See `row_lookup.py`."""
        part = next((part for part in self._parts if part.table.relation.oid == table.relation.oid), None)
        if part is None:
            return False
        try:
            return bool(await self._session.query(lookup_query(f"({part.query}) part", table, row)))
        except Retry:
            raise
        except ConnectError:
            await self._session.query("ROLLBACK TO prepared")
            return False

    async def has_passed(self, table: Table, row: Row) -> bool:
        """Return whether a row lies in the range that an earlier, interrupted snapshot has already read."""
        oid = table.relation.oid
        last_key = self.progress.last_key
        if oid != self.progress.table_oid or not last_key:
            return self.progress.has_passed(oid)

        texts = dict(zip((column.name for column in table.relation.columns), row, strict=False))
        key = [texts.get(name, texts.get(old.name)) for name, old in zip(self._casts, last_key, strict=False)]
        if not key or not all(isinstance(value, str) for value in key):
            return True  # the table was altered, so prefer a duplicate to a loss

        last = self._key(key_part.text for key_part in last_key)
        return bool((await self._session.query(f"SELECT {self._key(map(str, key))} <= {last}"))[0][0])

    async def batches(self) -> AsyncGenerator[list[SourceRecord], None]:
        ((xid, now_us),) = await self._session.query(_NOW)
        timestamp_ms = self.progress.next_timestamp_ms(now_us, wall_ms())
        self.progress = self.progress._replace(timestamp_ms=timestamp_ms)

        for number, part in enumerate(self._parts, 1):
            is_first = part is self._parts[0] and not self.progress.table_oid
            marker = "first" if is_first else "first_in_data_collection"
            is_repeat = part.table.relation.oid in self.progress.repeated
            records: list[SourceRecord] = []
            count = 0
            async for rows, is_end in self._rows(part):
                count += len(rows)
                self.activity = self._describe(number, count)
                self._events.now_us = wall_ms() * 1000
                for row in rows:
                    progress = self._after(part, row)
                    if is_end and row is rows[-1]:
                        marker, progress = self._end_of(part, marker)
                    change = TableChange("r", part.table.relation.oid, None, row)
                    kind = "incremental" if is_repeat else marker
                    place = Place(self.position, xid, now_us, snapshot=kind, timestamp_ms=timestamp_ms)
                    records += self._events.of(part.table, change, place, progress.offset())
                    marker = "true"
                if is_end or not part.is_undivided:
                    yield records
                    records = []

    def _describe(self, number: int, count: int) -> str:
        part = self._parts[number - 1]
        relation = part.table.relation
        total = f" of about {part.estimated_rows:,}" if part.estimated_rows >= count else ""
        return (
            f"A snapshot is reading table {number} of {len(self._parts)}, "
            f"{relation.schema}.{relation.name}: {count:,}{total} rows so far."
        )

    def _after(self, part: _Part, row: Row) -> CaptureProgress:
        key = tuple(KeyPart(order, name, row[index]) for order, name, index in part.key)
        if any(escape_invalid_utf8(key_part.text) != key_part.text for key_part in key):
            key = ()  # a query couldn't resume from this key
        return CaptureProgress(self.position, 0, part.table.relation.oid, key, *self.progress[4:])

    def _end_of(self, part: _Part, marker: str) -> tuple[str, CaptureProgress]:
        if part is self._parts[-1]:
            return "last", self.progress.after_snapshot(self.position)
        progress = CaptureProgress(self.position, 0, part.table.relation.oid + 1, (), *self.progress[4:])
        return (marker if marker == "first" else "last_in_data_collection"), progress

    async def _rows(self, part: _Part) -> AsyncIterator[tuple[list[Row], bool]]:
        """Yield batches of rows, each with a flag that says whether it is the last."""
        columns = part.table.relation.columns
        key = ", ".join(identifier(columns[index].name) for index in part.table.identity)
        await self._session.start_copy(f"COPY ({part.query}{key and f' ORDER BY {key}'}) TO STDOUT")

        held_back: list[bytes] = []
        while self._session.is_copying:
            lines = held_back + await self._session.read(self._config.max_batch_size, timeout_s=1)
            # Hold back one row, so that the last batch has a record to carry the end-of-table offset.
            held_back = [lines.pop()] if lines and self._session.is_copying else []
            yield list(map(parse_copy_row, lines)), not self._session.is_copying

    async def _part(self, catalog: Catalog, published: Published) -> _Part:
        oid = published.oid
        name = identifier(published.schema, published.name)
        # Take the lock with a SELECT, because LOCK TABLE rejects users who can only read some columns.
        await self._session.query(f"SELECT FROM {_rows_of(published)} LIMIT 0")
        # Check only once we hold the lock, or a rewrite could slip in between the check and the read.
        ((is_rewritten, size, estimated_rows),) = await self._session.query(_STORAGE, oid)
        if is_rewritten:
            raise Retry(f"The table {name} was rewritten before the snapshot could lock it.")

        column_rows = await self._session.query(_COLUMNS, oid)
        columns = [RelationColumn._make((*row[:3], False)) for row in column_rows if published.sends(row[0])]
        relation = Relation(oid, published.schema, published.name, published.identity, columns)
        table = await catalog.table(self._session, relation, inventory.decode(self.progress.inventory))

        conditions = [await row_filter(self._session, published)]
        orders = {column[0]: column[5] for column in column_rows}
        last_key = self.progress.last_key
        key = [(orders[columns[at].name], columns[at].name, at) for at in table.identity]
        if not {field.at for field in (*table.fields, *table.key) if not field.mask} >= set(table.identity):
            key = []  # an offset must not reveal a value that the records hide
        has_same_order = [key_part.order for key_part in last_key] == [order for order, _, _ in key]

        if oid == self.progress.table_oid and last_key and has_same_order:
            casts = {
                column[0]: f"::{column[3]}" + (f" COLLATE {column[4]}" if column[4] else "")
                for column in column_rows
            }
            self._casts = {name: casts[name] for _, name, _ in key}
            last = self._key(key_part.text for key_part in last_key)
            conditions.append(f"({', '.join(map(identifier, self._casts))}) > {last}")

        needed = {*table.identity, *(field.at for field in (*table.fields, *table.key))}
        names = (identifier(column.name) if at in needed else "NULL" for at, column in enumerate(columns))
        query = f"SELECT {', '.join(names)} FROM {_rows_of(published)} WHERE ({') AND ('.join(conditions)})"  # noqa: S608
        return _Part(table, query, estimated_rows, not key and size <= _UNDIVIDED_BYTES_MAX, key)

    def _key(self, texts: Iterable[str]) -> str:
        casted = (literal(text) + cast for text, cast in zip(texts, self._casts.values(), strict=True))
        return f"({', '.join(casted)})"
