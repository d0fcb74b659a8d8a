"""Streams changes from the replication slot, and confirms the stored offsets to the server."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import AsyncExitStack, aclosing, suppress
from struct import Struct
from typing import Final

from ottla.client.runtime.ports import wall_ms
from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.api.records import SourceRecord
from ottla.connect.api.task import SourceTask
from ottla.connect.connectors.postgres import inventory
from ottla.connect.connectors.postgres.catalog import Catalog
from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.events import Events, Place, completed
from ottla.connect.connectors.postgres.large_values import check_visible, lacks_values, with_current_values
from ottla.connect.connectors.postgres.later_snapshots import after_signal
from ottla.connect.connectors.postgres.pgoutput import (
    Begin,
    Commit,
    Origin,
    Relation,
    TableChange,
    lsn_text,
    parse,
)
from ottla.connect.connectors.postgres.progress import CaptureProgress
from ottla.connect.connectors.postgres.review import GONE, Review, review
from ottla.connect.connectors.postgres.row_lookup import is_in_table
from ottla.connect.connectors.postgres.session import Session, identifier, literal
from ottla.connect.connectors.postgres.slot import Retention
from ottla.connect.connectors.postgres.snapshot import Snapshot
from ottla.connect.connectors.postgres.tables import Table

_HEAD: Final = Struct(">cQ")
_DATA_AT: Final = 25
_STATUS: Final = Struct(">cQQQq?")
_EPOCH_MS: Final = 946_684_800_000
_WAIT_S: Final = 0.2
_TIMEOUT: Final = "SELECT setting::int / 1000.0::float8 FROM pg_settings WHERE name = 'wal_sender_timeout'"
"""Reads `wal_sender_timeout`. Even a busy server responds within this time."""
_IS_DEFERRABLE: Final = "SELECT 1 FROM pg_index WHERE indrelid = %s AND indisprimary AND NOT indimmediate"
_UNREAD_MS_MAX: Final = 30_000
"""How long a connection may stay unread. A server can't shut down while it has changes to send."""


