"""The inventory of tables and columns that the records in Kafka reflect.

PostgreSQL's log doesn't contain events for schema migrations. To detect migrations, we store an inventory of
the tables in the offset, and `review.py` periodically compares the inventory with the catalog.
"""

import zlib
from base64 import b64decode, b64encode
from collections.abc import Collection, Iterable
from functools import lru_cache
from typing import Final, NamedTuple
from zlib import crc32

import msgspec
from msgspec.structs import replace

from ottla.connect.api.errors import ConnectError
from ottla.connect.connectors.postgres.config import CaptureConfig, matches
from ottla.connect.connectors.postgres.database.publication import published_tables
from ottla.connect.connectors.postgres.database.session import Session

PARENTS: Final = """ARRAY(
    WITH RECURSIVE up (oid, depth) AS (
        SELECT inhparent, 1 FROM pg_inherits WHERE inhrelid = c.oid
        UNION SELECT inhparent, depth + 1 FROM pg_inherits JOIN up ON inhrelid = up.oid
    )
    SELECT nspname || '.' || p.relname
    FROM up JOIN pg_class p USING (oid) JOIN pg_namespace n ON n.oid = p.relnamespace ORDER BY depth, p.oid
)"""
"""Selects the names of table `c`'s ancestors, through partitioning or inheritance, with the root last."""
_TYPE_PARTS: Final = """
    WITH RECURSIVE part (oid, fact) AS (
        SELECT a.atttypid, NULL::text COLLATE "C"
        UNION SELECT inside.* FROM part JOIN pg_type t USING (oid), LATERAL (
            VALUES (t.typelem, NULL), (t.typbasetype, NULL)
            UNION ALL SELECT rngsubtype, NULL FROM pg_range WHERE rngtypid = t.oid
            UNION ALL SELECT atttypid, string_agg(attnum::text, ' ') OVER (
                ORDER BY attnum ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING
            )
            FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0 AND NOT attisdropped
            UNION ALL SELECT 0, concat_ws(' ', oid, enumlabel) FROM pg_enum WHERE enumtypid = t.oid
        ) inside
    )
    SELECT DISTINCT fact FROM part WHERE fact IS NOT NULL ORDER BY 1
"""
"""Selects the enum labels and composite layouts used anywhere in the type of column `a`."""
_ENTRIES: Final = """
    SELECT xmin, cmin FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = ANY(up.oids)
    UNION ALL SELECT xmin, cmin FROM pg_inherits
    WHERE inhrelid = ANY(up.oids) AND c.relispartition AND NOT p.puballtables
"""
"""Selects the catalog rows that make table `c` a member of publication `p`."""
_SCHEMA_ENTRIES: Final = """
    UNION ALL SELECT entry.* FROM pg_publication_namespace s
        JOIN pg_depend d ON (refclassid, refobjid) = ('pg_namespace'::regclass, pnnspid),
        LATERAL (VALUES (s.xmin, s.cmin), (d.xmin, d.cmin)) entry
    WHERE pnpubid = p.oid AND classid = 'pg_class'::regclass AND objid = ANY(up.oids)
"""
"""Extends `_ENTRIES` to cover published schemas, which were added in PostgreSQL 15."""
_TABLES: Final = f"""
    SELECT c.oid, c.relnatts,
        json_build_array(p.xmin::text, pubowner::int8, pubinsert, pubupdate, pubdelete, pubtruncate),
        (SELECT json_agg(json_build_array(xmin::text::int8, cmin::text::int8)) FROM ($entries) entry),
        EXISTS (SELECT FROM pg_publication_rel WHERE (prpubid, prrelid) = (p.oid, c.oid)),
        coalesce((
            SELECT indkey::int2[] FROM pg_index WHERE indrelid = c.oid AND (indisreplident OR indisprimary)
            ORDER BY indisreplident DESC LIMIT 1
        ), '{{}}'),
        (
            SELECT json_object_agg(part.oid, json_build_array(
                part.oid::regclass::text, relfilenode::int8,
                CASE WHEN part.oid <> c.oid THEN ARRAY[i.xmin::text::int8, i.cmin::text::int8] END
            ) ORDER BY part.oid)
            FROM pg_class part LEFT JOIN pg_inherits i ON inhrelid = part.oid AND relispartition
            WHERE part.oid = ANY(down.oids) AND relkind = 'r'
        ),
        {PARENTS},
        (
            SELECT json_agg(json_build_array(
                attnum, attname, attnotnull, a.xmin::text,
                EXISTS (
                    SELECT FROM pg_attribute
                    WHERE attrelid = ANY(down.oids) AND attname = a.attname AND atthasmissing
                ),
                CASE WHEN atttypid >= 16384 THEN ARRAY({_TYPE_PARTS}) ELSE '{{}}' END
            ) ORDER BY attnum)
            FROM pg_attribute a
            WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
        )
    FROM pg_class c JOIN pg_publication p ON pubname = %s,
        LATERAL (SELECT c.oid || ARRAY(SELECT relid::oid FROM pg_partition_ancestors(c.oid)) AS oids) up,
        LATERAL (SELECT ARRAY(
            WITH RECURSIVE tree (oid) AS (
                SELECT c.oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = tree.oid
                WHERE c.relkind = 'p'
            ) TABLE tree
        ) AS oids OFFSET 0) down
    WHERE c.oid = ANY(%s::oid[])
"""  # noqa: S608
"""This query avoids `pg_partition_tree`, because that function locks tables and a migration could block
it."""
_ALL_TABLES: Final = """
    SELECT oid FROM pg_class WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND oid >= 16384 ORDER BY 1
"""


