"""A SQL source that is compatible with Confluent's `JdbcSourceConnector`."""

import re
from collections.abc import Generator, Iterator, Mapping, Sequence
from typing import Self
from zlib import crc32

import sqlalchemy as sa

from ottla import __version__
from ottla.client.runtime.ports import current_ports
from ottla.config.config_exception import ConfigException, invalid
from ottla.connect.api.connector import SelfReconnecting, Source
from ottla.connect.api.errors import ConnectError, Retry
from ottla.connect.api.records import Header, Position, SourceRecord
from ottla.connect.connectors.sql import unsupported_settings
from ottla.connect.connectors.sql.database.database import Database
from ottla.connect.connectors.sql.source.config import SourceConfig
from ottla.connect.connectors.sql.source.fields import Fields
from ottla.connect.connectors.sql.source.table_reader import TableReader
from ottla.connect.connectors.sql.tables import TableName
from ottla.connect.connectors.sql.typos import check_spelling
from ottla.connect.values.time_zones import LocalZone
from ottla.connect.values.type_header import type_headers


class SqlSource(Source, SelfReconnecting, SourceConfig):
    """Polls tables or a query for new and changed rows, without missing rows that commit out of order."""

    class_name = "io.confluent.connect.jdbc.JdbcSourceConnector"
    plugin_version = __version__
    ignored_keys = unsupported_settings.SOURCE_IGNORED
    refused_keys = unsupported_settings.SOURCE_REFUSED
    can_resume_exactly = True
    poll_interval_ms = 100

    @classmethod
    def from_properties(cls, properties: Mapping[str, str]) -> Self:
        source = super().from_properties(properties)
        is_required = properties.get("exactly.once.support", "").strip().lower() == "required"
        if is_required and "incrementing" not in source.mode:
            raise invalid(
                "mode", source.mode, "Exactly-once delivery needs a mode with an incrementing column"
            )
        return source

    def __post_init__(self) -> None:
        if self.catalog_pattern not in ("", self.address().database):
            raise invalid("catalog.pattern", self.catalog_pattern, "Specify this database in connection.url")

        patterns = self.table_include_list + self.table_exclude_list
        if sum(map(bool, (self.query, self.table_whitelist, self.table_blacklist, patterns))) > 1:
            raise ConfigException(
                "Set only one of query, table.whitelist, table.blacklist, and table.include.list with "
                "table.exclude.list."
            )
        if self.query and not self.topic_prefix:
            raise invalid("topic.prefix", "", "With query, it must be the name of the topic")
        if "timestamp" in self.mode and not (self.timestamp_column_name or self.timestamp_columns_mapping):
            raise invalid("timestamp.column.name", "", f"mode={self.mode} needs it")

    def split(self, tasks_max: int) -> Sequence[Mapping[str, str]]:
        return [{}] * (1 if self.query else min(tasks_max, len(self.table_whitelist) or tasks_max))

    def type_headers(self, record: SourceRecord) -> tuple[Header, ...]:
        return type_headers(record)

    def check_offset(self, partition: Position | None, offset: Position) -> None:
        names = {"incrementing", "timestamp", "timestamp_nanos", "rows", "_checksum", "completed"}
        if not offset.keys() <= names or any(type(value) is not int for value in offset.values()):
            raise ConnectError(
                "An offset consists of the numeric fields incrementing, timestamp and timestamp_nanos."
            )

    def unused_settings(self) -> list[str]:
        return self.address().unused_options

    def open(self) -> None:
        self._database = Database(self.address(), self.task, is_source=True)
        self._fields = Fields(
            dialect=self._database.dialect,
            zone=LocalZone("db.timezone", self.db_timezone),
            numeric_mapping=self.numeric_mapping,
            timestamp_granularity=self.timestamp_granularity,
        )

        self._readers: dict[TableName | None, TableReader] = {}
        self._listing_due_s = 0.0
        self._round: Generator[list[SourceRecord], None, None] | None = None

    def poll(self) -> list[SourceRecord]:
        """Return the next rows. The query stays open between calls, so large tables need little memory."""
        batches = self._round or self._read_due_tables()
        self._round = None
        records = next(batches, [])
        if records:
            self._round = batches
        self.task.warn(next(filter(None, (reader.warning for reader in self._readers.values())), None))
        return records

    def close(self) -> None:
        try:
            if self._round is not None:
                self._round.close()
        except Retry:
            pass  # the connection was already broken
        finally:
            self._database.close()

    def _read_due_tables(self) -> Generator[list[SourceRecord], None, None]:
        now_s = current_ports().wall_s
        if now_s() >= self._listing_due_s:
            previous = self._readers
            self._readers = {
                table: previous.get(table) or TableReader(table, self, self._fields)
                for table in self._own_tables()
            }
            self._listing_due_s = now_s() + self.table_poll_interval_ms / 1000

        for table, reader in sorted(self._readers.items(), key=lambda entry: self._completed_ms(entry[1])):
            if now_s() >= reader.due_s:
                try:
                    yield from self._read(reader, now_s())
                except ConnectError as error:
                    self._listing_due_s = 0  # the table may be gone
                    if not isinstance(error, Retry) and table not in self._own_tables():
                        continue
                    kind = Retry if isinstance(error, Retry) else ConnectError
                    raise kind(f"The source can't read {reader.name}. {error}") from None
                reader.due_s = 0 if reader.barrier else now_s() + self.query_interval_ms / 1000

    def _completed_ms(self, reader: TableReader) -> int:
        """Return when `bulk` mode last finished reading a table.

        We read the least recently completed table first. Otherwise, one failing table could keep restarting
        the task, and the other tables would be read again every time.
        """
        return int((self.task.offset(reader.partition) or {}).get("completed", 0))

    def _read(self, reader: TableReader, now_s: float) -> Generator[list[SourceRecord], None, None]:
        offset = self.task.offset(reader.partition)
        with self._database.transaction() as connection:
            if offset is None and self.timestamp_initial is not None and "timestamp" in self.mode:
                offset = reader.first_offset(connection)
                self.blocking.advance(reader.partition, offset)
            yield from reader.read(connection, offset or {}, now_s)

    def _own_tables(self) -> Sequence[TableName | None]:
        """Return this task's tables. A table's assignment doesn't depend on which other tables exist."""
        if self.query:
            return [None]
        if self.table_whitelist:
            tables = list(dict.fromkeys(map(self._parse_table_name, self.table_whitelist)))
            return tables[self.task.id :: self.task.count]

        with self._database.transaction() as connection:
            tables = sorted(self._listed_tables(sa.inspect(connection)), key=str)
            default_schema = connection.dialect.default_schema_name

        unwanted = set(map(self._parse_table_name, self.table_blacklist))
        wanted = [
            table
            for table in tables
            if unwanted.isdisjoint({table, TableName(table.schema or default_schema, table.name)})
            and self.matches(self.table_include_list or [".*"], table, default_schema)
            and not self.matches(self.table_exclude_list, table, default_schema)
        ]
        self._check_exclusions(tables, wanted, default_schema)
        return [table for table in wanted if crc32(table.name.encode()) % self.task.count == self.task.id]

    def _check_exclusions(
        self, tables: list[TableName], wanted: list[TableName], default_schema: str | None
    ) -> None:
        """Raise ConnectError if a table would be read because its exclusion is misspelt."""

        def by_name(tables: list[TableName]) -> dict[str, TableName]:
            return {f"{table.schema or default_schema}.{table.name}": table for table in tables}

        existing = by_name(tables)
        for pattern in [*self.table_exclude_list, *map(re.escape, self.table_blacklist)]:
            check_spelling(
                pattern,
                existing=existing,
                published=by_name(wanted),
                matches=lambda tried, name: self.matches([tried], existing[name], default_schema),
            )

    def _listed_tables(self, inspector: sa.Inspector) -> Iterator[TableName]:
        schemas = {self.schema_pattern or None}
        if self.table_include_list and not self.schema_pattern and self._database.dialect == "postgresql":
            schemas |= set(inspector.get_schema_names()) - {
                inspector.default_schema_name,
                "information_schema",
            }

        types = {table_type.upper() for table_type in self.table_types}
        for schema in schemas:
            # Without a schema, PostgreSQL lists the tables on its whole search path, so the other schemas'
            # tables would appear twice.
            listed = schema or (inspector.default_schema_name if len(schemas) > 1 else None)
            names = inspector.get_table_names(listed) if types != {"VIEW"} else []
            names += inspector.get_view_names(listed) if "VIEW" in types else []
            yield from (TableName(schema, name) for name in names)

    def _parse_table_name(self, text: str) -> TableName:
        *schemas, name = text.split(".")
        return TableName(schemas[-1] if schemas else self.schema_pattern or None, name)
