"""The tables and columns that Kafka's records account for.

PostgreSQL's log has no events for migrations. So the offset has an inventory of the tables, which
`review.py` compares with the catalog from time to time.
"""

import zlib
from base64 import b64decode, b64encode
from collections.abc import Iterable
from functools import lru_cache
from itertools import product
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from ottla.connect.api.errors import ConnectError
from ottla.connect.connectors.postgres.config import CaptureConfig, matches
from ottla.connect.connectors.postgres.publication import published_tables
from ottla.connect.connectors.postgres.session import Session

PARENTS: Final = """ARRAY(
    WITH RECURSIVE up (oid, depth) AS (
        SELECT inhparent, 1 FROM pg_inherits WHERE inhrelid = c.oid
        UNION SELECT inhparent, depth + 1 FROM pg_inherits JOIN up ON inhrelid = up.oid
    )
    SELECT nspname || '.' || p.relname
    FROM up JOIN pg_class p USING (oid) JOIN pg_namespace n ON n.oid = p.relnamespace ORDER BY depth, p.oid
)"""
"""The names of the tables that the table `c` is a partition of, or inherits from. The root is last."""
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
"""The enum labels and composite layouts within the type of the column `a`."""
_ENTRIES: Final = """
    SELECT xmin, cmin FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = ANY(up.oids)
    UNION ALL SELECT xmin, cmin FROM pg_inherits
    WHERE inhrelid = ANY(up.oids) AND c.relispartition AND NOT p.puballtables
"""
"""The rows of the catalog that put the table `c` into the publication `p`."""
_SCHEMA_ENTRIES: Final = """
    UNION ALL SELECT entry.* FROM pg_publication_namespace s
        JOIN pg_depend d ON (refclassid, refobjid) = ('pg_namespace'::regclass, pnnspid),
        LATERAL (VALUES (s.xmin, s.cmin), (d.xmin, d.cmin)) entry
    WHERE pnpubid = p.oid AND classid = 'pg_class'::regclass AND objid = ANY(up.oids)
"""
"""The same for published schemas, which exist since PostgreSQL 15."""
_TABLES: Final = f"""
    SELECT c.oid, c.relnatts,
        json_build_array(p.xmin::text, pubowner::int8, pubinsert, pubupdate, pubdelete, pubtruncate),
        (SELECT json_agg(json_build_array(xmin::text::int8, cmin::text::int8)) FROM ($entries) entry),
        EXISTS (SELECT FROM pg_publication_rel WHERE (prpubid, prrelid) = (p.oid, c.oid)),
        coalesce((
            SELECT indkey::int2[] FROM pg_index WHERE indrelid = c.oid AND (indisreplident OR indisprimary)
            ORDER BY indisreplident DESC LIMIT 1
        ), '{{}}'),
        ARRAY(
            SELECT attname::text FROM pg_attribute
            WHERE attrelid = c.oid AND attgenerated <> '' AND NOT attisdropped
        ),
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
            WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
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
"""Takes no lock on a table, unlike `pg_partition_tree`. So no migration delays it."""
_ALL_TABLES: Final = """
    SELECT oid FROM pg_class WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND oid >= 16384 ORDER BY 1
"""


class Entry(NamedTuple):
    """When a row of the catalog was written: by which transaction, and by which of its commands."""

    xid: int
    command: int


class PublicationState(NamedTuple):
    """The options of the publication."""

    version: str
    """The transaction that has last written them. An option may have been off in between."""
    owner: int
    has_inserts: bool
    has_updates: bool
    has_deletes: bool
    has_truncates: bool


class Storage(NamedTuple):
    """A plain table or a partition."""

    name: str
    """The name as SQL needs it."""
    file: int
    """Changes with each rewrite, and with TRUNCATE."""
    attached: Entry | None
    """When it became a partition, if its table is published as a whole."""


class ColumnState(msgspec.Struct, array_like=True, kw_only=True):
    """The definition of a column."""

    name: str
    version: str
    """The transaction that has last written the definition. It matters only together with a rewrite."""
    has_missing_value: bool
    """Whether the rows from before the column was added have its default."""
    type_parts: list[str]
    """The enum labels and composite layouts within its type. Values change if one of these goes."""
    is_required: bool
    """Whether the column has been NOT NULL since the table is captured. Otherwise its field is optional."""
    is_captured: bool
    is_hidden: bool
    """Whether a setting masks or excludes the column."""


class TableState(msgspec.Struct, array_like=True, kw_only=True):
    """The definition of a captured table."""

    name: str
    publication: PublicationState
    entries: list[Entry]
    """What puts the table into the publication. Changes may be missing if an entry goes or is replaced."""
    is_listed: bool
    """Whether the publication names the table itself. Such a table can't become unlogged."""
    key: list[int]
    """The numbers of the columns of its primary key or replica identity."""
    generated: list[str]
    """The generated columns that the settings would capture. PostgreSQL's log lacks them."""
    storage: dict[int, Storage]
    """The table itself by its oid, or its partitions if it is published as a whole."""
    column_count: int
    """The highest column number so far. It includes dropped and generated columns."""
    columns: dict[int, ColumnState]
    """The columns by their numbers, which survive a rename and are never used again."""
    parents: list[str]
    """The tables whose settings also apply to this table. See `former_parents`."""
    is_unread: bool = False
    """Whether the table has joined the capture, and its first snapshot has not begun yet."""
    is_dropped: bool = False
    """Whether the table is kept only for its parents. See `read_inventory`."""

    def names_of(self, number: int) -> list[str]:
        """Return each `SCHEMA.TABLE.COLUMN` by which a setting can name a column."""
        return [f"{table}.{self.columns[number].name}" for table in (self.name, *self.parents)]


