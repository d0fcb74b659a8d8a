"""Decides which records and warnings a streamed change produces.

An interrupted snapshot resumes with a newer view of the tables, so the rows that it has already read may be
out of date. A stream therefore runs first, up to the position of the newer view, and shares the work with the
snapshot.

Invariants:

- Every change to a row that was already read is emitted. Updates to unread rows are left to the snapshot.
- An insert is skipped only if the snapshot will read its key.
- Deletes and truncates are never left to the snapshot, which can't remove a row. After a crash or a Kafka
  restore, a copy may contain rows that the offset counts as unread.

For example, a snapshot stopped at key 5. We emit an update to row 3 and skip one to row 8. If row 9 was
inserted and deleted again, we emit both changes. Skipping everything above key 5 would be simpler, but would
lose outbox events, whose rows are gone before a snapshot can see them.
"""

from typing import Final

from ottla.connect.api.records import SourceRecord
from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.batch_session import BatchSession
from ottla.connect.connectors.postgres.inventory.later_snapshots import apply_signal
from ottla.connect.connectors.postgres.inventory.outboxes import count_unread_event
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress
from ottla.connect.connectors.postgres.large_values import (
    LargeValues,
    omitted_columns,
    with_placeholder_warning,
)
from ottla.connect.connectors.postgres.relations import StreamedTable
from ottla.connect.connectors.postgres.row_lookup import is_in_table
from ottla.connect.connectors.postgres.snapshot import Snapshot
from ottla.connect.connectors.postgres.values.events import Events, Place, completed
from ottla.connect.connectors.postgres.values.pgoutput import TableChange

_REMOVALS: Final = frozenset({"d", "t"})
"""The `op` codes for delete and truncate."""
_ALL_OPERATIONS: Final = _REMOVALS | {"c", "u"}


class ChangeHandler:
    """Handles one change at a time. `snapshot` is the snapshot that follows the stream, if any."""

    def __init__(
        self, config: CaptureConfig, events: Events, queries: BatchSession, *, snapshot: Snapshot | None
    ) -> None:
        self._config = config
        self._events = events
        self._queries = queries
        self._snapshot = snapshot
        self.large_values = LargeValues(queries)

    async def handle(
        self, streamed: StreamedTable, change: TableChange, *, place: Place, progress: CaptureProgress
    ) -> tuple[list[SourceRecord], CaptureProgress]:
        """Return the records for a change, together with the updated progress.

        The progress includes any new warning or snapshot request.
        """
        name = streamed.name
        if streamed.is_signal_table and change.op == "c":
            progress = apply_signal(change.new or [], progress)
        if (table := streamed.table) is None:
            if streamed.refusal:
                self._config.check_can_skip_table(name, streamed.refusal)
                progress = progress.with_gap(name, f"its changes were left out: {streamed.refusal}")
            return [], progress

        if change.op == "t" and "t" in self._config.skipped_operations and not streamed.is_routed:
            progress = progress.with_gap(name, "it was truncated, and skipped.operations has t")

        message = change
        change = completed(message)
        if streamed.has_deferrable_key and table.changes_key(change):
            progress = progress.with_gap(name, "its deferrable key was updated, so a copy may lack rows")

        skips_new_row = await self._is_left_to_snapshot(streamed, change, xid=place.xid, progress=progress)
        if streamed.is_outbox and not skips_new_row and await self._is_unread(streamed, change, progress):
            progress = count_unread_event(name, change.op, progress)

        if not skips_new_row and omitted_columns(table, change):
            rereads = self._rereads(streamed, change)
            if rereads or table.changes_key(change):
                change = await self.large_values.fill(table, message, place.xid)
            if rereads and omitted_columns(table, change):
                progress = with_placeholder_warning(progress, table)

        operations = _REMOVALS if skips_new_row else _ALL_OPERATIONS
        return self._events.of(table, change, place, progress.offset(), operations), progress

    def _rereads(self, streamed: StreamedTable, change: TableChange) -> bool:
        """Return whether a change reaches readers that don't expect a placeholder."""
        is_dropped = streamed.is_routed or change.op in self._config.skipped_operations
        return self._config.unavailable_value_placeholder is None and not is_dropped

    async def _is_left_to_snapshot(
        self, streamed: StreamedTable, change: TableChange, *, xid: int, progress: CaptureProgress
    ) -> bool:
        """Return whether to skip a change's new row because the following snapshot will read it."""
        table = streamed.table
        if table is None or change.new is None:
            return False

        if streamed.is_unread and change.oid not in progress.requested:
            return change.op != "c" or await is_in_table(await self._queries.get(), table, change.new, xid)
        if self._snapshot is None or change.oid in progress.repeated:
            return False
        if change.op == "c":
            return await self._snapshot.will_read(table, change.new)
        return not await self._snapshot.has_passed(table, change.new)

    async def _is_unread(
        self, streamed: StreamedTable, change: TableChange, progress: CaptureProgress
    ) -> bool:
        """Return whether a change is to a row that its table's first snapshot hasn't reached."""
        if streamed.is_unread:
            return True
        if self._snapshot is None or streamed.table is None or change.oid in progress.repeated:
            return False
        if (row := change.new or change.old) is None:  # a truncate
            return not progress.has_passed(change.oid)
        return not await self._snapshot.has_passed(streamed.table, row)
