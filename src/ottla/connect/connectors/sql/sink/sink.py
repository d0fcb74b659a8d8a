"""A SQL sink that is compatible with Confluent's `JdbcSinkConnector`."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import field
from functools import cache, lru_cache, partial
from itertools import filterfalse, groupby
from math import inf
from typing import Final, Literal, Self, TypeVar

import sqlalchemy as sa

from ottla import __version__
from ottla.client.core.stored_offset import StoredOffset
from ottla.config.config_exception import invalid
from ottla.config.settings import check_not_empty, setting
from ottla.connect.api.confirmation import Confirmation
from ottla.connect.api.connector import SelfReconnecting, Sink
from ottla.connect.api.errors import ConnectError, DataError, Retry
from ottla.connect.api.records import SinkRecord
from ottla.connect.connectors.sql import unsupported_settings
from ottla.connect.connectors.sql.changes import Planner, RowChange
from ottla.connect.connectors.sql.database.database import Database, DatabaseConfig
from ottla.connect.connectors.sql.errors import ForeignKeyViolation, UniqueViolation
from ottla.connect.connectors.sql.parameters import Binding
from ottla.connect.connectors.sql.sink.cascades import Cascade, find_cascades
from ottla.connect.connectors.sql.sink.foreign_keys import Blocked, execute_reordered
from ottla.connect.connectors.sql.sink.offset_table import OffsetTable
from ottla.connect.connectors.sql.sink.statements import Statement, Write, execute
from ottla.connect.connectors.sql.tables import Columns, TableName, Tables, find_column
from ottla.connect.values import debezium
from ottla.connect.values.time_zones import LocalZone
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import is_restored

_BINDINGS_MAX: Final = 10_000
Result = TypeVar("Result")


class SqlSink(Sink, SelfReconnecting, DatabaseConfig):
    """Inserts, updates and deletes table rows, in record order.

    A record value can be a struct, a schemaless JSON object, or a change data capture event.
    """

    class_name = "io.confluent.connect.jdbc.JdbcSinkConnector"
    plugin_version = __version__
    needs_exact_numbers = True
    ignored_keys = unsupported_settings.SINK_IGNORED
    refused_keys = unsupported_settings.SINK_REFUSED

    table_name_format: str = setting(default="${topic}", check=check_not_empty)
    """The table to write to, as `TABLE` or `SCHEMA.TABLE`.

    `${topic}` is replaced by the topic name. Any dots in the topic name become part of the table name, rather
    than introducing a schema.
    """
    insert_mode: Literal["insert", "upsert", "update"] = setting(default="insert", importance="HIGH")
    """How to write rows. `upsert` updates the row with the same primary key, or inserts one if there is none.
    `update` never inserts."""
    pk_mode: Literal["none", "kafka", "record_key", "record_value"] = setting(
        default="none", importance="HIGH"
    )
    """Where the primary key comes from. With `kafka`, it is the topic, partition and offset.

    On a cluster that was restored from a backup, `kafka` requires `insert.mode=insert`.
    """
    pk_fields: list[str] = setting(default=[])
    """The fields that make up the primary key.

    By default, all fields are used. With `pk.mode=kafka` or a primitive record key, this setting names the
    key columns instead.
    """
    delete_enabled: bool = False
    """Whether a tombstone deletes the row with its key, and a truncate event deletes all rows.

    Requires `pk.mode=record_key`.
    """
    delete_cascade_tables: list[str] = setting(default=[], importance="LOW")
    """The tables that a delete may change through `ON DELETE CASCADE`, `SET NULL` or `SET DEFAULT`.

    Only list tables that don't receive deletes from Kafka. A delete waits until no row in any other table
    refers to the row being deleted.
    """
    fields_whitelist: list[str] = setting(default=[])
    """The fields of the record value to write. By default, all are written."""
    auto_create: bool = False
    """Whether to create a table if it is missing."""
    auto_evolve: bool = False
    """Whether to add missing columns to a table."""
    quote_sql_identifiers: Literal["always", "never"] = setting(default="always", importance="LOW")
    """Whether to preserve the case of names. With `never`, table names and new column names are
    lowercased."""
    batch_size: int = setting(default=3000, type="INT", at_least=1)
    """The maximum number of rows per batch. `consumer.override.max.poll.records` also limits a batch."""
    offsets_table: str | None = setting(default=None, check=check_not_empty)
    """A table in which to store offsets, so that each record is written exactly once. The sink creates the
    table."""
    unavailable_value_placeholder: str = setting(
        default=debezium.PLACEHOLDER, check=check_not_empty, importance="LOW"
    )
    """The placeholder that CDC sends for an unchanged large value. A column with this value is left as it
    is."""

    has_one_topic: bool = field(init=False, default=False)

    @classmethod
    def from_properties(cls, properties: Mapping[str, str]) -> Self:
        sink = super().from_properties(properties)
        sink.has_one_topic = len(properties.get("topics", "").replace(",", " ").split()) == 1
        return sink

    def __post_init__(self) -> None:
        self.address()
        if self.insert_mode != "insert" and self.pk_mode == "none":
            raise invalid("pk.mode", self.pk_mode, f"insert.mode={self.insert_mode} needs a primary key")
        if self.delete_enabled and self.pk_mode != "record_key":
            raise invalid("pk.mode", self.pk_mode, "delete.enabled=true needs pk.mode=record_key")
        if self.pk_mode == "kafka" and len(self.pk_fields) not in (0, 3):
            raise invalid("pk.fields", self.pk_fields, "Name the columns for topic, partition and offset")

    @property
    def accepts_replays(self) -> bool:
        return True

    @property
    def uses_key(self) -> bool:
        return self.pk_mode == "record_key"

    @property
    def applies_type_headers(self) -> bool:
        return True

    def unused_settings(self) -> list[str]:
        return self.address().unused_options

    def open(self) -> None:
        self._database = Database(self.address(), self.task, is_source=False)
        self._binding = lru_cache(_BINDINGS_MAX)(
            partial(Binding, dialect=self._database.dialect, zone=LocalZone("db.timezone", self.db_timezone))
        )
        self._tables = Tables(
            self._database,
            creates=self.auto_create,
            evolves=self.auto_evolve,
            folds_names=self.quote_sql_identifiers == "never",
        )
        self._planner = Planner(
            mode=self.insert_mode,
            pk_mode=self.pk_mode,
            pk_fields=self.pk_fields,
            fields=self.fields_whitelist,
            deletes=self.delete_enabled,
            placeholders=debezium.placeholders(self.unavailable_value_placeholder),
        )

        self._offsets = None
        if self.offsets_table:
            self._offsets = OffsetTable(self._database, self._table(self.offsets_table), self.task)

        with self._database.transaction():
            pass  # report invalid credentials before the first record

    def stored_offsets(self, partitions: Sequence[TopicPartition]) -> Mapping[TopicPartition, StoredOffset]:
        if self.pk_mode == "kafka" and self.insert_mode != "insert" and is_restored(self.task.cluster_id):
            raise ConnectError(
                "The cluster was restored from a backup, so new records will reuse the offsets of lost "
                f"records. With pk.mode=kafka, insert.mode={self.insert_mode} would replace their rows. "
                "Move the rows at or after the connector's offsets to another table, and use "
                "insert.mode=insert with an offsets.table."
            )
        return {} if self._offsets is None else self._offsets.load(partitions)

    def confirm_offsets(self, confirmation: Confirmation) -> None:
        if self.offsets_table:
            with closing(Database(self.address(), self.task, is_source=False)) as database:
                OffsetTable(database, self._table(self.offsets_table), self.task).replace_foreign_offsets(
                    confirmation
                )

    def write(self, records: Sequence[SinkRecord]) -> None:
        """Write the records in one transaction, postponing any that must wait for another row."""
        changes = [(record, self._planner.change(record)) for record in records]
        try:
            self._write(records, list(self._writes(changes)))
        except Retry:
            raise
        except ConnectError:  # a table may have changed
            self._tables.forget()
            self._write(records, list(self._writes(changes)))

    def close(self) -> None:
        self._database.close()

    def _table(self, pattern: str, topic: str = "") -> TableName:
        *schemas, name = (part.replace("${topic}", topic) for part in pattern.split("."))
        is_folded = self.quote_sql_identifiers == "never"
        return TableName(schemas[-1] if schemas else None, name.lower() if is_folded else name)

    def _writes(self, changes: list[tuple[SinkRecord, RowChange]]) -> Iterator[Write]:
        """Prepare the tables, and convert the values for their columns."""
        cascades_of = cache(self._cascades)
        for _, group in groupby(changes, lambda member: _shape(member[1])):
            members = list(group)
            first = members[0][1]
            table = self._table(self.table_name_format, first.topic)
            columns = self._tables.columns_for(table, _with_all_values(members))
            if columns is None:
                continue

            bindings = self._bindings(first, columns)
            names = tuple(binding.column for binding in bindings.values())
            if first.action == "truncate":
                self._check_truncate(members[0][0], table)
            elif not names or len(set(names)) < len(names):
                raise DataError(
                    f"The record has no fields for the table {table}, or has two fields for the same column."
                )
            elif first.action == "upsert":
                self._tables.check_upsert_key(table, names[: len(first.key)])

            identities = frozenset(name for name in names if columns[name].get("identity", {}).get("always"))
            cascades = cascades_of(table) if first.action in ("delete", "truncate") else ()
            statement = Statement(table, first.action, names, len(first.key), identities, cascades)
            converters = [(field, binding.parameter) for field, binding in bindings.items()]
            for record, change in members:
                values = change.values
                row = [convert(values[field]) for field, convert in converters]
                yield Write(record, statement, tuple(row))

    def _cascades(self, table: TableName) -> tuple[Cascade, ...]:
        with self._database.transaction() as connection:
            return find_cascades(connection, table, self.delete_cascade_tables)

    def _bindings(self, change: RowChange, columns: Columns) -> dict[str, Binding]:
        """Return each field's binding, skipping the columns that the database computes."""
        return {
            field: self._binding(
                column=name,
                sql_type=columns[name]["type"],
                logical_type=change.types.get(field),
                is_event=change.is_event,
            )
            for field in change.values
            if (name := find_column(field, columns))
            and (field in change.key or "computed" not in columns[name])
        }

    def _check_truncate(self, record: SinkRecord, table: TableName) -> None:
        """Raise DataError if a truncate event could delete rows that the source still has."""
        remedy = "Skip the event, and delete the rows yourself. In the source, use DELETE instead."
        if record.is_replay or self.task.partition_count(record.original_topic) > 1:
            raise DataError(
                f"The truncate event could delete newer rows from {table}, because it is being replayed or "
                f"its topic has several partitions. {remedy}"
            )

        is_own_table = "${topic}" in self.table_name_format and record.topic == record.original_topic
        if not is_own_table and not self.has_one_topic:
            raise DataError(f"The truncate event could delete other topics' rows from {table}. {remedy}")
        if debezium.is_rerouted(record.value, record.original_topic):
            raise DataError(
                f"The truncate event could delete other tables' rows from {table}, because the source "
                f"renamed its topic. {remedy} Or rename the topic in the sink."
            )

    def _write(self, records: Sequence[SinkRecord], writes: list[Write]) -> None:
        """Commit the writes that no other row blocks, and postpone the rest.

        The records that follow a postponed record are redelivered after a restart. We therefore postpone
        those records too, unless writing them twice is harmless.
        """
        is_copy = self.insert_mode == "upsert" and self.delete_enabled
        conflicts = (ForeignKeyViolation, UniqueViolation) if is_copy else (ForeignKeyViolation,)

        with suppress(*conflicts):
            self._commit(records, writes, partial(execute, batch_size=self.batch_size))
            return

        may_overtake = self.insert_mode == "upsert" and self._offsets is None
        reordered = partial(execute_reordered, conflicts=conflicts, may_overtake=may_overtake)
        reasons: dict[int, str] = {}
        ends: dict[TopicPartition, float] = defaultdict(lambda: inf)

        def is_ready(record: SinkRecord) -> bool:
            return record.offset < ends[_partition(record)]

        while ready := list(filter(is_ready, records)):
            try:
                ready_writes = [write for write in writes if is_ready(write.record)]
                for record, reason in self._commit(ready, ready_writes, reordered):
                    self.task.postpone(record, reason)
                break
            except Blocked as blocked:
                # Postponing some records can block others. To keep the number of rounds low, later rounds
                # postpone every record that failed on its first attempt.
                for record in blocked.moved if reasons else [record for record, _ in blocked.reasons]:
                    ends[_partition(record)] = min(ends[_partition(record)], record.offset)
                reasons = reasons or {id(record): reason for record, reason in blocked.reasons}

        for record in filterfalse(is_ready, records):
            self.task.postpone(record, reasons.get(id(record)))

    def _commit(
        self,
        records: Sequence[SinkRecord],
        writes: list[Write],
        run: Callable[[sa.Connection, list[Write]], Result],
    ) -> Result:
        offsets = None if records and records[0].is_replay else self._offsets
        ends = {_partition(record): record.offset + 1 for record in records} if offsets else {}

        with self._database.transaction() as connection:
            written = offsets.advance(connection, ends) if offsets else {}
            if written:
                writes = [
                    write
                    for write in writes
                    if write.record.offset >= written.get(_partition(write.record), 0)
                ]
            result = run(connection, writes)
            for table in {write.statement.table for write in writes}:
                self._tables.check_unchanged(connection, table)

        if offsets:
            offsets.confirm(ends, written)
        return result


def _shape(change: RowChange) -> tuple[object, ...]:
    return change.topic, change.action, change.values.keys(), change.key, change.types, change.is_event


def _with_all_values(members: list[tuple[SinkRecord, RowChange]]) -> RowChange:
    """Return the first change with its nulls filled from later changes, so that types can be inferred."""
    first = members[0][1]
    values = {
        name: next((change.values[name] for _, change in members if change.values[name] is not None), None)
        for name in first.values
    }
    return first._replace(values=values)


def _partition(record: SinkRecord) -> TopicPartition:
    return TopicPartition(record.original_topic, record.original_partition)
