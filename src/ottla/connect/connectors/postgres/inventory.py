"""Decides which tables need a snapshot after the first one.

PostgreSQL's log has no events for the old rows of a table that is captured later, or for the values that a
migration gives to existing rows. So the offset has an inventory of the tables, which is compared with the
catalog from time to time.
"""

import zlib
from base64 import b64decode, b64encode
from collections import defaultdict
from collections.abc import Iterable
from functools import lru_cache
from itertools import product
from typing import Final, Literal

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
# `xmin` is the transaction that has last written a row of the catalog. The row of the system column -1 is
# written only when its table is created. A partitioned table is represented by its oldest partition.
# A rename writes the row of the table's type again, in a later transaction or a later command (`cmin`).
_TABLES: Final = f"""
    SELECT c.oid, leaf.relfilenode, concat_ws(' ', m.oid, publication.xmin),
        coalesce(NOT m.xmin = born.xmin, false),
        coalesce((
            SELECT indkey::int2[] FROM pg_index WHERE indrelid = c.oid AND (indisreplident OR indisprimary)
            ORDER BY indisreplident DESC LIMIT 1
        ), '{{}}'),
        ARRAY(
            SELECT attname::text FROM pg_attribute
            WHERE attrelid = c.oid AND attgenerated <> '' AND NOT attisdropped
        ),
        NOT (row_type.xmin = born.xmin AND row_type.cmin = born.cmin),
        {PARENTS},
        CASE WHEN c.oid = ANY(%s::oid[]) THEN (
            SELECT json_agg(json_build_array(
                a.attnum, a.attname, CASE WHEN a.xmin = born.xmin THEN '' ELSE a.xmin::text END,
                stored.atthasmissing,
                ARRAY(
                    SELECT e.oid || ' ' || enumlabel FROM pg_enum e
                    WHERE enumtypid IN (t.oid, t.typelem, t.typbasetype) ORDER BY e.oid
                )
            ))
            FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
                JOIN pg_attribute stored ON (stored.attrelid, stored.attname) = (leaf.oid, a.attname)
            WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
        ) END
    FROM pg_class c JOIN pg_attribute born ON (born.attrelid, born.attnum) = (c.oid, -1)
        JOIN pg_type row_type ON row_type.oid = c.reltype
        JOIN pg_class leaf ON leaf.oid = coalesce(CASE WHEN c.relkind = 'p' THEN (
            SELECT min(oid) FROM pg_class
            WHERE relispartition AND relkind = 'r' AND pg_partition_root(oid) = c.oid
        ) END, c.oid)
        LEFT JOIN pg_publication publication ON pubname = %s
        LEFT JOIN pg_publication_rel m ON m.prrelid = coalesce(pg_partition_root(c.oid), c.oid)
            AND m.prpubid = publication.oid
    WHERE c.relkind IN ('r', 'p') AND c.relpersistence <> 't' AND c.oid >= 16384
"""  # noqa: S608
_PARTITIONS: Final = """
    SELECT pg_partition_root(oid)::oid, oid, relfilenode FROM pg_class
    WHERE relispartition AND relkind = 'r' AND pg_partition_root(oid)::oid = ANY(%s::oid[])
"""
_HAS_PAGES: Final = "SELECT 1 FROM unnest(%s::oid[]) part WHERE pg_relation_size(part) > 0"


class ColumnState(msgspec.Struct, array_like=True):
    """The definition of a column."""

    name: str
    version: str
    """The transaction that has last altered the column. Empty if that one has created the table."""
    is_filled: bool
    """Whether the column was added with a default, which the existing rows then got."""
    is_captured: bool
    labels: list[str]
    """The oid and the name of each value of an enum. Rows store the oid, so a rename changes them."""
    is_hidden: bool = False
    """Whether a setting masks or excludes the column."""


