"""Detects migrations that can leave a copy out of step with its table, as they emit no change events.

We would rather warn needlessly than miss a problem. Where the catalog can't tell a harmless rewrite from a
real one, we sample a few rows: VACUUM FULL preserves each row's `xmin`, whereas ALTER TABLE and a reload
write every row afresh.
"""
# ruff: noqa: S608  # names come from the catalog, and are quoted

from collections.abc import AsyncIterator, Iterable, Iterator
from typing import Final

from ottla.connect.connectors.postgres.config import CaptureConfig, matches
from ottla.connect.connectors.postgres.database.session import Session, TableUnavailable, identifier
from ottla.connect.connectors.postgres.inventory.inventory import Entry, Storage, TableState

_SAMPLE_ROWS: Final = 1_000
_CREATION: Final = """
    SELECT xmin::text::int8, pg_relation_size(attrelid) > 0 OR pg_stat_get_tuples_inserted(attrelid) > 0
    FROM pg_attribute WHERE attrelid = %s AND attnum = -1
"""
"""Selects the transaction that created a table, and whether the table has ever contained a row."""
_IS_CREATED_SINCE: Final = """
    SELECT 1 FROM pg_attribute WHERE attrelid = %s AND attnum = -1 AND age(xmin) BETWEEN 0 AND age(%s::xid)
"""
_XIDS: Final = 2**32


