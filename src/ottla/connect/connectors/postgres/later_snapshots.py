"""Plans the snapshots after the first: of tables that have joined, were migrated, or are requested."""

import logging
from contextlib import suppress
from typing import Final

import msgspec

from ottla.connect.connectors.postgres import inventory
from ottla.connect.connectors.postgres.config import CaptureConfig, matches
from ottla.connect.connectors.postgres.gaps import Gap, find_gaps, with_gaps
from ottla.connect.connectors.postgres.pgoutput import Row
from ottla.connect.connectors.postgres.progress import CaptureProgress
from ottla.connect.connectors.postgres.session import Session

_LSN: Final = """
    SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - '0/0'
"""
_log: Final = logging.getLogger("ottla.connect")


class _SnapshotSignal(msgspec.Struct, rename="kebab", forbid_unknown_fields=True):
    data_collections: list[str]
    type: str = "incremental"


async def plan_snapshot(
    session: Session, config: CaptureConfig, progress: CaptureProgress
) -> CaptureProgress:
    """Return the progress with the current inventory, and with a snapshot of the tables that need one.

    It also has the gaps that no snapshot closes.
    """
    earlier = inventory.decode(progress.inventory)
    await session.query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
    tables = await inventory.read_inventory(session, config, earlier)
    await session.query("COMMIT")
    inventory.check_renames(earlier, tables, config)
    if progress.inventory and progress.table_oid is not None:
        return progress  # the running snapshot ends first
    found = list(find_gaps(earlier, tables, config))
    planned = progress._replace(inventory=inventory.encode(tables), requested=())
    is_automatic = config.snapshot_mode == "initial"
    for oid, table in tables.items() if progress.inventory else ():
        if table is None:
            continue
        cause = inventory.what_happened(oid, table, earlier)
        if await inventory.has_attached_rows(session, table, earlier.get(oid)):
            cause = "migrated"
        is_repairable = cause == "joined" or (cause and config.snapshot_on_migration and table.key)
        if (is_automatic and is_repairable) or oid in progress.requested:
            _log.info("A snapshot reads the table %s (%s).", table.name, cause or "requested")
            planned = planned.with_table(oid, is_repeat=cause != "joined")
        elif cause == "migrated":
            found.append((table.name, "a migration may have changed rows, and no snapshot has read them"))
    if not found:
        return planned
    ((lsn,),) = await session.query(_LSN)
    return planned._replace(gaps=with_gaps(progress.gaps, [Gap(*gap, int(lsn)) for gap in found]))


def after_signal(signal: Row, progress: CaptureProgress) -> CaptureProgress:
    """Apply a row of Debezium's signal table: request a snapshot of its tables, and end their warnings."""
    tables = inventory.decode(progress.inventory)
    oids: list[int] = []
    ended: list[Gap] = []
    with suppress(ValueError, TypeError, msgspec.DecodeError):
        _, kind, data = signal[:3]
        if kind == "execute-snapshot":
            patterns = msgspec.json.decode(data, type=_SnapshotSignal).data_collections
            oids = [oid for oid, table in tables.items() if table and matches(patterns, table.name)]
            ended = [gap for gap in progress.gaps if matches(patterns, gap.table)]
    if not oids and not ended:
        _log.warning(
            "A signal is ignored. Its type must be execute-snapshot, and its data must name captured tables, "
            'without conditions: {"data-collections": ["SCHEMA.TABLE"]}'
        )
    gaps = tuple(gap for gap in progress.gaps if gap not in ended or gap.found_lsn > progress.position)
    return progress._replace(requested=tuple({*progress.requested, *oids}), gaps=gaps)