Inventory = dict[int, TableState | None]
"""All tables by their oids. A table that is not captured has None."""


def encode(inventory: Inventory) -> str:
    return b64encode(zlib.compress(msgspec.json.encode(inventory))).decode()


@lru_cache(1)
def decode(text: str) -> Inventory:
    """Parse the inventory of an offset. Callers must not change the result. Raises ValueError."""
    try:
        return msgspec.json.decode(zlib.decompress(b64decode(text)), type=Inventory) if text else {}
    except (zlib.error, msgspec.DecodeError) as error:
        raise ValueError from error


async def read_inventory(session: Session, config: CaptureConfig, earlier: Inventory) -> Inventory:
    """Return the tables as they are now. Dropped columns of `earlier` are kept, as not captured.

    If all partitions of a table are dropped, one of them is kept, because the log may still have their rows.
    """
    published = await published_tables(session, config)
    captured = {table.oid: table for table in published if config.captures_table(table.schema, table.name)}
    inventory: Inventory = dict.fromkeys(oid for (oid,) in await session.query(_ALL_TABLES))
    query = _TABLES.replace("$entries", _ENTRIES + _SCHEMA_ENTRIES * (session.version >= 15))
    rows = await session.query(query, config.publication_name, list(captured))
    for oid, count, publication, entries, is_listed, key, generated, storage, ancestors, found in rows:
        table = captured[oid]
        name = f"{table.schema}.{table.name}"
        old_columns = old.columns if (old := earlier.get(oid)) else {}
        required = {(number, column.name) for number, column in old_columns.items() if column.is_required}
        columns = {number: replace(column, is_captured=False) for number, column in old_columns.items()}
        parents = ancestors or former_parents(oid, (column[1] for column in found or ()), earlier)
        for number, column, is_not_null, version, has_missing_value, type_parts in found or ():
            names = [f"{owner}.{column}" for owner in (name, *parents)]
            is_published = table.columns is None or column in table.columns
            columns[number] = ColumnState(
                name=column,
                version=version,
                has_missing_value=has_missing_value,
                type_parts=type_parts,
                is_required=is_not_null and (old is None or (number, column) in required),
                is_captured=is_published and config.captures_column(*names),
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
    """Return the parents of a table that has none in the catalog.

    The log does not name parents, and a partition may be detached, dropped or not yet attached when its rows
    are read. So a known table keeps its parents, and another table gets those of partitions with the same
    columns. A dropped table may lack columns that its siblings have got since.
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


def exposing_rename(old: TableState | None, table: TableState | None, config: CaptureConfig) -> str | None:
    """Describe a column that the settings hide under only one of its old and new names, if there is one."""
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


def unmatched_patterns(tables: Inventory, config: CaptureConfig) -> list[str]:
    """Return the patterns of masks and exclusions that match no column. They may be for later tables.

    Raises ConnectError if such a pattern names a visible column with too few or too many parts.
    """
    hidden: list[str] = []
    visible: list[str] = []
    for table in filter(None, tables.values()):
        for number, column in table.columns.items():
            if column.is_hidden or column.is_captured:
                (hidden if column.is_hidden else visible).extend(table.names_of(number))
    patterns = [*(pattern for mask in config.masks for pattern in mask.columns), *config.column_exclude_list]
    unmatched = [pattern for pattern in patterns if pattern and not matches([pattern], *hidden)]
    for pattern, name in product(unmatched, visible):
        shorter = (name.partition(".")[2], name.rpartition(".")[2])
        if matches([pattern], *shorter, f"{config.database_dbname}.{name}", f"{config.topic_prefix}.{name}"):
            raise ConnectError(f"The mask or exclusion {pattern} would hide nothing. Write {name} instead.")
    return unmatched