class TableState(msgspec.Struct, array_like=True, kw_only=True):
    """The definition of a captured table."""

    name: str
    file: int
    """The number of the table's file, which changes when PostgreSQL rewrites all rows."""
    membership: str
    """Changes with the options of the publication, and with the table's entry in it."""
    has_joined_late: bool
    """Whether the table was added to the publication after its creation."""
    key: list[int]
    """The numbers of the columns of its primary key or replica identity."""
    generated: list[str]
    """The generated columns that the settings would capture. PostgreSQL's log lacks them."""
    partitions: dict[int, int]
    """The file of each partition by its oid, if the table is published as a whole."""
    is_renamed: bool
    """Whether the name, the schema or the owner has changed since the creation."""
    columns: dict[int, ColumnState]
    """The columns by their numbers, which survive a rename and are never used again."""
    parents: list[str] = []
    """The tables whose settings also apply to this table. See `former_parents`."""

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
    rows = await session.query(f"{_TABLES} ORDER BY 1", list(captured), config.publication_name)
    partitions: dict[int, dict[int, int]] = defaultdict(dict)
    for root, partition, file in await session.query(_PARTITIONS, list(captured)):
        partitions[root][partition] = file
    inventory: Inventory = {}
    for oid, file, membership, has_joined_late, key, generated, is_renamed, ancestors, found in rows:
        inventory[oid] = None
        if table := captured.get(oid):
            name = f"{table.schema}.{table.name}"
            old_columns = old.columns if (old := earlier.get(oid)) else {}
            columns = {number: replace(column, is_captured=False) for number, column in old_columns.items()}
            parents = ancestors or former_parents(oid, (column[1] for column in found or ()), earlier)
            for number, column, version, is_filled, labels in found or ():
                names = [f"{owner}.{column}" for owner in (name, *parents)]
                is_published = table.columns is None or column in table.columns
                columns[number] = ColumnState(
                    name=column,
                    version=version,
                    is_filled=is_filled,
                    is_captured=is_published and config.captures_column(*names),
                    labels=labels,
                    is_hidden=config.hides_column(*names),
                )
            inventory[oid] = TableState(
                name=name,
                file=file,
                membership=membership,
                has_joined_late=has_joined_late,
                key=key,
                generated=[column for column in generated if config.captures_column(f"{name}.{column}")],
                partitions=partitions[oid],
                is_renamed=is_renamed,
                columns=columns,
                parents=parents,
            )
    roots = {state.parents[-1] for state in inventory.values() if state and state.parents}
    for oid, state in earlier.items():
        if oid not in inventory and state and state.parents and state.parents[-1] not in roots:
            roots.add(state.parents[-1])
            inventory[oid] = state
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


def check_renames(earlier: Inventory, current: Inventory, config: CaptureConfig) -> None:
    """Raise ConnectError if the settings hide a column under only one of its old and new names."""
    for oid, table in current.items():
        if table is None or (old := earlier.get(oid)) is None or old == table:
            continue
        for number in old.columns:
            old_names = old.names_of(number)
            names = table.names_of(number)
            is_visible = table.columns[number].is_captured and not config.hides_column(*names)
            was_hidden = config.hides_column(*old_names)
            has_lost_old_name = old.columns[number].is_hidden and old_names[0] != names[0] and not was_hidden
            if (is_visible and was_hidden) or (has_lost_old_name and config.hides_column(*names)):
                raise ConnectError(
                    f"The masked or excluded column {old_names[-1]} was renamed to {names[-1]}. Its setting "
                    "needs both names until the connector has caught up."
                )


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


async def has_attached_rows(session: Session, table: TableState, old: TableState | None) -> bool:
    """Return whether a new partition is not empty. The log lacks its rows from before it was attached."""
    new = [] if old is None else list(table.partitions.keys() - old.partitions.keys())
    return bool(new and await session.query(_HAS_PAGES, new))


def what_happened(oid: int, table: TableState, earlier: Inventory) -> Literal["joined", "migrated"] | None:
    """Return why Kafka lacks rows or values of a table, or None if the log has all of them."""
    if oid not in earlier:
        is_altered = any(column.version or column.is_filled for column in table.columns.values())
        return "joined" if table.has_joined_late else "migrated" if is_altered or table.is_renamed else None
    old = earlier[oid]
    if old is None:
        return "joined"
    is_moved = (old.name, old.membership) != (table.name, table.membership)
    is_changed = table.key != old.key or any(has_new_values(number, table, old) for number in table.columns)
    return "migrated" if is_moved or is_changed else None


def has_new_values(number: int, table: TableState, old_table: TableState) -> bool:
    """Return whether a column of the existing rows may look different, although the log has no events."""
    column = table.columns[number]
    old = old_table.columns.get(number)
    is_rewritten = table.file != old_table.file
    if not column.is_captured:
        return False
    if old is None:
        is_name_reused = any(other.name == column.name for other in old_table.columns.values())
        return column.is_filled or is_rewritten or is_name_reused
    is_renamed = old.name != column.name or not set(old.labels) <= set(column.labels)
    is_shown_anew = not old.is_captured or old.is_hidden != column.is_hidden
    return is_shown_anew or is_renamed or (is_rewritten and old.version != column.version)