class Stream:
    """The changes after an offset.

    An interrupted snapshot resumes with a newer view of the tables, so the rows that it has already read may
    be outdated. A stream therefore runs first. It emits the changes of those rows up to the newer view, and
    skips the updates of unread rows. It skips an insert only if the snapshot will read its key.

    Args:
        snapshot: The newer view. The stream ends at its position.
    """

    def __init__(
        self,
        task: SourceTask,
        config: CaptureConfig,
        events: Events,
        start: CaptureProgress,
        *,
        retention: Retention,
        snapshot: Snapshot | None = None,
    ) -> None:
        self._task = task
        self._config = config
        self._events = events
        self._retention = retention
        self._snapshot = snapshot
        self._catalog = Catalog(config)
        self._start = self.progress = start
        self._tables: dict[int, Table | None] = {}
        self._names: dict[int, str] = {}
        self._refusals: dict[int, str] = {}
        """By oid, why the changes of a captured table can't be read."""
        self._review: Review | None = None
        """The review that is newer than the messages of the current batch, if one was needed."""
        self._unread: set[int] = set()
        """The tables that have joined the capture. A new stream follows their snapshot."""
        self._deferrable: set[int] = set()
        """The tables in which two rows can have the same key until a transaction ends."""
        self._transaction: Begin | None = None
        self._origin: Origin | None = None
        self._previous_commit_lsn: int | None = None
        self._changes = self._advanced_ms = 0
        self._heartbeat_ms = wall_ms()  # none at the start: a refused change must be the task's first record
        self._signal_oid: int | None = None
        self._is_at_end = False
        self._silent_s = self._timeout_s = 0.0
        self._unread_since_ms: int | None = None
        self._catalog_session: Session | None = None

    async def batches(self) -> AsyncGenerator[list[SourceRecord], None]:
        """Yield batches of change records."""
        config = self._config
        async with aclosing(
            await Session.connect(config.libpq_options(), is_replication=True)
        ) as self._session:
            ((self._timeout_s,),) = await self._session.query(_TIMEOUT)
            if config.slot_failover:
                await self._session.query(f"ALTER_REPLICATION_SLOT {identifier(config.slot_name)} (FAILOVER)")
            await self._session.start_copy(
                f"START_REPLICATION SLOT {identifier(config.slot_name)} "
                f"LOGICAL {lsn_text(self._start.position)} "
                f"(proto_version '1', "
                f"publication_names {literal(identifier(config.publication_name))})"
            )
            confirming = asyncio.create_task(self._confirm_regularly())
            try:
                while not self._is_at_end:
                    async with AsyncExitStack() as self._end_of_batch:
                        batch = await self._next_batch()
                    self._unread_since_ms = wall_ms()
                    self._catalog_session = None
                    self._review = None
                    yield batch
                    self._unread_since_ms = None
            finally:
                confirming.cancel()

    async def _next_batch(self) -> list[SourceRecord]:
        messages = await self._session.read(self._config.max_batch_size, _WAIT_S)
        if not self._session.is_copying:
            raise Retry("PostgreSQL has ended the replication.")
        self._silent_s = 0 if messages else self._silent_s + _WAIT_S
        self._check_silence()
        now_ms = wall_ms()
        records = list[SourceRecord]()
        self._events.now_us = now_ms * 1000
        for data in messages:
            kind, lsn = _HEAD.unpack_from(data)
            if kind == b"k":
                self._on_keepalive(lsn, wants_reply=bool(data[-1]))
                continue
            for message in parse(data, _DATA_AT):
                if self._is_at_end:
                    return records
                if isinstance(message, TableChange):
                    records += await self._on_change(message, lsn)
                else:
                    await self._on_message(message)
        if not messages and self._snapshot is not None:
            self._send_status(0, wants_reply=True)  # the response says whether the end is reached
        return await self._with_progress(records, now_ms)

    def _check_silence(self) -> None:
        """Detect a hung server or proxy, which TCP does not notice. Counts only the time spent waiting."""
        if 0 < self._timeout_s < self._silent_s:
            raise Retry(f"PostgreSQL has sent nothing for {self._timeout_s:g} s, its wal_sender_timeout.")
        if 0 < self._timeout_s / 4 < self._silent_s:
            self._send_status(0, wants_reply=True)

    def _released_lsn(self) -> int:
        stored = self._task.stored_offset(self._events.partition) or {}
        return self._retention.released_lsn(int(stored.get("position", 0)), wall_ms())

    def _on_keepalive(self, sent_lsn: int, *, wants_reply: bool) -> None:
        if self._transaction is None:
            self._pass(sent_lsn)
        if wants_reply:
            # Report LSN 0. With any other LSN, a server shutdown would wait until all changes are confirmed.
            self._send_status(0)

    async def _on_message(self, message: Begin | Commit | Origin | Relation) -> None:
        match message:
            case Begin():
                self._transaction = message
                self._origin = None
                self._changes = 0
                self._pass(message.commit_lsn)
            case Commit():
                self._transaction = None
                self._previous_commit_lsn = message.end_lsn
                self._pass(message.end_lsn)
            case Origin():
                self._origin = message
            case Relation():
                await self._on_relation(message)

    async def _on_relation(self, relation: Relation) -> None:
        oid = relation.oid
        self._names[oid] = f"{relation.schema}.{relation.name}"
        if self._config.is_signal_table(relation.schema, relation.name):
            self._signal_oid = oid
        self._tables[oid] = None
        self._refusals.pop(oid, None)
        await self._compare_with_inventory(relation)
        if oid in self._refusals or not self._config.captures_table(relation.schema, relation.name):
            return
        session = await self._query_session()
        known = inventory.decode(self.progress.inventory)
        if (state := known.get(oid)) and state.is_unread:
            self._unread.add(oid)
        try:
            self._tables[oid] = await self._catalog.table(session, relation, known)
        except Retry:
            raise
        except ConnectError as error:
            self._refusals[oid] = str(error)
        self._deferrable.discard(oid)
        if await session.query(_IS_DEFERRABLE, oid):
            self._deferrable.add(oid)

    async def _compare_with_inventory(self, relation: Relation) -> None:
        """Warn of names that a table or its columns had only between two reviews. Only the log has these."""
        oid = relation.oid
        known = inventory.decode(self.progress.inventory)
        state = known.get(oid)
        is_captured = self._config.captures_table(relation.schema, relation.name)
        is_news = _unknown_name(relation, state) if state else is_captured or oid not in known
        if not is_news and not inventory.has_hidden_column(state, self._config):
            return
        assert self._transaction is not None, "a relation precedes a change"
        await check_visible(await self._query_session(), self._transaction.xid)
        if self._review is None:
            self._review = await review(await self._query_session(), self._config, self.progress)
            self.progress = self._review.progress
        state = inventory.decode(self.progress.inventory).get(oid)
        if oid in self._review.refusals:
            self._refusals[oid] = self._review.refusals[oid]
        elif state is None:
            if is_captured:
                self._add_gap(oid, GONE)
        elif (name := _unknown_name(relation, state)) and not (state.is_unread or oid in self.progress.only):
            self.progress = self.progress.with_gap(state.name, f"earlier changes have the name {name}")

    async def _query_session(self) -> Session:
        """Return a connection for queries, which is closed at the end of the batch."""
        if self._catalog_session is None:
            self._catalog_session = await Session.connect(self._config.libpq_options())
            self._end_of_batch.push_async_callback(self._catalog_session.aclose)
        return self._catalog_session

    def _pass(self, position: int) -> None:
        if self._snapshot is not None and position >= self._snapshot.position:
            self._is_at_end = True
            position = self._snapshot.position
        if position > self.progress.position:
            self.progress = self.progress._replace(position=position, changes=0)

    async def _on_change(self, change: TableChange, lsn: int) -> list[SourceRecord]:
        assert self._transaction is not None, "a change is a part of a transaction"
        commit_lsn, committed_us, xid = self._transaction
        self._changes += 1
        if (commit_lsn, self._changes) <= self._start[:2]:
            return []
        self.progress = CaptureProgress(commit_lsn, self._changes, *self.progress[2:])
        if change.oid == self._signal_oid and change.op == "c":
            self.progress = after_signal(change.new or [], self.progress)
        if (table := self._tables[change.oid]) is None:
            if refusal := self._refusals.get(change.oid):
                self._config.check_may_leave_out(self._names[change.oid], refusal)
                self._add_gap(change.oid, f"its changes were left out: {refusal}")
            return []
        if change.op == "t" and "t" in self._config.skipped_operations:
            self._add_gap(change.oid, "it was truncated, and skipped.operations has t")
        change = completed(change)
        if change.oid in self._deferrable and table.gets_new_key(change):
            self._add_gap(change.oid, "its deferrable key was updated, so a copy may lack rows")
        if lacks_values(table, change):
            change = await with_current_values(await self._query_session(), table, change, xid)
        place = Place(lsn, xid, committed_us, self._previous_commit_lsn, self._origin)
        # After a crash or a restore of Kafka, a copy can have rows that the offset counts as unread.
        # The snapshot replaces these rows, but deletes none.
        ops = "dt" if await self._is_left_to_snapshot(table, change, xid) else "cudt"
        return self._events.of(table, change, place, self.progress.offset(), ops)

    async def _is_left_to_snapshot(self, table: Table, change: TableChange, xid: int) -> bool:
        """Return whether the new row of a change is skipped, because a snapshot follows."""
        if change.new is None:
            return False
        if change.oid in self._unread and change.oid not in self.progress.requested:
            return change.op != "c" or await is_in_table(await self._query_session(), table, change.new, xid)
        if self._snapshot is None or change.oid in self.progress.repeated:
            return False
        if change.op == "c":
            return await self._snapshot.will_read(table, change.new)
        return not await self._snapshot.has_passed(table, change.new)

    def _add_gap(self, oid: int, reason: str) -> None:
        self.progress = self.progress.with_gap(self._names[oid], reason)

    async def _with_progress(self, records: list[SourceRecord], now_ms: int) -> list[SourceRecord]:
        """Advance the offset even while no captured table changes, so the server can delete old WAL."""
        offset = self.progress.offset()
        partition = self._events.partition
        if records:
            records[-1] = records[-1].replace(source_offset=offset)
        if 0 < self._config.heartbeat_interval_ms <= abs(now_ms - self._heartbeat_ms):
            self._heartbeat_ms = now_ms
            records.append(self._events.heartbeat(offset))
        is_due = abs(now_ms - self._advanced_ms) >= self._config.status_update_interval_ms
        if not records and is_due and offset != self._task.offset(partition):
            self._advanced_ms = now_ms
            await self._task.advance(partition, offset)
        return records

    async def _confirm_regularly(self) -> None:
        """Confirm the stored offset periodically.

        This keeps the connection alive while Kafka is slow. During a long Kafka outage, close the connection.
        """
        with suppress(Retry):  # the next read fails too
            while self._unread_since_ms is None or wall_ms() - self._unread_since_ms <= _UNREAD_MS_MAX:
                self._send_status(self._released_lsn())
                # The slot keeps that LSN. But a client whose last LSN is 0 can't become a synchronous
                # standby, if synchronous_standby_names changes before the next review.
                self._send_status(0)
                await asyncio.sleep(self._config.status_update_interval_ms / 1000)
            await self._session.aclose()

    def _send_status(self, confirmed_lsn: int, *, wants_reply: bool = False) -> None:
        now_us = (wall_ms() - _EPOCH_MS) * 1000
        received_lsn = self.progress.position
        self._session.send(
            _STATUS.pack(b"r", received_lsn, confirmed_lsn, confirmed_lsn, now_us, wants_reply)
        )


def _unknown_name(relation: Relation, state: inventory.TableState) -> str | None:
    """Return a name of the table or of a column that the inventory lacks."""
    if (name := f"{relation.schema}.{relation.name}") != state.name:
        return name
    known = {column.name for column in state.columns.values()}
    return next((f"{name}.{column.name}" for column in relation.columns if column.name not in known), None)
