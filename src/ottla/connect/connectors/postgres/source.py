"""A change data capture source that is compatible with Debezium's `PostgresConnector`."""

import asyncio
import logging
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing, suppress
from typing import Final

from ottla import __version__
from ottla.client.runtime.ports import wall_ms
from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.api.records import Header, Position, SourceRecord
from ottla.connect.api.snapshot_source import SnapshotRequest, SnapshotSource
from ottla.connect.connectors.postgres import foreign_settings
from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.history import DIFFERENT_HISTORY
from ottla.connect.connectors.postgres.database.publication import (
    check_exclusions,
    complete_publication,
    ensure_publication,
    log_keyless_tables,
    published_tables,
)
from ottla.connect.connectors.postgres.database.session import Session
from ottla.connect.connectors.postgres.database.slot import (
    Retention,
    check_no_gap,
    confirmed_lsn,
    create_slot,
    is_near_wal_limit,
    wal_ends_before,
)
from ottla.connect.connectors.postgres.database.standby import STANDBY_WARNING, is_standby_candidate
from ottla.connect.connectors.postgres.inventory import inventory
from ottla.connect.connectors.postgres.inventory.catalog import Catalog
from ottla.connect.connectors.postgres.inventory.column_lists import check_column_lists
from ottla.connect.connectors.postgres.inventory.gaps import Gap, format_gap_warning
from ottla.connect.connectors.postgres.inventory.later_snapshots import plan_snapshot, with_request
from ottla.connect.connectors.postgres.inventory.outboxes import (
    STOPS,
    check_outboxes,
    describe_stop,
    find_outboxes,
)
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress, from_debezium
from ottla.connect.connectors.postgres.inventory.review import review_tables
from ottla.connect.connectors.postgres.large_values import without_placeholder_warnings
from ottla.connect.connectors.postgres.snapshot import Snapshot
from ottla.connect.connectors.postgres.standby_wait import StandbyWait
from ottla.connect.connectors.postgres.stream import Stream
from ottla.connect.connectors.postgres.values.column_masks import MASK_PREFIXES
from ottla.connect.connectors.postgres.values.events import Events
from ottla.connect.values.type_header import type_headers

_Batches = AsyncGenerator[list[SourceRecord], None]
_REVIEW_INTERVAL_MS: Final = 5_000
"""How often the catalog is checked for new tables and for migrations."""
_REVIEW_INTERVAL_MS_MAX: Final = 60_000
_REVIEW_SHARE_MAX: Final = 0.02
"""The maximum fraction of the time to spend on catalog checks.

Because of this limit, a large catalog is checked less often.
"""
_PATIENCE_S: Final = 5.0
"""How long to go without a batch before reporting which transactions are blocking capture."""
_ACTIVITY_INTERVAL_MS: Final = 5_000
_DELAY_MS_MAX: Final = 60_000
"""How long a later snapshot may delay streaming before we warn about it."""
_INVALID: Final = "some of its changes were left out; the last error or their dead letters say why"
_USED_SLOT: Final = (
    "The connector had no offset, but its slot {slot} already existed, so it may repeat events that were "
    "sent before. When you rename or move a connector, carry its offsets over. Restarting the task clears "
    "this warning."
)
_BLOCKERS: Final = """
    SELECT DISTINCT unnest(pg_blocking_pids(pid)) FROM pg_stat_activity
    WHERE datname = current_database() AND usename = user
        AND application_name = current_setting('application_name')
"""
_log: Final = logging.getLogger("ottla.connect")


