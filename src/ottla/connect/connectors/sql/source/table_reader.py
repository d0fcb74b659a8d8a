"""Reads new rows from one table, or from the configured query."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import partial
from itertools import chain, islice, pairwise, starmap
from math import inf
from typing import Any, Final
from warnings import catch_warnings

import msgspec
import sqlalchemy as sa
from sqlalchemy.dialects import mysql, postgresql

from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import Position, SourceRecord
from ottla.connect.api.schema import Schema, Type
from ottla.connect.connectors.sql.parameters import INVALID_VALUE
from ottla.connect.connectors.sql.source import bulk
from ottla.connect.connectors.sql.source.barrier import Barrier, OpenTransactions
from ottla.connect.connectors.sql.source.bulk import Rows
from ottla.connect.connectors.sql.source.config import SourceConfig
from ottla.connect.connectors.sql.source.fields import Fields
from ottla.connect.connectors.sql.source.ids import assigns_ascending_ids, is_view, last_issued_id
from ottla.connect.connectors.sql.source.open_transactions import (
    is_standby,
    open_transactions,
    uncommitted_rows,
)
from ottla.connect.connectors.sql.source.positions import Condition, Order
from ottla.connect.connectors.sql.tables import TableName, reflect, result_types
from ottla.connect.values.invalid_value import InvalidValue

_MYSQL_DELAY_MS: Final = 30_000
"""Covers a statement that has taken its id or timestamp, but is waiting for a lock to write its row."""
_ROUNDING: Final = timedelta(seconds=1)
"""A margin for rounding: if a column only stores whole seconds, a new row's timestamp can look this old."""
_WARNING_S: Final = 60
"""How long rows may be held back before we warn about it."""
_EVERYTHING: Final[sa.ColumnClause[Any]] = sa.literal_column("*")
_UNKNOWN_ELEMENTS: Final = (
    sa.Enum,
    sa.types.NullType,
    postgresql.DOMAIN,
    postgresql.CITEXT,
    postgresql.HSTORE,
)
_CLOCKS: Final = {
    "postgresql": "SELECT extract(epoch FROM clock_timestamp())",
    "mysql": "SELECT unix_timestamp(now(6))",
    "sqlite": "SELECT (julianday('now') - 2440587.5) * 86400",
}


