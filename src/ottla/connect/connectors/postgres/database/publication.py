"""Creates the publication, and finds out which tables it includes and which are missing."""

import logging
from collections.abc import Collection, Iterator
from typing import Final, NamedTuple
from zlib import crc32

from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.connectors.postgres.config import CaptureConfig, check_for_typos, matches
from ottla.connect.connectors.postgres.database.session import Session, TableUnavailable, identifier, literal
from ottla.connect.connectors.postgres.database.slot import START_ANEW

_log: Final = logging.getLogger("ottla.connect")
_TABLES: Final = """
    SELECT c.oid, nspname, relname, relpersistence = 'u', relkind = 'r' AND NOT relispartition
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind IN ('r', 'p') AND relpersistence <> 't'
        AND c.oid >= 16384 AND nspname <> 'information_schema'
"""
_SCHEMAS: Final = "SELECT nspname FROM pg_namespace"
_PUBLICATION: Final = """
    SELECT puballtables, obj_description(oid, 'pg_publication') FROM pg_publication WHERE pubname = %s
"""
_OWN_COMMENT: Final = "Ottla adds the captured tables to this publication."
"""Marks a publication that this connector created. The string is stored in users' databases, so it must not
change."""
_LINEAGES: Final = """
    SELECT ARRAY(SELECT relid::oid FROM pg_partition_ancestors(oid))
    FROM pg_class WHERE relispartition AND relkind = 'r'
"""
"""For each partition that stores rows, selects its own oid and its ancestors' oids."""
_MEMBERS: Final = """
    SELECT nspname, relname FROM pg_publication p JOIN pg_publication_rel ON p.oid = prpubid
        JOIN pg_class c ON c.oid = prrelid JOIN pg_namespace n ON n.oid = relnamespace
    WHERE pubname = %s
"""
_PARTITIONS: Final = """
    SELECT rn.nspname, r.relname, n.nspname, c.relname
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
        JOIN pg_class r ON r.oid = pg_partition_root(c.oid) JOIN pg_namespace rn ON rn.oid = r.relnamespace
    WHERE c.relispartition AND c.relkind = 'r'
        AND EXISTS (SELECT FROM pg_publication WHERE pubname = %s AND NOT pubviaroot)
"""
_IN_SCHEMA: Final = "relnamespace IN (SELECT pnnspid FROM pg_publication_namespace WHERE pnpubid = p.oid)"
"""Tests whether publication `p` includes a table's schema. Requires PostgreSQL 15."""
_PUBLISHED: Final = """
    WITH p AS (SELECT * FROM pg_publication WHERE pubname = %s),
    member AS (
        SELECT c.oid FROM p, pg_class c
        WHERE relkind IN ('r', 'p') AND relpersistence = 'p' AND c.oid >= 16384
            AND (puballtables OR $in_schema)
        UNION SELECT prrelid FROM p JOIN pg_publication_rel ON prpubid = p.oid
    ),
    descendant AS (
        SELECT c.oid FROM pg_class c, pg_partition_ancestors(c.oid)
        WHERE relispartition AND relid <> c.oid AND relid IN (TABLE member)
    )
    SELECT c.oid, nspname, relname, relreplident::text, relkind = 'p',
        (
            SELECT array_agg(attname::text ORDER BY attnum) FROM pg_attribute
            WHERE attrelid = c.oid AND to_jsonb(r) -> 'prattrs' @> to_jsonb(attnum)
        ),
        CASE WHEN to_jsonb(r) ->> 'prqual' IS NOT NULL THEN r.oid END,
        relreplident = 'f' OR EXISTS (
            SELECT FROM pg_index
            WHERE indrelid = c.oid AND indimmediate
                AND (indisreplident OR indisprimary AND relreplident = 'd')
        ),
        ARRAY(
            SELECT attname::text FROM pg_attribute
            WHERE attrelid = c.oid AND attgenerated <> '' AND NOT attisdropped AND NOT coalesce(
                nullif(to_jsonb(r) -> 'prattrs', 'null') @> to_jsonb(attnum),
                to_jsonb(p) ->> 'pubgencols' = attgenerated::text,
                false
            )
            ORDER BY attnum
        )
    FROM p CROSS JOIN pg_class c JOIN pg_namespace n ON n.oid = relnamespace
        LEFT JOIN pg_publication_rel r ON (prpubid, prrelid) = (p.oid, c.oid) AND NOT $in_schema
    WHERE CASE
        WHEN pubviaroot THEN c.oid IN (TABLE member EXCEPT TABLE descendant)
        WHEN puballtables THEN relkind <> 'p' AND c.oid IN (TABLE member)
        ELSE relkind <> 'p' AND c.oid IN (TABLE member UNION TABLE descendant)
    END
    ORDER BY c.oid
"""
"""Selects the same tables as `pg_publication_tables`.

Unlike that view, this query doesn't wait for each table's lock.
"""
_ROW_FILTER: Final = "SELECT pg_get_expr(prqual, prrelid) FROM pg_publication_rel WHERE oid = %s"


