"""Stops capture if events were written to an outbox while it was outside the publication.

PostgreSQL never sends those events, and no snapshot can read them once their rows are deleted. They only
survive in the WAL, so a warning would come too late: the slot must stay until an operator has recovered them.

The stop is stored as a gap, which only `dismiss` clears.
"""

from typing import Final, NamedTuple

from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.publication import published_tables, unpublished_partitions
from ottla.connect.connectors.postgres.database.session import Session, TableUnavailable
from ottla.connect.connectors.postgres.inventory.inventory import decode
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress
from ottla.ottla_command import portable_command

MISSED_EVENTS: Final = "it was written outside the publication"
"""The reason of the gap. Offsets store it, so it must not change."""
_OUTBOXES: Final = """
    SELECT c.oid, nspname, relname, relkind = 'r' AND NOT relispartition, EXISTS (
        SELECT FROM pg_publication_rel entry JOIN pg_publication p ON p.oid = prpubid
            JOIN pg_attribute created ON (attrelid, attnum) = (prrelid, -1)
        WHERE pubname = %s AND prrelid = c.oid AND NOT entry.xmin = created.xmin
    )
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind IN ('r', 'p') AND relpersistence = 'p'
        AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attname = ANY(%s))
"""
"""Selects the tables with a routing column, and whether each was published after its creation."""
_WAS_WRITTEN: Final = """
    SELECT 1 FROM (SELECT %s::oid UNION SELECT relid FROM pg_partition_tree(%s::oid)) part (oid)
    WHERE pg_relation_size(oid) > 0 OR pg_stat_get_tuples_inserted(oid) > 0
"""


class Outbox(NamedTuple):
    """A table that the settings select, and that an `EventRouter` can route."""

    oid: int
    name: str
    is_published: bool
    has_joined_late: bool


async def find_outboxes(session: Session, config: CaptureConfig) -> list[Outbox]:
    if not config.route_columns:
        return []

    published = await published_tables(session, config)
    members = {table.oid for table in published}
    partitions = await unpublished_partitions(session, published)
    rows = await session.query(_OUTBOXES, config.publication_name, config.route_columns)
    return [
        Outbox(oid, f"{schema}.{table}", oid in members if is_plain else oid not in partitions, is_late)
        for oid, schema, table, is_plain, is_late in rows
        if config.captures_table(schema, table)
    ]


async def check_outboxes(
    session: Session, outboxes: list[Outbox], progress: CaptureProgress
) -> CaptureProgress:
    """Add a gap for each outbox that may have missed events since the inventory was read."""
    earlier = decode(progress.inventory)
    former_names = {table.name for table in earlier.values() if table} | {gap.table for gap in progress.gaps}

    for oid, name, is_published, has_joined_late in outboxes if progress.inventory else ():
        if oid in earlier and name not in former_names:
            continue  # the settings have only just selected an old table, whose past was never wanted
        is_suspect = not is_published or (has_joined_late and not earlier.get(oid))
        if is_suspect and oid not in progress.stopped and await _was_written(session, oid):
            progress = progress.with_gap(name, MISSED_EVENTS)._replace(stopped=(*progress.stopped, oid))
    return progress


async def _was_written(session: Session, oid: int) -> bool:
    try:
        return bool(await session.probe(_WAS_WRITTEN, oid, oid))
    except TableUnavailable:
        return True


def describe_stop(connector: str, progress: CaptureProgress) -> str | None:
    """Explain why capture must not continue, or return None if it may."""
    table = next((gap.table for gap in progress.gaps if gap.reason == MISSED_EVENTS), None)
    return table and (
        f"Capture has stopped, because the outbox {table} may have been written outside the publication, and "
        "PostgreSQL doesn't send such events. Keep the slot, which still holds them, and follow the steps "
        'under "Recover the events of a recreated outbox" in the CDC guide. Once no event is missing, run '
        f"`{portable_command('connect', 'dismiss', connector, table)}`."
    )