class TableReader:
    """Reads one table or query. All methods run in the caller's transaction."""

    def __init__(self, table: TableName | None, config: SourceConfig, fields: Fields) -> None:
        self._table = table
        self._config = config
        self._fields = fields
        self.name = "the query" if table is None else f"the table {table}"
        self.partition: Position = (
            {"query": "query"} if table is None else {"protocol": "1", "table": str(table)}
        )

        self.due_s = 0.0
        self.barrier: Barrier | None = None
        self._waiting_since_s = 0.0
        self._transaction_warning: str | None = None
        self._future_warning: str | None = None
        self._ids_warning: str | None = None
        self._below: tuple[int, Any] | None = None
        """The offset and the table's highest id from the last check, if that id was below the offset."""
        self._order: Order | None = None

        self._topic = config.topic_prefix + ("" if table is None else table.name)
        self._from: Any
        if table is None:
            query = config.query.rstrip("; \n").replace(":", r"\:")
            self._from = sa.text(f"({query}\n) AS ottla_query")
        else:
            self._from = sa.table(table.name, schema=table.schema)

    @property
    def warning(self) -> str | None:
        """Why new rows have been held back for a long time or may be missed, or None."""
        return self._transaction_warning or self._future_warning or self._ids_warning

    def read(self, connection: sa.Connection, offset: Position, now_s: float) -> Iterator[list[SourceRecord]]:
        """Yield the rows after the offset that are safe to read.

        Afterwards, `barrier` is set if more rows are still waiting.
        """
        if self._config.mode == "bulk":
            remaining = partial(bulk.remaining_rows, offset=offset, now_ms=int(now_s * 1000))
            yield from self._batches(connection, [], [], remaining)
            return

        order = self._order = self._order or self._find_order(connection)
        if self.barrier is None:
            self.barrier = self._new_barrier(connection, order, offset, now_s)
        if self.barrier is not None and self._is_passed(connection, order, offset, self.barrier, now_s):
            position = self.barrier.position
            self.barrier = None
            self._transaction_warning = None
            conditions = [*order.after(offset), order.up_to(position)]
            yield from self._batches(connection, order.terms, conditions, partial(_with_offsets, order))

    def first_offset(self, connection: sa.Connection) -> Position:
        """Return the offset for `timestamp.initial`."""
        order = self._order = self._order or self._find_order(connection)
        initial_ms = self._config.timestamp_initial or 0
        moment = _clock(connection) if initial_ms == -1 else datetime.fromtimestamp(initial_ms / 1000, UTC)
        return order.offset_at(moment, self._fields.zone)

    def _select(self, *columns: Any) -> Any:
        return sa.select(*columns).select_from(self._from)

    def _find_order(self, connection: sa.Connection) -> Order:
        config = self._config
        columns = self._columns(connection)
        mapped = partial(
            config.mapped_columns, table=self._table, default_schema=connection.dialect.default_schema_name
        )

        id_name = None
        if "incrementing" in config.mode:
            ids = mapped(config.incrementing_column_mapping) or [config.incrementing_column_name]
            id_name = ids[0] or self._default_id(connection)

        timestamps = []
        if "timestamp" in config.mode:
            timestamps = mapped(config.timestamp_columns_mapping) or config.timestamp_column_name
            if not timestamps:
                raise ConnectError(
                    "No entry of timestamp.columns.mapping matches. Set timestamp.column.name."
                )

        order = Order(
            self._fields.dialect, {column["name"]: column["type"] for column in columns}, timestamps, id_name
        )

        required = {
            column["name"] for column in columns if not column["nullable"] or column.get("primary_key")
        }
        for names in (order.timestamp_names, [order.id_name] if order.id_name else []):
            if self._table and config.validate_non_null and names and required.isdisjoint(names):
                raise ConnectError(
                    f"The column {names[0]} may be null, and such rows would never be read. "
                    "Make it NOT NULL, or set validate.non.null=false."
                )

        if order.id_name and not order.timestamp_names and not config.incrementing_ids_ascend:
            self._check_ids_ascend(connection, order.id_name)
        return order

    def _check_ids_ascend(self, connection: sa.Connection, column: str) -> None:
        if self._table is None or not assigns_ascending_ids(connection, self._table, column):
            raise ConnectError(
                f"The catalog doesn't show that {column} ascends, and a row with a lower id than an earlier "
                "one would never be read. That happens if an application reserves blocks of ids, as JPA "
                "does, or if SQLite reuses an id. Poll an identity or auto-increment column (AUTOINCREMENT "
                "in SQLite), or use mode=timestamp+incrementing. If each new row does get a higher id, set "
                "incrementing.ids.ascend=true."
            )

    def _default_id(self, connection: sa.Connection) -> str:
        key = self._primary_key(connection)
        if len(key) != 1:
            raise ConnectError("Set incrementing.column.name.")
        return key[0]

    def _primary_key(self, connection: sa.Connection) -> list[str]:
        if self._table is not None:
            # A query can find a table that the catalog spells differently. Unknown types cause warnings.
            with (
                suppress(sa.exc.NoSuchTableError),
                catch_warnings(action="ignore", category=sa.exc.SAWarning),
            ):
                key = sa.inspect(connection).get_pk_constraint(self._table.name, self._table.schema)
                return key["constrained_columns"]
        return []

    def _identity(self, connection: sa.Connection, names: list[str]) -> list[int] | None:
        """Return the positions of the columns that choose a row's partition, or None if any will do.

        All versions of a row must share a partition, or an old version could overwrite a newer one
        downstream. If no column identifies a row, all rows share one.
        """
        ids = [self._order.id_name] if self._order and self._order.id_name else []
        identity = self._primary_key(connection) or ids
        if self._config.mode == "incrementing" and identity == ids:
            return None  # each row is only read once
        return [names.index(name) for name in identity if name in names]

    def _new_barrier(
        self, connection: sa.Connection, order: Order, offset: Position, now_s: float
    ) -> Barrier | None:
        delay_ms = self._delay_ms(connection)
        conditions = order.after(offset)
        if order.timestamp_names:
            self._check_timestamps(connection, order)
            now = _clock(connection)
            self._future_warning = self._future_rows_warning(connection, order, now)
            latest = now - max(_ROUNDING, timedelta(milliseconds=delay_ms))
            conditions.append(order.not_later_than(latest, self._fields.zone))
            delay_ms = 0

        position = connection.scalar(self._select(sa.func.max(order.terms[0])).where(*conditions))
        self._ids_warning = None
        if position is None:
            self._check_lower_ids(connection, order, offset)
            return None

        self._waiting_since_s = now_s + delay_ms / 1000
        waiting_for = self._open_transactions(connection, order, offset, position)
        return Barrier(position, now_s + delay_ms / 1000, waiting_for)

    def _delay_ms(self, connection: sa.Connection) -> int:
        if self._config.timestamp_delay_interval_ms is not None:
            return self._config.timestamp_delay_interval_ms
        if connection.dialect.name == "mysql":
            return _MYSQL_DELAY_MS
        if is_standby(connection):
            raise ConnectError(
                "A standby can't list the primary's open transactions, so their rows could be missed. "
                "Connect to the primary, or set timestamp.delay.interval.ms above your longest transaction "
                "plus the standby's lag."
            )
        return 0

    def _future_rows_warning(self, connection: sa.Connection, order: Order, now: datetime) -> str | None:
        soon = now + timedelta(seconds=_WARNING_S)
        if order.is_ambiguous(soon, self._fields.zone):
            return None

        is_ahead = ~order.not_later_than(soon, self._fields.zone)
        if connection.scalar(self._select(sa.func.max(order.terms[0]).is_(None)).where(is_ahead)):
            return None
        return (
            f"Rows in {self.name} are being held back, because their {' or '.join(order.timestamp_names)} "
            f"is in the future. If it is a local time, check db.timezone={self._config.db_timezone or ''}. "
            "Otherwise, correct the rows or the writer's clock."
        )

    def _check_lower_ids(self, connection: sa.Connection, order: Order, offset: Position) -> None:
        """Detect whether the ids have restarted below the offset.

        Low ids alone aren't proof: the newest rows may just have been deleted, in which case the highest id
        doesn't grow and the sequence doesn't go back. A query or view may also hide rows that were already
        read.
        """
        last_id = offset.get("incrementing")
        if self._table is None or order.id_name is None or order.timestamp_names or last_id is None:
            return

        highest = connection.scalar(self._select(sa.func.max(order.terms[0])))
        highest = -inf if highest is None else highest
        if not isinstance(highest, int | float | Decimal) or highest >= last_id:
            self._below = None
            return

        earlier = self._below[1] if self._below and self._below[0] == last_id else None
        self._below = (last_id, highest)
        advice = "Stop the connector, and delete that table's offset."
        has_grown = earlier is not None and highest > earlier and not is_view(connection, self._table)
        issued = last_issued_id(connection, self._table, order.id_name) if highest > -inf else None
        if has_grown or (issued is not None and issued < last_id):
            raise ConnectError(
                f"The table's ids restarted below the offset, so rows are being missed. {advice}"
            )
        if highest > -inf and issued is None:
            self._ids_warning = (
                f"All ids in {self.name} are below the offset. If its newest rows were removed, the next row "
                f"ends this warning. If the ids were reset, rows are being missed. In that case: {advice}"
            )

    def _check_timestamps(self, connection: sa.Connection, order: Order) -> None:
        unreadable = order.unreadable()
        if unreadable is not None and connection.scalar(self._select(1).where(unreadable).limit(1)):
            raise ConnectError(
                f"Each {order.timestamp_names[0]} must be a string such as 2026-01-31 12:00:00."
            )

    def _is_passed(
        self, connection: sa.Connection, order: Order, offset: Position, barrier: Barrier, now_s: float
    ) -> bool:
        if not any(barrier.waiting_for):
            return now_s >= barrier.earliest_s
        if barrier.is_passed(self._open_transactions(connection, order, offset, barrier.position), now_s):
            return True

        if now_s >= self._waiting_since_s + _WARNING_S:
            names = ", ".join(sorted(barrier.waiting_for.running | barrier.waiting_for.prepared))
            names = names or "see information_schema.innodb_trx"
            self._transaction_warning = (
                f"New rows of {self.name} are waiting for these transactions to finish: {names}."
            )
        return False

    def _open_transactions(
        self, connection: sa.Connection, order: Order, offset: Position, position: Any
    ) -> OpenTransactions:
        if connection.dialect.name == "mysql":
            positions = self._select(*order.terms).where(*order.after(offset), order.up_to(position))
            return uncommitted_rows(connection, positions)
        name = self._table and self._table.quoted()
        return open_transactions(connection, name, None if order.timestamp_names else order.id_name)

    def _columns(self, connection: sa.Connection) -> list[Any]:
        """Lock the table against schema changes, and return descriptions of its columns."""
        with connection.execute(self._select(_EVERYTHING).where(sa.false())) as result:
            if self._table is not None and (columns := reflect(connection, self._table)):
                return columns
            pairs = zip(result.cursor.description, result_types(connection, result.cursor), strict=True)
            return [{"name": column[0], "type": sql_type, "nullable": True} for column, sql_type in pairs]

    def _batches(
        self,
        connection: sa.Connection,
        terms: list[Any],
        conditions: list[Condition],
        with_offsets: Callable[[Callable[[], Rows]], Rows],
    ) -> Iterator[list[SourceRecord]]:
        """Yield batches of records, sorted by `terms`. `with_offsets` runs the query and adds the offsets."""
        columns = self._columns(connection)
        names = [column["name"] for column in columns]
        if len(set(names)) < len(names):
            raise ConnectError("Two columns have the same name. Rename one with AS.")

        schema, conversions = self._describe(columns)
        selected = [_selected(column["name"], column["type"], self._fields.dialect) for column in columns]
        labels = [term.label(f"ottla_{index}") for index, term in enumerate(terms)]
        query = self._select(*selected, *labels).where(*conditions).order_by(*terms)
        size = self._config.batch_max_rows
        identity = self._identity(connection, names)

        def rows() -> Rows:
            with connection.execute(query.execution_options(yield_per=size)) as result:
                for fetched in result.partitions():
                    yield from fetched

        def record_of(row: Sequence[Any], offset: Position | None) -> SourceRecord:
            value, rejection = _value(names, row, conversions)
            return SourceRecord(
                topic=self._topic,
                value=value,
                value_schema=None if rejection else schema,
                rejection=rejection,
                source_partition=self.partition,
                source_offset=offset,
                partition_key=None if identity is None else _joined(row, identity),
            )

        with closing(with_offsets(rows)) as pairs:
            while batch := list(starmap(record_of, islice(pairs, size))):
                yield batch

    def _describe(self, columns: list[Any]) -> tuple[Schema | None, list[tuple[str, Any]]]:
        if any(column["type"] is None for column in columns):
            return None, []

        schemas = {}
        conversions = []
        for column in columns:
            schema, convert = self._fields.of(column["type"])
            schemas[column["name"]] = schema.as_optional() if column["nullable"] else schema
            if convert is not None:
                conversions.append((column["name"], convert))
        return Schema(Type.STRUCT, name=self._table and self._table.name, fields=schemas), conversions


