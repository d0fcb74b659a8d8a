"""Follows the transactions in the replication stream, and keeps the offset in step with the records.

PostgreSQL sends whole transactions in commit order, but a task can stop in the middle of one. The offset
therefore consists of a commit LSN and the number of changes already handled in that transaction.

Invariants:

- The position never moves backwards, and never passes a change that hasn't been handled.
- A stream that precedes a snapshot ends exactly at the snapshot's position.
- Nothing is emitted or confirmed until the check in `database/history.py` has passed.

For example, at the offset (500, 2) the server resends the transaction that commits at 500, and we skip its
first two changes. A change's own LSN wouldn't work as the offset: transactions interleave in the WAL, so a
change written at 300 can arrive after one written at 400.

See `database/replication.py` for the connection, `relations.py` for table definitions, and `changes.py`
for records.
"""

from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass
from typing import Final

from ottla.client.runtime.ports import wall_ms
from ottla.connect.api.records import SourceRecord
from ottla.connect.api.task import SourceTask
from ottla.connect.connectors.postgres.changes import ChangeHandler
from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.batch_session import BatchSession
from ottla.connect.connectors.postgres.database.history import HistoryCheck, LastCommit
from ottla.connect.connectors.postgres.database.replication import Messages, Replication
from ottla.connect.connectors.postgres.database.session import Session
from ottla.connect.connectors.postgres.database.slot import Retention, server_start_and_confirmed_lsn
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress
from ottla.connect.connectors.postgres.relations import Relations
from ottla.connect.connectors.postgres.snapshot import Snapshot
from ottla.connect.connectors.postgres.values.events import Events, Place
from ottla.connect.connectors.postgres.values.pgoutput import (
    Begin,
    Commit,
    Keepalive,
    Origin,
    Relation,
    TableChange,
)

_WAIT_S: Final = 0.2


@dataclass(slots=True)
class _Transaction:
    """The transaction that the server is sending."""

    begin: Begin
    origin: Origin | None = None
    changes: int = 0