class PostgresSource(SnapshotSource, CaptureConfig):
    """Takes a snapshot of PostgreSQL tables, and then captures every insert, update and delete."""

    class_name = "io.debezium.connector.postgresql.PostgresConnector"
    plugin_version = __version__
    ignored_keys = foreign_settings.IGNORED
    refused_keys = foreign_settings.REFUSED
    key_prefixes = MASK_PREFIXES
    can_resume_exactly = True
    poll_interval_ms = 0

    def table_of(self, topic: str) -> str | None:
        table = self._events.tables.get(topic)
        return None if table is None else f"{table.relation.schema}.{table.relation.name}"

    def on_left_out(self, table: str) -> None:
        self._incomplete.add(table)

    def type_headers(self, record: SourceRecord) -> tuple[Header, ...]:
        return type_headers(record) if self.extended_headers_enabled else ()

    def check_offset(self, partition: Position | None, offset: Position) -> None:
        if "lsn" not in offset and not SnapshotRequest.is_partition(partition):
            CaptureProgress.of(offset)

    async def check_request(self, request: SnapshotRequest) -> None:
        unknown = {name for name in request.tables if "." not in name}
        # Only a snapshot request must name captured tables. A table that is no longer captured can still have
        # a warning to dismiss.
        if request.action == "snapshot" and not unknown:
            async with aclosing(await Session.connect(self.libpq_options())) as session:
                published = await published_tables(session, self)
            captured = [table for table in published if self.captures_table(table.schema, table.name)]
            unknown = set(request.tables) - {f"{table.schema}.{table.name}" for table in captured}
        if unknown:
            raise ConnectError(
                f"The connector does not capture a table named {min(unknown)}. Specify it as SCHEMA.TABLE."
            )

    async def open(self) -> None:
        self._batches: _Batches | None = None
        self._reporting: set[asyncio.Task[None]] = set()
        """The tasks that check for blockers. A task that is cancelled mid-query needs a moment to finish."""
        self._gaps: tuple[Gap, ...] = ()
        self._incomplete: set[str] = set()
        """The tables that had invalid records, and whose warning hasn't been stored in the offset yet."""
        self._problems: list[str] = []
        self._delay: list[str] = []
        self._repeats: list[str] = []
        self._standby_wait = StandbyWait(self)
        self._owes_snapshot = self.snapshot_mode == "always"
        self._retention = Retention(self.slot_retention_ms)
        self._events = Events(
            prefix=self.topic_prefix,
            database=self.database_dbname,
            has_tombstones=self.tombstones_on_delete,
            has_context=self.extended_headers_enabled,
            skipped=self.skipped_operations,
        )

    async def poll(self) -> list[SourceRecord]:
        """Return the next records. After an error, capture restarts from the last record's offset."""
        reporting = asyncio.create_task(self._report_blockers())
        self._reporting.add(reporting)
        reporting.add_done_callback(self._reporting.discard)

        try:
            while True:
                batches = self._batches or self._capture()
                self._batches = None
                with suppress(StopAsyncIteration):
                    records = await anext(batches)
                    self._batches = batches
                    return records
        finally:
            reporting.cancel()
            self._warn()

    async def close(self) -> None:
        if self._batches is not None:
            await self._batches.aclose()
        if self._reporting:
            await asyncio.wait(self._reporting, timeout=_PATIENCE_S)

    def _warn(self, waits: Sequence[str] = ()) -> None:
        problems = [*waits, *self._standby_wait.warnings, *self._delay, *self._repeats, *self._problems]
        self.task.warn(format_gap_warning(self.task.connector, self._gaps, problems))

    def _with_incomplete(self, progress: CaptureProgress) -> CaptureProgress:
        while self._incomplete:
            progress = progress.with_gap(self._incomplete.pop(), _INVALID)
        return progress

    async def _report_blockers(self) -> None:
        """Report the transactions that are blocking capture.

        A snapshot has to wait for every open write transaction.
        """
        task = asyncio.current_task()
        while task and not task.cancelling():  # psycopg can swallow a cancellation
            await asyncio.sleep(_PATIENCE_S)
            with suppress(ConnectError):  # `poll` reports outages
                async with aclosing(await Session.connect(self.libpq_options())) as session:
                    pids = [
                        str(pid or "of a prepared transaction") for (pid,) in await session.query(_BLOCKERS)
                    ]
                wait = (
                    f"Capture is waiting for the open transaction in PostgreSQL process {', '.join(pids)}. "
                    "Find it in pg_stat_activity, and let it finish. No changes are lost."
                )
                self._warn([wait] if pids else [])

    async def _capture(self) -> _Batches:
        """Yield the snapshot's records and then the stream's, until another snapshot is needed."""
        async with aclosing(await Session.connect(self.libpq_options())) as session:
            if self.slot_failover and session.version < 17:
                raise ConnectError("slot.failover=true needs PostgreSQL 17 or later. Remove the setting.")
            stored = await self._stored_progress(session)
            has_offset = self.task.offset(self._events.partition) is not None
            await ensure_publication(session, self, has_offset=has_offset)

            first = CaptureProgress(0, table_oid=0 if self.takes_snapshots else None)
            progress = await self._review_catalog(await self._after_requests(stored) or first)
            await log_keyless_tables(session, self)
            tables = inventory.decode(progress.inventory)
            matched = inventory.check_patterns(tables, self, progress.matched)
            matched += tuple(check_column_lists(tables, self, progress.matched))
            matched += tuple(await check_exclusions(session, self, progress.matched))
            progress = progress._replace(matched=matched)
            if self.unavailable_value_placeholder is not None:
                progress = without_placeholder_warnings(progress)
                self._gaps = progress.gaps

            if stored is not None:
                await self.task.advance(self._events.partition, progress.offset())
            if stored is None or progress.table_oid is not None:
                if progress.table_oid is not None:
                    self.task.report("Starting a snapshot.")
                reader = None if progress.table_oid is None else session
                position = await create_slot(self, is_temporary=stored is not None, reader=reader)
                if stored is None:  # so that the next task recognizes the slot as its own
                    progress = progress._replace(position=position)
                    await self.task.advance(self._events.partition, progress.offset())
                if reader is not None:
                    snapshot = Snapshot(reader, position, self, self._events)
                    await snapshot.prepare(Catalog(self), progress)
                    async with aclosing(self._snapshot(snapshot, catches_up=stored is not None)) as batches:
                        async for batch in batches:
                            yield batch
                    progress = snapshot.progress
                progress = progress.after_snapshot(position)
                await self.task.advance(self._events.partition, progress.offset())
                progress = await self._review_catalog(progress)

        self._delay = []
        self.task.report(None)
        async with aclosing(self._stream(progress)) as batches:
            async for batch in batches:
                yield batch

    async def _after_requests(self, progress: CaptureProgress | None) -> CaptureProgress | None:
        """Apply any operator requests. If there are none, apply `snapshot.mode=always`.

        If there is no progress yet, the initial snapshot satisfies every request.
        """
        requests = SnapshotRequest.from_offsets(self.task.offsets())
        if progress is not None:
            if self._owes_snapshot and not requests and progress.table_oid is None:
                progress = with_request(progress, lambda _: True)
            for _, request in requests:
                kept = STOPS if request.action == "snapshot" else ()
                gaps = tuple(
                    gap for gap in progress.gaps if gap.reason in kept or not request.covers(gap.table)
                )
                progress = progress._replace(gaps=gaps)
                if request.action == "snapshot":
                    progress = with_request(progress, request.covers)
            if progress.inventory:
                await self.task.advance(self._events.partition, progress.offset())

        self._owes_snapshot = False
        for partition, _ in requests:
            await self.task.advance(partition, None)
        return progress

    async def _stream(self, progress: CaptureProgress) -> _Batches:
        """Yield changes until a table needs a snapshot, and then record that table in the offset."""
        reviewed_ms = wall_ms()
        pause_ms: float = _REVIEW_INTERVAL_MS
        stream = Stream(self.task, self, self._events, progress, retention=self._retention)

        async with aclosing(stream.batches()) as batches:
            while stream.progress.table_oid is None:
                before = stream.progress
                batch = await anext(batches)
                self._gaps = stream.progress.gaps
                yield batch
                stream.progress = self._with_incomplete(stream.progress)
                await self._standby_wait.check_if_due(stream.progress)

                now_ms = wall_ms()
                needs_review = (
                    stream.progress.requested != before.requested
                    or stream.progress.inventory != before.inventory
                )
                if needs_review or abs(now_ms - reviewed_ms) >= pause_ms:
                    stream.progress = await self._review_catalog(stream.progress)
                    reviewed_ms = wall_ms()
                    pause_ms = max(_REVIEW_INTERVAL_MS, (reviewed_ms - now_ms) / _REVIEW_SHARE_MAX)
                    pause_ms = min(pause_ms, _REVIEW_INTERVAL_MS_MAX)
                if stream.progress.gaps != before.gaps:  # only a stored warning can be dismissed
                    await self.task.advance(self._events.partition, stream.progress.offset())
        await self.task.advance(self._events.partition, stream.progress.offset())

    async def _review_catalog(self, progress: CaptureProgress) -> CaptureProgress:
        """Compare the catalog with the inventory, and plan the next snapshot."""
        is_first = not progress.inventory and progress.table_oid is not None
        async with aclosing(await Session.connect(self.libpq_options())) as session:
            self._retention.keeps_all = await is_standby_candidate(session)
            self._retention.is_near_limit = await is_near_wal_limit(session, self.slot_name)
            problems = [STANDBY_WARNING] if self._retention.keeps_all else []

            # Check first: if a recovery publishes the table itself, its events stay in order.
            progress = await check_outboxes(session, await find_outboxes(session, self), progress)
            await self._stop_if_events_are_missing(progress)

            problems += await complete_publication(session, self)
            progress, refusals = await review_tables(session, self, progress)
            await self._stop_if_events_are_missing(progress)
            self._retention.checked_lsn = progress.position if self.route_columns else None
            progress, waits = await plan_snapshot(session, self, progress, is_first=is_first)

        problems += [*refusals.values(), *waits]
        for problem in set(problems) - set(self._problems):
            _log.warning("%s", problem)
        self._problems = problems
        self._gaps = progress.gaps
        return progress

    async def _stop_if_events_are_missing(self, progress: CaptureProgress) -> None:
        """Fail the task, but not before the offset holds the reason, so that an operator can dismiss it."""
        if (reason := describe_stop(self.task.connector, progress)) is None:
            return
        stored = self.task.stored_offset(self._events.partition) or {}
        if any(stop in stored.get("_gaps", "") for stop in STOPS):
            raise ConnectError(reason)
        await self.task.advance(self._events.partition, progress.offset())
        raise Retry(reason)

    async def _stored_progress(self, session: Session) -> CaptureProgress | None:
        """Return the progress stored in the source offset, or None on the first run."""
        confirmed = await confirmed_lsn(session, self.slot_name)
        offset = self.task.offset(self._events.partition)
        if offset is None:
            if confirmed is None:
                return None
            self._repeats = [_USED_SLOT.format(slot=self.slot_name)]
            _log.warning("%s", *self._repeats)
            return CaptureProgress(confirmed, table_oid=0 if self.takes_snapshots else None)

        progress = from_debezium(offset, confirmed or 0) if "lsn" in offset else CaptureProgress.of(offset)
        check_no_gap(self.slot_name, confirmed, progress.position)
        if await wal_ends_before(session, progress.position):
            if progress.last_commit is not None:
                # The WAL may soon grow past the offset. Force a history check at that point, even if the
                # server's start time hasn't changed, which happens when a VM is restored together with its
                # memory.
                progress = progress._replace(last_commit=progress.last_commit._replace(server_started=None))
                await self.task.advance(self._events.partition, progress.offset())
            raise ConnectError(DIFFERENT_HISTORY)
        return progress

    async def _snapshot(self, snapshot: Snapshot, *, catches_up: bool) -> _Batches:
        """Yield a snapshot's rows. If `catches_up` is true, first stream the changes up to its position."""
        started_ms = wall_ms()
        watching = asyncio.create_task(snapshot.give_way_to_migrations())
        try:
            if catches_up:
                stream = Stream(
                    self.task,
                    self,
                    self._events,
                    snapshot.progress,
                    retention=self._retention,
                    snapshot=snapshot,
                )
                async with aclosing(stream.batches()) as batches:
                    async for batch in batches:
                        yield batch
                        await self._standby_wait.check_if_due(stream.progress)
                self._standby_wait.warnings.clear()  # reading the rows doesn't depend on a standby
                snapshot.progress = stream.progress

            self._gaps = snapshot.progress.gaps
            reported_ms = 0
            async with aclosing(snapshot.batches()) as batches:
                async for batch in batches:
                    snapshot.progress = self._with_incomplete(snapshot.progress)
                    self._gaps = snapshot.progress.gaps
                    if abs(wall_ms() - reported_ms) >= _ACTIVITY_INTERVAL_MS:
                        reported_ms = wall_ms()
                        self.task.report(snapshot.activity)
                        if snapshot.progress.only and reported_ms - started_ms >= _DELAY_MS_MAX:
                            self._delay = ["Changes to all tables are waiting for a long snapshot to finish."]
                    yield batch
        finally:
            watching.cancel()
            await asyncio.wait([watching])