class Entry(NamedTuple):
    """Identifies when a catalog row was written, by transaction and by command within that transaction."""

    xid: int
    command: int


class PublicationState(NamedTuple):
    """The publication's options."""

    version: str
    """The transaction that last wrote the options.

    The version changes even if an option is turned off and then on again.
    """
    owner: int
    has_inserts: bool
    has_updates: bool
    has_deletes: bool
    has_truncates: bool


class Storage(NamedTuple):
    """A plain table or a partition."""

    name: str
    """The table's name in the form that SQL statements need."""
    file: int
    """The table's `relfilenode`, which changes with every rewrite or TRUNCATE."""
    attached: Entry | None
    """When the partition was attached, if its parent table is published as a whole."""


class ColumnState(msgspec.Struct, array_like=True, kw_only=True):
    """The definition of a column."""

    name: str
    version: str
    """The transaction that last wrote the definition. This only matters if the table was also rewritten."""
    has_missing_value: bool
    """Whether rows that predate the column were given its default value."""
    type_parts: list[str]
    """The enum labels and composite layouts in the column's type.

    If a label or layout disappears, the column's values have changed.
    """
    is_required: bool
    """Whether the column has been NOT NULL ever since capture began. If not, its field is optional."""
    is_captured: bool
    is_hidden: bool
    """Whether a setting masks or excludes the column."""


class TableState(msgspec.Struct, array_like=True, kw_only=True):
    """The definition of a captured table."""

    name: str
    publication: PublicationState
    entries: list[Entry]
    """The catalog rows that put the table in the publication. If one is removed or replaced, changes may have
    been missed."""
    is_listed: bool
    """Whether the publication lists the table explicitly. A listed table can't be made unlogged."""
    key: list[int]
    """The column numbers of the primary key or replica identity."""
    generated: list[str]
    """The generated columns that the settings would capture, but that PostgreSQL's log doesn't include."""
    storage: dict[int, Storage]
    """The table's storage, by oid: either the table itself, or its partitions if it is published as a
    whole."""
    column_count: int
    """The highest column number so far. It includes dropped and generated columns."""
    columns: dict[int, ColumnState]
    """The columns, keyed by column number. These numbers survive a rename and are never reused."""
    parents: list[str]
    """The tables whose settings also apply to this table. See `former_parents`."""
    is_unread: bool = False
    """Whether the table is newly captured and its first snapshot hasn't started yet."""
    is_dropped: bool = False
    """Whether the table was dropped, and is only kept to remember its parents. See `read_inventory`."""

    def names_of(self, number: int) -> list[str]:
        """Return every `SCHEMA.TABLE.COLUMN` name that a setting could use to refer to a column."""
        return [f"{table}.{self.columns[number].name}" for table in (self.name, *self.parents)]


Inventory = dict[int, TableState | None]
"""Every table, keyed by oid. Tables that aren't captured map to None."""


def encode(inventory: Inventory) -> str:
    return b64encode(zlib.compress(msgspec.json.encode(inventory))).decode()


@lru_cache(1)
def decode(text: str) -> Inventory:
    """Parse the inventory stored in an offset, raising ValueError if it is corrupt.

    The result is cached, so callers must not modify it.
    """
    try:
        return msgspec.json.decode(zlib.decompress(b64decode(text)), type=Inventory) if text else {}
    except (zlib.error, msgspec.DecodeError) as error:
        raise ValueError from error


