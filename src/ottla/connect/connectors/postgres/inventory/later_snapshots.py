"""Plans snapshots for newly captured tables, and for tables that an operator has requested."""

import logging
from collections.abc import Callable
from contextlib import suppress
from typing import Final

import msgspec
from msgspec.structs import replace

from ottla.connect.connectors.postgres.config import CaptureConfig, matches
from ottla.connect.connectors.postgres.database.session import Session, TableUnavailable, identifier
from ottla.connect.connectors.postgres.inventory import inventory
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress
from ottla.connect.connectors.postgres.values.pgoutput import Row

_HAS_POLICY: Final = "SELECT 1 FROM pg_class WHERE oid = %s AND row_security_active(oid)"
_log: Final = logging.getLogger("ottla.connect")


class _SnapshotSignal(msgspec.Struct, rename="kebab", forbid_unknown_fields=True):
    data_collections: list[str]
    type: str = "incremental"


async def plan_snapshot(
    session: Session, config: CaptureConfig, progress: CaptureProgress, *, is_first: bool = False
) -> tuple[CaptureProgress, list[str]]:
    """Schedule a snapshot of the tables that are waiting for one.

    Args:
        is_first: Whether the initial snapshot of all tables is about to start.

    Returns:
        The updated progress, and a message for each table that can't be read yet.
    """
    if progress.table_oid is not None and not is_first:
        return progress, []  # let the running snapshot finish first

    tables = dict(inventory.decode(progress.inventory))
    requested = progress.requested
    progress = progress._replace(requested=())
    problems = []

    for oid, table in tables.items():
        if table is None or table.is_dropped or not (table.is_unread or oid in requested):
            continue
        if problem := await _why_unreadable(session, config, oid, table):
            problems.append(f"The snapshot of {table.name} is waiting. {problem}")
            progress = progress._replace(requested=(*progress.requested, oid))
            continue
        tables[oid] = replace(table, is_unread=False)
        if not is_first:
            _log.info("Taking a snapshot of the table %s.", table.name)
            progress = progress.with_table(oid, is_repeat=not table.is_unread)

    if progress.table_oid is not None:
        progress = progress._replace(inventory=inventory.encode(tables))
    return progress, problems


async def _why_unreadable(
    session: Session, config: CaptureConfig, oid: int, table: inventory.TableState
) -> str | None:
    name = identifier(*table.name.split(".", 1))
    needed = [column for number, column in table.columns.items() if column.is_captured or number in table.key]
    try:
        await session.probe(f"SELECT {', '.join(identifier(c.name) for c in needed)} FROM {name} LIMIT 0")  # noqa: S608
    except TableUnavailable as error:
        user = identifier(config.database_user)
        if error.is_busy:
            return "Another transaction has locked the table. Find it in pg_locks."
        if await session.query(_HAS_POLICY, oid):
            return f"{error} Run: ALTER ROLE {user} BYPASSRLS;"
        schema = identifier(table.name.partition(".")[0])
        return f"{error} Run: GRANT USAGE ON SCHEMA {schema} TO {user}; GRANT SELECT ON {name} TO {user};"
    return None


def with_request(progress: CaptureProgress, is_wanted: Callable[[str], bool]) -> CaptureProgress:
    """Request a snapshot of the captured tables whose names satisfy `is_wanted`."""
    tables = inventory.decode(progress.inventory)
    oids = (oid for oid, table in tables.items() if table and is_wanted(table.name))
    return progress._replace(requested=tuple({*progress.requested, *oids}))


def apply_signal(signal: Row, progress: CaptureProgress) -> CaptureProgress:
    """Handle a row in Debezium's signal table.

    Requests a snapshot of the tables that the row names, and clears their warnings.
    """
    with suppress(ValueError, TypeError, msgspec.DecodeError):
        _, kind, data = signal[:3]
        if kind == "execute-snapshot":
            patterns = msgspec.json.decode(data, type=_SnapshotSignal).data_collections
            ended = [gap for gap in progress.gaps if matches(patterns, gap.table)]
            gaps = tuple(g for g in progress.gaps if g not in ended or g.found_lsn > progress.position)
            after = with_request(progress, lambda name: matches(patterns, name))
            if after.requested or ended:
                return after._replace(gaps=gaps)

    _log.warning(
        "Ignoring a signal. Its type must be execute-snapshot, and its data must name captured tables, "
        'without conditions: {"data-collections": ["SCHEMA.TABLE"]}'
    )
    return progress
