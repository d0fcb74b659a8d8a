"""Builds table descriptions from PostgreSQL's system catalog."""

import logging
from contextlib import aclosing
from typing import Final

from msgspec import structs

from ottla.connect.api.errors import ConnectError
from ottla.connect.connectors.postgres.config import CaptureConfig, matches
from ottla.connect.connectors.postgres.database.session import Session
from ottla.connect.connectors.postgres.inventory.inventory import PARENTS, Inventory, former_parents
from ottla.connect.connectors.postgres.values.pgoutput import Relation
from ottla.connect.connectors.postgres.values.tables import Column, EventField, Table, field_of
from ottla.connect.connectors.postgres.values.types import PgType
from ottla.connect.connectors.sql.libpq import MONEY_DECIMALS
from ottla.connect.values.debezium import PLACEHOLDER

_log: Final = logging.getLogger("ottla.connect")
_COLUMNS: Final = """
    SELECT attname, attnotnull, CASE WHEN attgenerated = '' THEN pg_get_expr(adbin, 0) END
    FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
    WHERE attrelid = %s AND attnum > 0
"""
"""This query passes 0 to `pg_get_expr`, which would wait for a lock on the table if it were given the table's
oid."""
_KEY: Final = """
    SELECT attname FROM pg_index, unnest(indkey) WITH ORDINALITY AS k (number, place), pg_attribute
    WHERE indrelid = %s AND CASE WHEN %s THEN indisreplident ELSE indisprimary END
        AND place <= indnkeyatts AND (attrelid, attnum) = (indrelid, number)
    ORDER BY place
"""
_TYPE: Final = """
    SELECT typname, typbasetype, typtypmod, CASE WHEN typcategory = 'A' THEN typelem END,
        (SELECT array_agg(enumlabel::text ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid)
    FROM pg_type t WHERE oid = %s
"""
_PARENTS: Final = f"SELECT {PARENTS} FROM pg_class c WHERE c.oid = %s"  # noqa: S608
_FIRST_USER_OID: Final = 16_384


class Catalog:
    """Looks up the columns, types and keys of captured tables.

    Columns and types come from the Relation message, because the catalog may be newer than the change.
    """

    def __init__(self, config: CaptureConfig) -> None:
        self._config = config
        self._codecs = config.codecs()
        self._built_in: dict[tuple[int, int], PgType] = {}
        self._reported: set[str] = set()

    async def table(self, session: Session, relation: Relation, known: Inventory) -> Table:
        current_columns = {name: rest for name, *rest in await session.query(_COLUMNS, relation.oid)}
        if state := known.get(relation.oid):
            # A schema registry won't let a field become required, because earlier records lack a value for
            # it.
            required = {column.name for column in state.columns.values() if column.is_required}
            current_columns = {name: rest for name, rest in current_columns.items() if name in required}

        columns = [
            Column(
                column.name,
                await self._type(session, column.type_oid, column.modifier),
                *current_columns.get(column.name, ()),
            )
            for column in relation.columns
        ]

        name = f"{relation.schema}.{relation.name}"
        config = self._config
        identity = await self._identity(session, relation)
        key = identity
        if patterns := config.key_patterns(name):
            key_indexes = (
                index
                for pattern in patterns
                for index, column in enumerate(columns)
                if matches([pattern], column.name)
            )
            key = list(dict.fromkeys(key_indexes))

        rows = await session.query(_PARENTS, relation.oid)
        parents = (rows and rows[0][0]) or former_parents(
            relation.oid, (column.name for column in columns), known, is_dropped=not rows
        )
        names = [[f"{table}.{column.name}" for table in (name, *parents)] for column in columns]
        wanted = [index for index in range(len(columns)) if config.captures_column(*names[index])]
        used = {*wanted, *key}
        if len({config.field_name(columns[index].name) for index in used}) < len(used):
            raise ConnectError(
                f"Two columns of {name} get the same field name. Exclude one, or do not adjust field names."
            )

        return Table(
            relation,
            prefix=config.topic_prefix,
            fields=[
                field
                for index in wanted
                if (field := self._field(names[index], index, columns[index], is_key=False))
            ],
            key=[
                field
                for index in key
                if (field := self._field(names[index], index, columns[index], is_key=True))
            ],
            identity=identity,
            placeholder=config.unavailable_value_placeholder or PLACEHOLDER,
        )

    def _field(self, names: list[str], index: int, column: Column, *, is_key: bool) -> EventField | None:
        if (codec := self._codecs.of(column.type)) is not None:
            field = structs.replace(field_of(index, column, codec), name=self._config.field_name(column.name))
            if (mask := self._config.mask_of(*names)) is None:
                if is_key and matches(self._config.column_exclude_list, *names):
                    raise ConnectError(
                        f"The column {names[0]} is excluded, but would be sent in the record key. Hash it "
                        "with a mask, or choose another key with message.key.columns."
                    )
                return field
            return mask.mask_key_field(field, column.type) if is_key else mask.in_value(field, column.type)

        problem = f"The column {names[0]} has the unknown type {column.type.name}"
        if is_key:
            raise ConnectError(f"{problem}, and is part of the key. Set include.unknown.datatypes=true.")
        if self._config.include_unknown_datatypes is None and not self._config.is_tolerant:
            raise ConnectError(
                f"{problem}. Set include.unknown.datatypes=true to send its text, or false to omit it."
            )
        if problem not in self._reported:
            self._reported.add(problem)
            _log.warning("%s. It is skipped unless you set include.unknown.datatypes=true.", problem)
        return None

    async def _identity(self, session: Session, relation: Relation) -> list[int]:
        indexes = {column.name: index for index, column in enumerate(relation.columns)}
        current_key = [
            indexes.get(name) for (name,) in await session.query(_KEY, relation.oid, relation.identity == "i")
        ]

        marked = [index for index, column in enumerate(relation.columns) if column.is_identity]
        if relation.identity in "di" and marked and set(current_key) != set(marked):
            return marked
        return [] if None in current_key else [index for index in current_key if index is not None]

    async def _type(self, session: Session, oid: int, modifier: int) -> PgType:
        if (oid, modifier) in self._built_in:
            return self._built_in[oid, modifier]

        rows = await session.query(_TYPE, oid)
        # A type that has been dropped is treated as text.
        name, base, base_modifier, element, labels = rows[0] if rows else ("text", 0, -1, 0, None)
        if base:
            return await self._type(session, base, base_modifier)

        pg_type = PgType(
            name, modifier, labels, await self._type(session, element, modifier) if element else None
        )
        if name == "money":
            pg_type = pg_type._replace(modifier=await self._money_decimals())
        if oid < _FIRST_USER_OID:
            self._built_in[oid, modifier] = pg_type
        return pg_type

    async def _money_decimals(self) -> int:
        options = self._config.libpq_options()
        async with aclosing(await Session.connect(options, keeps_defaults=True)) as session:
            ((decimals,),) = await session.query(MONEY_DECIMALS)
        return int(decimals)