async def read_inventory(session: Session, config: CaptureConfig, earlier: Inventory) -> Inventory:
    """Read the tables' current state. Columns dropped since `earlier` are kept, marked as not captured.

    If all of a table's partitions have been dropped, one partition stays in the inventory, because the log
    may still contain rows from the dropped partitions.
    """
    published = await published_tables(session, config)
    captured = {table.oid: table for table in published if config.captures_table(table.schema, table.name)}
    inventory: Inventory = dict.fromkeys(oid for (oid,) in await session.query(_ALL_TABLES))

    query = _TABLES.replace("$entries", _ENTRIES + _SCHEMA_ENTRIES * (session.version >= 15))
    rows = await session.query(query, config.publication_name, list(captured))
    for oid, count, publication, entries, is_listed, key, storage, ancestors, all_columns in rows:
        table = captured[oid]
        name = f"{table.schema}.{table.name}"
        generated = table.unsent_generated
        column_rows = [row for row in all_columns or () if row[1] not in generated]
        old_columns = old.columns if (old := earlier.get(oid)) else {}
        required = {(number, column.name) for number, column in old_columns.items() if column.is_required}
        columns = {number: replace(column, is_captured=False) for number, column in old_columns.items()}
        parents = ancestors or former_parents(oid, (column[1] for column in column_rows), earlier)

        for number, column, is_not_null, version, has_missing_value, type_parts in column_rows:
            names = [f"{owner}.{column}" for owner in (name, *parents)]
            columns[number] = ColumnState(
                name=column,
                version=version,
                has_missing_value=has_missing_value,
                type_parts=type_parts,
                is_required=is_not_null and (old is None or (number, column) in required),
                is_captured=table.sends(column) and config.captures_column(*names),
                is_hidden=config.hides_column(*names),
            )

        inventory[oid] = TableState(
            name=name,
            publication=PublicationState(*publication),
            entries=sorted(map(Entry._make, entries or ())),
            is_listed=is_listed,
            key=key,
            generated=[column for column in generated if config.captures_column(f"{name}.{column}")],
            storage=msgspec.convert(storage or {}, dict[int, Storage], str_keys=True),
            column_count=count,
            columns=columns,
            parents=parents,
            is_unread=old is not None and old.is_unread,
        )

    roots = {state.parents[-1] for state in inventory.values() if state and state.parents}
    for oid, state in earlier.items():
        if oid not in inventory and state and state.parents and state.parents[-1] not in roots:
            roots.add(state.parents[-1])
            inventory[oid] = replace(state, is_dropped=True, is_unread=False)
    return inventory


def former_parents(
    oid: int, columns: Iterable[str], known: Inventory, *, is_dropped: bool = False
) -> list[str]:
    """Work out a table's parents when the catalog doesn't list any.

    The log doesn't name a table's parents, and by the time we read a partition's rows, the partition may be
    detached, dropped or not yet attached. A known table therefore keeps the parents that it had, and an
    unknown table is given the parents of partitions with the same columns. A dropped table may lack columns
    that were added to its siblings later.
    """
    if table := known.get(oid):
        return table.parents

    names = set(columns)
    parents: list[str] = []
    for sibling in known.values():
        if sibling and sibling.parents:
            sibling_names = {column.name for column in sibling.columns.values()}
            if names == sibling_names or (is_dropped and names < sibling_names):
                parents += sibling.parents
    return list(dict.fromkeys(parents))


def has_hidden_column(table: TableState | None, config: CaptureConfig) -> bool:
    return table is not None and any(config.hides_column(*table.names_of(number)) for number in table.columns)


def describe_unsafe_rename(
    old: TableState | None, table: TableState | None, config: CaptureConfig
) -> str | None:
    """Describe any renamed column that the settings hide under only one of its two names."""
    if table is None or old is None or old == table:
        return None

    for number in old.columns:
        old_names = old.names_of(number)
        names = table.names_of(number)
        is_visible = table.columns[number].is_captured and not config.hides_column(*names)
        was_hidden = config.hides_column(*old_names)
        has_lost_old_name = old.columns[number].is_hidden and old_names[0] != names[0] and not was_hidden
        if (is_visible and was_hidden) or (has_lost_old_name and config.hides_column(*names)):
            return (
                f"The masked or excluded column {old_names[-1]} was renamed to {names[-1]}. Its setting "
                "needs both names until the connector has caught up."
            )
    return None


def check_patterns(tables: Inventory, config: CaptureConfig, matched: Collection[int]) -> tuple[int, ...]:
    """Raise ConnectError if a mask or exclusion pattern has never matched a column.

    `matched` identifies the patterns that once did, whose table may have been dropped since. Returns its new
    value.
    """
    hidden: list[str] = []
    visible: list[str] = []
    for table in filter(None, tables.values()):
        for number, column in table.columns.items():
            if column.is_hidden or column.is_captured:
                (hidden if column.is_hidden else visible).extend(table.names_of(number))

    patterns = [*(pattern for mask in config.masks for pattern in mask.columns), *config.column_exclude_list]
    checksums = {pattern: crc32(pattern.encode()) for pattern in patterns if pattern}
    for pattern, checksum in checksums.items():
        if checksum not in matched and not matches([pattern], *hidden):
            advice = _advice_for_unmatched(pattern, visible, config)
            raise ConnectError(f"The mask or exclusion {pattern} would hide nothing. {advice}")
    return tuple(checksums.values())


def _advice_for_unmatched(pattern: str, visible: list[str], config: CaptureConfig) -> str:
    for name in visible:
        shorter = (name.partition(".")[2], name.rpartition(".")[2])
        if matches([pattern], *shorter, f"{config.database_dbname}.{name}", f"{config.topic_prefix}.{name}"):
            return f"Write {name} instead."
    return (
        "It must match SCHEMA.TABLE.COLUMN in a captured table. Correct or remove it. For a planned rename, "
        "write both names in one pattern, such as public.patients.(old|new)."
    )