class Migrations:
    """Compares two states of a table to find out how it was migrated.

    Args:
        checked_xid: Every transaction before this one had finished when the earlier state was read.
    """

    def __init__(self, session: Session, config: CaptureConfig, checked_xid: int) -> None:
        self._session = session
        self._config = config
        self._checked_xid = checked_xid

    async def differences(self, old: TableState, table: TableState) -> AsyncIterator[str]:
        """Yield each reason why a downstream copy may no longer match the table."""
        if old.name != table.name:
            yield f"the topic of {old.name} has its earlier rows"
        if _has_other_publication(old, table):
            yield "its publication was altered, so changes may be missing"

        kept = {oid for oid, part in table.storage.items() if _is_same(old.storage.get(oid), part)}
        # An outbox has no copy that could keep its removed rows, and emptying it is routine.
        has_copy = not self._config.is_routed([column.name for column in table.columns.values()])
        if has_copy and old.storage.keys() - kept:
            yield "a partition was detached or dropped"
        for oid in table.storage.keys() - kept:
            part = table.storage[oid]
            if await self._has_earlier_rows(oid, part, [part.attached] if part.attached else []):
                yield "a partition was attached with its rows"
                break

        added = [column.name for number, column in table.columns.items() if number not in old.columns]
        moved = [table.storage[oid] for oid in kept if table.storage[oid].file != old.storage[oid].file]
        rewritten = [part for part in moved if not await self._has_old_row(part, added)]
        logs_all = old.is_listed and table.is_listed and table.publication.has_truncates
        if has_copy and any(part.attached or not logs_all for part in rewritten):
            yield "it was rewritten, and may have been truncated or unlogged"

        reasons = list(self._of_columns(old, table, is_rewritten=bool(rewritten)))
        for reason in reasons if reasons and await self._has_rows(table) else ():
            yield reason
        if any(
            column.is_captured and not column.is_hidden and table.columns[number].is_hidden
            for number, column in old.columns.items()
        ):
            yield "a column is now hidden, but earlier records have its clear values"

    async def has_joined_late(self, table: TableState) -> bool:
        """Return whether a table already had rows when it was added to the publication."""
        for oid, part in table.storage.items():
            if await self._has_earlier_rows(oid, part, [*table.entries, *filter(None, [part.attached])]):
                return True
        return False

    async def is_new(self, oid: int) -> bool:
        """Return whether a table was created since the last check."""
        return bool(await self._session.query(_IS_CREATED_SINCE, oid, str(self._checked_xid % _XIDS)))

    async def was_migrated(self, table: TableState) -> bool:
        """Return whether the rows of a new table may have changed without events since it was created."""
        is_rewritten = any(part.file != oid for oid, part in table.storage.items())
        has_new_column = any(column.has_missing_value for column in table.columns.values())
        return (is_rewritten or has_new_column) and await self._has_rows(table)

    def _of_columns(self, old: TableState, table: TableState, *, is_rewritten: bool) -> Iterator[str]:
        if table.key != old.key:
            yield "its key was replaced, so a copy may have each row twice"

        key_patterns = self._config.key_patterns(table.name)
        for number, column in table.columns.items():
            before = old.columns.get(number)
            names = [column.name, (before or column).name]
            is_key = number in table.key or matches(key_patterns, *names)
            was_captured = before is not None and before.is_captured
            if before is not None and before.name != column.name and (is_key or was_captured):
                yield f"the column {before.name} was renamed to {column.name}"
            elif not column.is_captured and not is_key:
                continue
            elif before is None:
                yield from _new_column_differences(number, old, table, is_rewritten=is_rewritten)
            elif is_rewritten and column.version != before.version:
                twice = ", so a copy may have each row twice" * is_key
                yield f"the column {column.name} may have been converted{twice}"
            elif not set(before.type_parts) <= set(column.type_parts):
                yield f"the enum or composite type of the column {column.name} was altered"
            elif (column.is_captured and not was_captured) or (before.is_hidden and not column.is_hidden):
                yield f"earlier records lack the values of the column {column.name}"

    async def _has_rows(self, table: TableState) -> bool:
        for part in table.storage.values():
            if await self._returns_rows(f"SELECT 1 FROM ONLY {part.name} LIMIT 1", if_unknown=True):
                return True
        return False

    async def _has_old_row(self, part: Storage, added_columns: Iterable[str]) -> bool:
        """Return whether any row is unchanged since the last check.

        An unchanged row shows that a rewrite only moved the rows.
        """
        is_old = f"age(xmin) > age('{self._checked_xid % _XIDS}'::xid)"
        nulls = "".join(f" AND num_nulls({identifier(name)}) = 1" for name in added_columns)
        sample = f"SELECT {is_old}{nulls} AS is_old FROM ONLY {part.name} LIMIT {_SAMPLE_ROWS}"
        return await self._returns_rows(f"SELECT 1 FROM ({sample}) s WHERE is_old LIMIT 1", if_unknown=False)

    async def _has_earlier_rows(self, oid: int, part: Storage, entries: list[Entry]) -> bool:
        """Return whether rows may have been written before one of `entries` was added to the catalog."""
        try:
            rows = await self._session.probe(_CREATION, oid) if entries else []
        except TableUnavailable:
            return True
        if not rows or not rows[0][1]:
            return False

        created_xid = rows[0][0]
        if any(0 < (entry.xid - created_xid) % _XIDS < _XIDS // 2 for entry in entries):
            return True

        command = max((entry.command for entry in entries if entry.xid == created_xid), default=0)
        sample = f"SELECT xmin, cmin FROM ONLY {part.name} LIMIT {_SAMPLE_ROWS}"
        is_earlier = f"xmin = '{created_xid}' AND cmin::text::int8 < {command}"
        return await self._returns_rows(
            f"SELECT 1 FROM ({sample}) s WHERE {is_earlier} LIMIT 1", if_unknown=True
        )

    async def _returns_rows(self, query: str, *, if_unknown: bool) -> bool:
        try:
            return bool(await self._session.probe(query))
        except TableUnavailable:
            return if_unknown


def _new_column_differences(
    number: int, old: TableState, table: TableState, *, is_rewritten: bool
) -> Iterator[str]:
    column = table.columns[number]
    follows_unseen = any(other not in table.columns for other in range(old.column_count + 1, number))
    was_generated = number <= old.column_count

    if follows_unseen or any(column.name == other.name for other in old.columns.values()):
        yield f"the new column {column.name} may have the name of a dropped one, whose values a copy has"
    elif column.has_missing_value or is_rewritten or was_generated:
        yield f"existing rows may have a value in the new column {column.name}"


def _is_same(old: Storage | None, part: Storage) -> bool:
    return old is not None and _xids(old.attached) == _xids(part.attached)


def _has_other_publication(old: TableState, table: TableState) -> bool:
    before = old.publication
    if before.owner != table.publication.owner:  # a change of owner explains the new version
        before = before._replace(version=table.publication.version, owner=table.publication.owner)
    return before != table.publication or not _xids(*old.entries) <= _xids(*table.entries)


def _xids(*entries: Entry | None) -> set[int]:
    """Return only the entries' transaction ids, because command ids differ on a standby."""
    return {entry.xid for entry in entries if entry}