class _Table(NamedTuple):
    oid: int
    schema: str
    name: str
    is_unlogged: bool
    is_plain: bool
    """Whether the table is neither partitioned nor a partition."""


class Published(NamedTuple):
    """A table in the publication."""

    oid: int
    schema: str
    name: str
    identity: str
    is_partitioned: bool
    columns: list[str] | None
    filter_oid: int | None
    """The oid of the table's row in `pg_publication_rel`, if the table has a row filter."""
    has_identity: bool
    unsent_generated: list[str]
    """The generated columns that the log doesn't include.

    PostgreSQL 18 includes stored ones if they are in the column list or, without such a list, if
    `publish_generated_columns` is set.
    """

    def sends(self, column: str) -> bool:
        return column not in self.unsent_generated and (self.columns is None or column in self.columns)


async def published_tables(session: Session, config: CaptureConfig) -> list[Published]:
    query = _PUBLISHED.replace("$in_schema", _IN_SCHEMA if session.version >= 15 else "false")
    return [Published(*row) for row in await session.query(query, config.publication_name)]


async def row_filter(session: Session, table: Published) -> str:
    """Return the SQL condition that selects a table's published rows. May wait for the table's lock."""
    if table.filter_oid is None:
        return "true"
    ((condition,),) = await session.query(_ROW_FILTER, table.filter_oid)
    return str(condition)


async def ensure_publication(session: Session, config: CaptureConfig, *, has_offset: bool) -> None:
    """Create the publication if it is missing.

    The publication must be created before the slot, because the server decodes each change with the
    publication as it was at the time of that change.
    """
    name = identifier(config.publication_name)
    mode = config.publication_autocreate_mode or ("filtered" if config.has_list else "all_tables")
    existing = await session.query(_PUBLICATION, config.publication_name)
    options = " WITH (publish_via_partition_root)" if config.publish_via_partition_root else ""

    if not existing and has_offset:
        raise ConnectError(
            f"The publication {name} does not exist, and a new one would miss the changes since the offset. "
            f"Check publication.name. {START_ANEW}"
        )
    if not existing and mode == "disabled":
        raise ConnectError(f"The publication {name} does not exist. Create it, or change publication.name.")

    if not existing and mode == "all_tables":
        await _define(session, config, f"CREATE PUBLICATION {name} FOR ALL TABLES{options}")
    elif not existing:
        comment = f"COMMENT ON PUBLICATION {name} IS {literal(_OWN_COMMENT)}"
        await _define(session, config, f"CREATE PUBLICATION {name}{options}; {comment}")


async def complete_publication(session: Session, config: CaptureConfig) -> list[str]:
    """Add missing tables to a `filtered` publication, and explain any that remain uncaptured.

    Tables are never removed, because another connector may use the same publication.
    """
    name = config.publication_name
    may_add = await _may_add_tables(session, config)
    wanted = [
        table
        for table in await _tables(session)
        if config.captures_table(table.schema, table.name) or config.is_signal_table(table.schema, table.name)
    ]
    published = await published_tables(session, config)
    members = {*await session.query(_MEMBERS, name), *((table.schema, table.name) for table in published)}
    unpublished = await unpublished_partitions(session, published)

    problems = []
    for oid, schema, table, is_unlogged, is_plain in wanted:
        if (schema, table) in members:
            continue
        add = f"ALTER PUBLICATION {identifier(name)} ADD TABLE ONLY {identifier(schema, table)}"
        not_captured = f"The table {schema}.{table} is not captured"
        # Without an include or exclude list, the operator decides what the publication contains.
        is_named = config.has_list or config.is_signal_table(schema, table)

        if is_unlogged and is_named:
            problems.append(f"{not_captured}. Run: ALTER TABLE {identifier(schema, table)} SET LOGGED;")
        elif may_add and not is_unlogged:
            try:
                await session.probe(add)
            except TableUnavailable as error:
                problems.append(f"{not_captured}. {error} As an administrator, run: {add};")
        elif is_named and (is_plain or oid in unpublished):
            problems.append(f"{not_captured}, because it is not in the publication. Run: {add};")

    unmatched = list(_unmatched("include", config.schema_include_list, config.table_include_list, wanted))
    problems += unmatched
    if unmatched and may_add:
        problems.append(
            "If rows are deleted from a new table before capture finds it, their events are lost. In the "
            f"transaction that creates an outbox, run: ALTER PUBLICATION {identifier(name)} ADD TABLE NAME;"
        )
    return problems + await _lost_partitions(session, config)