def _with_offsets(order: Order, query: Callable[[], Rows]) -> Rows:
    """Yield each row with its offset, which comes from the sort terms at the end of the row.

    If several rows share a position, only the last one gets an offset, so that a restart can't skip the
    others.
    """
    terms = slice(-len(order.terms), None)
    with closing(query()) as rows:
        for row, following in pairwise(chain(rows, [()])):
            position = row[terms]
            yield row, None if position == following[terms] else order.offset(position)


def _value(
    names: list[str], row: Sequence[Any], conversions: list[tuple[str, Any]]
) -> tuple[Any, str | None]:
    """Return a row's record value, and the reason if the row is invalid.

    For a valid row, the reason is None. For an invalid row, the value is the row as JSON.
    """
    value = dict(zip(names, row, strict=False))
    for name, convert in conversions:
        try:
            value[name] = None if value[name] is None else convert(value[name])
        except (InvalidValue, *INVALID_VALUE):
            return msgspec.json.encode(dict(zip(names, row, strict=False)), enc_hook=str), (
                f"The column {name} holds a value that its schema can't represent. Correct the row, or cast "
                "the column to text in a query or a view."
            )
    return value, None


def _joined(row: Sequence[Any], positions: list[int]) -> bytes:
    """Return a row's partition key. Changing this format would move rows to other partitions."""
    return ",".join([str(row[at]) for at in positions]).encode()


def _clock(connection: sa.Connection) -> datetime:
    return datetime.fromtimestamp(float(connection.scalar(sa.text(_CLOCKS[connection.dialect.name]))), UTC)


def _selected(name: str, kind: Any, dialect: str) -> Any:
    """Return the expression that selects a column.

    In PostgreSQL, the column is cast to text unless both psycopg and SQLAlchemy support its type.
    """
    column: Any = sa.column(sa.quoted_name(name, quote=True))
    if isinstance(kind, sa.types.NullType) and dialect == "postgresql":
        return sa.cast(column, sa.Text).label(None)
    if isinstance(kind, mysql.FLOAT):  # MariaDB would send only six digits
        return (column + sa.literal_column("0e0")).label(None)
    is_unknown = isinstance(kind, sa.ARRAY) and isinstance(kind.item_type, _UNKNOWN_ELEMENTS)
    return sa.cast(column, sa.ARRAY(sa.Text)).label(None) if is_unknown else column
