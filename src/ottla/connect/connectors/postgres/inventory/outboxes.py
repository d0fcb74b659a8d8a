"""Stops capture if an outbox has events that it can no longer deliver.

This happens in two ways:

- The events were written while the outbox was outside the publication, so PostgreSQL never sends them. No
  snapshot can read them once their rows are deleted. They only survive in the WAL, so a warning would come
  too late: the slot must stay until an operator has recovered them.
- A row was left to a snapshot, and was deleted before the snapshot could read it. Sending every insert at
  once would avoid some of these losses, but new events would then overtake the older ones in the table.

The stop is stored as a gap, which only `dismiss` clears.
"""

from typing import Final, NamedTuple

from ottla.connect.connectors.postgres.config import CaptureConfig
from ottla.connect.connectors.postgres.database.publication import published_tables, unpublished_partitions
from ottla.connect.connectors.postgres.database.session import Session, TableUnavailable
from ottla.connect.connectors.postgres.inventory.inventory import decode
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress
from ottla.ottla_command import portable_command

_UNPUBLISHED: Final = "it was written outside the publication"
_DELETED_UNREAD: Final = "rows were deleted before the snapshot read them"
STOPS: Final = {
    _UNPUBLISHED: (
        "the outbox {table} may have been written outside the publication, and PostgreSQL doesn't send such "
        'events. Keep the slot, which still holds them, and follow the steps under "Recover the events of a '
        'recreated outbox" in the CDC guide.'
    ),
    _DELETED_UNREAD: (
        "rows of the outbox {table} were deleted before the snapshot could read them, so their events may "
        "never have been sent. Compare the topic with the service's own data, and insert the missing events "
        "again."
    ),
}
"""The explanation for each reason of a gap that stops capture. Offsets store the reasons, so they must not
change."""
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
            progress = progress.with_gap(name, _UNPUBLISHED)._replace(stopped=(*progress.stopped, oid))
    return progress


async def _was_written(session: Session, oid: int) -> bool:
    try:
        return bool(await session.probe(_WAS_WRITTEN, oid, oid))
    except TableUnavailable:
        return True


def count_unread_event(table: str, op: str, progress: CaptureProgress) -> CaptureProgress:
    """Account for a streamed change to an outbox row that no snapshot has read.

    If the stream sends such a row's insert, the row is already gone, so its delete follows. Any further
    delete removes an event that was never sent, and so may a truncate.
    """
    early_events = progress.early_events + {"c": 1, "d": -1}.get(op, 0)
    if early_events < 0 or op == "t":
        return progress.with_gap(table, _DELETED_UNREAD)
    return progress._replace(early_events=early_events)


def describe_stop(connector: str, progress: CaptureProgress) -> str | None:
    """Explain why capture must not continue, or return None if it may."""
    gap = next((gap for gap in progress.gaps if gap.reason in STOPS), None)
    return gap and (
        f"Capture has stopped, because {STOPS[gap.reason].format(table=gap.table)} Once no event is missing, "
        f"run `{portable_command('connect', 'dismiss', connector, gap.table)}`."
    )
