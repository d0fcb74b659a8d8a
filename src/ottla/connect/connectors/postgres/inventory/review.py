"""Compares the inventory with the catalog, to find newly captured tables and reasons for warnings."""

from collections.abc import AsyncIterator, Iterator
from typing import Final, NamedTuple

from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.session import Session
from ottla.connect.connectors.postgres.inventory import inventory
from ottla.connect.connectors.postgres.inventory.gaps import Gap, with_gaps
from ottla.connect.connectors.postgres.inventory.inventory import Inventory
from ottla.connect.connectors.postgres.inventory.migrations import Migrations
from ottla.connect.connectors.postgres.inventory.outboxes import check_outboxes, find_outboxes
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress

GONE: Final = "it was dropped or renamed, or has left the publication"
_OLDEST_XID: Final = "SELECT txid_snapshot_xmin(txid_current_snapshot())"
_LSN: Final = """
    SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - '0/0'
"""


class Review(NamedTuple):
    """The result of comparing the inventory with the catalog."""

    progress: CaptureProgress
    """The progress, updated with the current inventory and any new gaps."""
    refusals: dict[int, str]
    """The reason why each table's changes must be skipped, keyed by oid."""


async def review_tables(session: Session, config: CaptureConfig, progress: CaptureProgress) -> Review:
    earlier = inventory.decode(progress.inventory)
    await session.query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
    ((oldest_xid,),) = await session.query(_OLDEST_XID)
    tables = await inventory.read_inventory(session, config, earlier)
    outboxes = await find_outboxes(session, config)
    await session.query("COMMIT")

    for outbox in outboxes:
        if not outbox.is_published:
            tables.pop(outbox.oid, None)  # so that it still counts as new when it is written to

    refusals = {}
    for oid, old in earlier.items():
        if refusal := inventory.describe_unsafe_rename(old, tables.get(oid), config):
            refusals[oid] = refusal
            tables[oid] = old  # so that the next review finds the rename again

    new_gaps = [*_gone(earlier, tables, config), *_returned(progress, tables), *_generated(earlier, tables)]
    new_gaps += [gap async for gap in _compare(session, config, progress, tables)]

    # The operator has dealt with the outboxes that stopped capture, so their migration needs no warning.
    recovered = {oid: table.name for oid in progress.stopped if (table := tables.get(oid))}
    new_gaps = [gap for gap in new_gaps if gap[0] not in recovered.values()]
    progress = await check_outboxes(session, outboxes, progress)
    progress = progress._replace(stopped=tuple(oid for oid in progress.stopped if oid not in recovered))

    uncaptured = (oid for oid, table in tables.items() if table is None)
    former = tuple(oid for oid in uncaptured if earlier.get(oid) or oid in progress.former)
    progress = progress._replace(inventory=inventory.encode(tables), checked_xid=oldest_xid, former=former)
    if new_gaps:
        ((lsn,),) = await session.query(_LSN)
        progress = progress._replace(gaps=with_gaps(progress.gaps, [Gap(*gap, int(lsn)) for gap in new_gaps]))
    return Review(progress, refusals)


def _gone(earlier: Inventory, tables: Inventory, config: CaptureConfig) -> Iterator[tuple[str, str]]:
    for oid, old in earlier.items():
        if old and not old.is_dropped and config.captures_table(*old.name.split(".", 1)):
            table = tables.get(oid)
            if table is None or table.is_dropped or table.name != old.name:
                yield old.name, GONE


def _returned(progress: CaptureProgress, tables: Inventory) -> Iterator[tuple[str, str]]:
    for table in filter(None, map(tables.get, progress.former)):
        yield table.name, "it was not captured for a while, so a copy may have rows that are gone"


def _generated(earlier: Inventory, tables: Inventory) -> Iterator[tuple[str, str]]:
    for oid, table in tables.items():
        known = old.generated if (old := earlier.get(oid)) else []
        if table and (columns := [column for column in table.generated if column not in known]):
            yield table.name, f"PostgreSQL does not send its generated column {', '.join(columns)}"


async def _compare(
    session: Session, config: CaptureConfig, progress: CaptureProgress, tables: Inventory
) -> AsyncIterator[tuple[str, str]]:
    """Yield a table name and a reason for each warning, and mark newly captured tables as unread."""
    earlier = inventory.decode(progress.inventory)
    migrations = Migrations(session, config, progress.checked_xid)
    copied = {gap.table for gap in progress.gaps if gap.reason == GONE}
    copied |= {old.name for old in earlier.values() if old}

    for oid, table in tables.items():
        if table is None or table.is_dropped or table == (old := earlier.get(oid)):
            continue
        if old is not None:
            async for reason in migrations.differences(old, table):
                yield table.name, reason
        elif not progress.inventory:
            table.is_unread = progress.table_oid is not None
        elif table.name in copied:  # a snapshot would repeat the rows that a migration moved here
            yield table.name, "it has replaced a table of this name, so rows and deletes may be missing"
        elif await migrations.has_joined_late(table):
            # A new table's rows count as changes, so we must deliver them in every snapshot.mode.
            table.is_unread = config.takes_snapshots or await migrations.is_new(oid)
            yield table.name, "it has joined the publication late, so earlier events may be missing"
        elif oid in earlier:
            table.is_unread = config.takes_snapshots
        elif await migrations.was_migrated(table):
            yield table.name, "it was migrated soon after it was created"