class Stream:
    """Streams the changes that follow an offset.

    Args:
        snapshot: A snapshot that is about to run. The stream ends at this snapshot's position.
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
        self.progress = start
        self._task = task
        self._config = config
        self._events = events
        self._retention = retention
        self._queries = BatchSession(config)
        self._relations = Relations(config, self._queries)
        self._changes = ChangeHandler(config, events, self._queries, snapshot=snapshot)
        self._held_relations: dict[int, Relation] = {}
        """Relation messages from before the offset, by oid. The server won't send them again."""
        self._postponed: Messages = []
        """The messages that didn't fit into the last batch."""
        self._end_lsn = None if snapshot is None else snapshot.position
        self._is_at_end = False
        self._transaction: _Transaction | None = None
        self._previous_commit_lsn: int | None = None
        self._advanced_ms = 0
        self._heartbeat_ms = wall_ms()  # no heartbeat at startup: a rejected change must come first

    async def batches(self) -> AsyncGenerator[list[SourceRecord], None]:
        """Yield batches of change records."""
        options = self._config.libpq_options()
        async with aclosing(await Session.connect(options, is_replication=True)) as session:
            await self._begin_history_check(session)
            replication = Replication(
                session,
                self._config,
                received_lsn=lambda: self.progress.position,
                released_lsn=self._released_lsn,
            )
            async with replication.streaming(self._history.start_lsn), aclosing(self._queries):
                while not self._is_at_end:
                    batch = await self._next_batch(replication)
                    await self._queries.end_batch()
                    with replication.paused():
                        yield batch

    async def _begin_history_check(self, session: Session) -> None:
        # Query the replication connection itself: during a failover, another connection might reach a
        # different server.
        started, confirmed_lsn = await server_start_and_confirmed_lsn(session, self._config.slot_name)
        self._history = HistoryCheck(
            self.progress.last_commit,
            position=self.progress.position,
            confirmed_lsn=confirmed_lsn,
            publication=self._config.publication_name,
            server_started=started,
        )
        if self._history.has_passed:
            self._remember(self._history.last_commit)

    def _skip_overlap(self, messages: Messages) -> Messages:
        """Pass the messages before the offset to the history check, and return the remaining ones."""
        for index, (_, message) in enumerate(messages):
            self._history.observe(message)
            if self._history.has_passed:
                self._remember(self._history.last_commit)
                return messages[index:]
            if isinstance(message, Relation):
                # The message may predate a migration, so applying it now could bring back a dismissed
                # warning.
                self._held_relations[message.oid] = message
        return []

    def _remember(self, last_commit: LastCommit) -> None:
        self.progress = self.progress._replace(last_commit=last_commit)

    async def _next_batch(self, replication: Replication) -> list[SourceRecord]:
        messages = self._postponed or await replication.read(_WAIT_S)
        self._postponed = []
        waits_for_lsn = self._end_lsn is not None or not self._history.has_passed
        if waits_for_lsn and not messages:
            replication.request_keepalive()
        if not self._history.has_passed:
            messages = self._skip_overlap(messages)
            if not messages:
                return []

        now_ms = wall_ms()
        self._events.now_us = now_ms * 1000
        self._relations.start_batch()
        large_values = self._changes.large_values
        large_values.start_batch(messages)
        records = list[SourceRecord]()

        for count, (lsn, message) in enumerate(messages, 1):
            if self._is_at_end and not isinstance(message, Keepalive):
                return records
            if isinstance(message, TableChange):
                records += await self._on_change(message, lsn)
                if large_values.is_batch_full:
                    self._postponed = messages[count:]
                    break
            else:
                await self._on_message(message)
        return await self._with_progress(records, now_ms)

    def _released_lsn(self) -> int:
        if not self._history.has_passed:
            return 0
        stored = self._task.stored_offset(self._events.partition) or {}
        return self._retention.released_lsn(int(stored.get("position", 0)), wall_ms())

    async def _on_message(self, message: Begin | Commit | Origin | Relation | Keepalive) -> None:
        transaction = self._transaction
        match message:
            case Begin():
                self._on_begin(message)
            case Commit():
                self._transaction = None
                self._previous_commit_lsn = message.end_lsn
                self._advance_to(message.end_lsn)
            case Keepalive():
                if transaction is None:
                    self._advance_to(message.sent_lsn)
            case Origin():
                assert transaction is not None, "an origin follows a Begin message"
                transaction.origin = message
            case Relation():
                assert transaction is not None, "a relation precedes a change"
                self._held_relations.pop(message.oid, None)
                self.progress = await self._relations.apply(message, transaction.begin.xid, self.progress)

    def _on_begin(self, begin: Begin) -> None:
        self._transaction = _Transaction(begin)
        self._advance_to(begin.commit_lsn)
        if not self._is_at_end:  # otherwise the transaction belongs to the stream after the snapshot
            commit = self._history.last_commit._replace(lsn=begin.commit_lsn, committed_us=begin.committed_us)
            timestamp_ms = self.progress.next_timestamp_ms(begin.committed_us, self._events.now_us // 1000)
            self.progress = self.progress._replace(last_commit=commit, timestamp_ms=timestamp_ms)

    def _advance_to(self, position: int) -> None:
        if self._end_lsn is not None and position >= self._end_lsn:
            self._is_at_end = True
            position = self._end_lsn
        if position > self.progress.position:
            self.progress = self.progress.at(position, changes=0)

    async def _on_change(self, change: TableChange, lsn: int) -> list[SourceRecord]:
        transaction = self._transaction
        assert transaction is not None, "a change is always part of a transaction"
        commit_lsn, committed_us, xid = transaction.begin
        transaction.changes += 1
        if (commit_lsn, transaction.changes) <= (self.progress.position, self.progress.changes):
            return []  # an earlier stream already handled this change

        if change.oid in self._held_relations:
            await self._on_message(self._held_relations[change.oid])
        records, self.progress = await self._changes.handle(
            self._relations.by_oid[change.oid],
            change,
            place=Place(
                lsn,
                xid,
                committed_us,
                self._previous_commit_lsn,
                transaction.origin,
                timestamp_ms=self.progress.timestamp_ms,
            ),
            progress=self.progress.at(commit_lsn, transaction.changes),
        )
        return records

    async def _with_progress(self, records: list[SourceRecord], now_ms: int) -> list[SourceRecord]:
        """Advance the offset even when no captured table changes, so that the server can delete old WAL."""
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
