"""Plans the snapshots after the first: of tables that have joined, were migrated, or are requested."""

import logging
from typing import Final

import msgspec

from ottla.connect.connectors.postgres import inventory
from ottla.connect.connectors.postgres.config import CaptureConfig, matches
from ottla.connect.connectors.postgres.pgoutput import Row
from ottla.connect.connectors.postgres.progress import CaptureProgress
from ottla.connect.connectors.postgres.session import Session

_log: Final = logging.getLogger("ottla.connect")


class _SnapshotSignal(msgspec.Struct, rename="kebab", forbid_unknown_fields=True):
    data_collections: list[str]
    type: str = "incremental"


async def plan_snapshot(
    session: Session, config: CaptureConfig, progress: CaptureProgress
) -> CaptureProgress:
    """Return the progress with the current inventory, and with a snapshot of the tables that need one."""
    earlier = inventory.decode(progress.inventory)
    await session.query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
    tables = await inventory.read_inventory(session, config, earlier)
    await session.query("COMMIT")
    inventory.check_renames(earlier, tables, config)
    if progress.inventory and progress.table_oid is not None:
        return progress  # the running snapshot ends first
    planned = progress._replace(inventory=inventory.encode(tables), requested=())
    if not progress.inventory:
        return planned
    is_automatic = config.snapshot_mode == "initial"
    for oid, table in tables.items():
        if table is None:
            continue
        cause = inventory.what_happened(oid, table, earlier) if is_automatic else None
        is_repaired = cause == "migrated" and config.snapshot_on_migration and table.has_key
        if cause == "joined" or is_repaired or oid in progress.requested:
            _log.info("A snapshot reads the table %s (%s).", table.name, cause or "requested")
            planned = planned.with_table(oid, is_repeat=cause != "joined")
        elif cause:
            _log.warning(
                "A migration may have changed rows of %s without events. The table is not read again, "
                "because it has no key or snapshot.on.migration is false. A signal can request a snapshot.",
                table.name,
            )
    return planned


def requested_tables(signal: Row, progress: CaptureProgress) -> list[int]:
    """Return the oids of the captured tables that a row of Debezium's signal table wants a snapshot of."""
    tables = inventory.decode(progress.inventory)
    try:
        _, kind, data = signal[:3]
        patterns = msgspec.json.decode(data, type=_SnapshotSignal).data_collections
        oids = [oid for oid, table in tables.items() if table and matches(patterns, table.name)]
    except (ValueError, TypeError, msgspec.DecodeError):
        oids = []
    if oids and kind == "execute-snapshot":
        return oids
    _log.warning(
        "A signal is ignored. Its type must be execute-snapshot, and its data must name captured tables, "
        'without conditions: {"data-collections": ["SCHEMA.TABLE"]}'
    )
    return []