async def check_exclusions(session: Session, config: CaptureConfig, matched: Collection[int]) -> list[int]:
    """Raise ConnectError if an exclusion has never matched, because a typo would publish a table's rows.

    `matched` has the checksums of those that once did. Returns the checksums to remember. A pattern with a
    wildcard may be meant for future tables, so it is only logged, unless it just lacks the schema.
    """
    tables = await _tables(session)
    for problem in _unmatched("exclude", config.schema_exclude_list, config.table_exclude_list, tables):
        _log.warning("%s", problem)

    captured = [table for table in tables if config.captures_table(table.schema, table.name)]
    checksums = []
    for patterns, names, published in (
        (
            config.schema_exclude_list,
            [name for (name,) in await session.query(_SCHEMAS)],
            {table.schema for table in captured},
        ),
        (
            config.table_exclude_list,
            [f"{table.schema}.{table.name}" for table in tables],
            {f"{table.schema}.{table.name}" for table in captured},
        ),
    ):
        for pattern in filter(None, patterns):
            if (checksum := crc32(pattern.encode())) in matched or matches([pattern], *names):
                checksums.append(checksum)
            elif not {"*", "+"} & set(pattern) or matches([pattern], *(n.partition(".")[2] for n in names)):
                raise ConnectError(
                    f"The exclusion {pattern} would exclude nothing. Correct or remove it, and write a table "
                    "as SCHEMA.TABLE. For one that doesn't exist yet, end the pattern with .*"
                )
            check_for_typos(pattern, existing=names, published=published)
    return checksums


async def _may_add_tables(session: Session, config: CaptureConfig) -> bool:
    """Return whether we may add tables to the publication.

    If an administrator created the publication, the mode must be set to `filtered` explicitly, because a new
    table can break the publication's subscribers.
    """
    mode = config.publication_autocreate_mode
    for has_all_tables, comment in await session.query(_PUBLICATION, config.publication_name):
        if not has_all_tables:
            return mode == "filtered" or (mode != "disabled" and comment == _OWN_COMMENT)
    return False


async def _tables(session: Session) -> list[_Table]:
    return [_Table(*row) for row in await session.query(_TABLES)]


async def unpublished_partitions(session: Session, published: list[Published]) -> set[int]:
    """Return the oids of the partitions whose changes aren't published, and of their ancestors."""
    oids = {table.oid for table in published}
    return {
        oid for (lineage,) in await session.query(_LINEAGES) if oids.isdisjoint(lineage) for oid in lineage
    }


def _unmatched(
    kind: str, schema_patterns: list[str], table_patterns: list[str], tables: list[_Table]
) -> Iterator[str]:
    """Yield up to two warnings: one for unmatched schema patterns, and one for unmatched table patterns."""
    schemas = {table.schema for table in tables}
    names = [f"{table.schema}.{table.name}" for table in tables]
    if patterns := ", ".join(pattern for pattern in schema_patterns if not matches([pattern], *schemas)):
        yield f"These names in schema.{kind}.list don't match any table: {patterns}."
    if patterns := ", ".join(pattern for pattern in table_patterns if not matches([pattern], *names)):
        yield (
            f"These names in table.{kind}.list don't match any table: {patterns}. Write each name as "
            "SCHEMA.TABLE."
        )


async def _lost_partitions(session: Session, config: CaptureConfig) -> list[str]:
    names = {
        f"{schema}.{name}"
        for schema, name, *partition in await session.query(_PARTITIONS, config.publication_name)
        if config.captures_table(schema, name) and not config.captures_table(*partition)
    }
    return [
        f"Rows of the partitioned table {name} are not captured. Add its partitions to table.include.list, "
        f"or run: ALTER PUBLICATION {identifier(config.publication_name)} SET (publish_via_partition_root);"
        for name in sorted(names)
        if config.table_include_list
    ]


async def _define(session: Session, config: CaptureConfig, statement: str) -> None:
    try:
        await session.query(statement)
    except ConnectError as error:
        if isinstance(error, Retry) or str(error).endswith(("23505).", "42710).")):
            raise Retry(str(error)) from None  # another connector created the publication concurrently
        raise ConnectError(
            f"{error} Ask an administrator to create the publication {config.publication_name}, and set "
            "publication.autocreate.mode=disabled."
        ) from None


async def log_keyless_tables(session: Session, config: CaptureConfig) -> None:
    tables = await published_tables(session, config)
    if names := [f"{table.schema}.{table.name}" for table in tables if not table.has_identity]:
        _log.warning(
            "PostgreSQL rejects updates and deletes on published tables without a primary key, or with a "
            "deferrable one: %s. Give them REPLICA IDENTITY FULL, or remove them from the publication %s.",
            ", ".join(names),
            config.publication_name,
        )
