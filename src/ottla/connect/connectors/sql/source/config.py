"""Settings for `JdbcSourceConnector`."""

from typing import Literal

from ottla.config.settings import setting
from ottla.connect.connectors.sql.database.database import DatabaseConfig
from ottla.connect.connectors.sql.tables import TableName
from ottla.connect.transforms.shared.checks import check_regex, check_regexes
from ottla.java.regex import compile_java


def _check_types(types: list[str]) -> None:
    if not types or not {table_type.upper() for table_type in types} <= {
        "TABLE",
        "PARTITIONED TABLE",
        "VIEW",
    }:
        raise ValueError("Use TABLE, VIEW, or both")


def _parse_mapping(entries: list[str]) -> dict[str, list[str]]:
    """Parse `REGEX:COLUMN` entries into the columns for each pattern. May raise ValueError."""
    mapping = {}
    for pattern, _, columns in (entry.rpartition(":") for entry in entries):
        names = [name.strip() for name in columns.strip(" []").split("|")]
        if not pattern or not all(names):
            raise ValueError("Use REGEX:COLUMN, or REGEX:[COLUMN|COLUMN] for several timestamps")
        check_regex(pattern)
        mapping[pattern] = names
    return mapping


class SourceConfig(DatabaseConfig):
    """Settings that control what the source reads, and how."""

    mode: Literal["bulk", "incrementing", "timestamp", "timestamp+incrementing"] = setting(importance="HIGH")
    """How to find new rows: by an incrementing id, by the time of their last change, or by both. `bulk` reads
    all rows every time."""
    topic_prefix: str = setting(default="", importance="HIGH")
    """The prefix to put before each table name to form its topic name. With `query`, this is the whole topic
    name."""
    table_whitelist: list[str] = setting(default=[])
    """The tables to read, as `TABLE` or `SCHEMA.TABLE`. By default, all tables in the schema are read, and
    dropping one doesn't stop the task."""
    table_blacklist: list[str] = setting(default=[])
    """The tables to exclude."""
    table_include_list: list[str] = setting(default=[], check=check_regexes)
    """Regular expressions for the tables (`SCHEMA.TABLE`) to read, as an alternative to `table.whitelist`.

    In PostgreSQL, they are matched against all schemas unless you set `schema.pattern`.
    """
    table_exclude_list: list[str] = setting(default=[], check=check_regexes)
    """Regular expressions for the tables (`SCHEMA.TABLE`) to exclude."""
    table_types: list[str] = setting(default=["TABLE"], check=_check_types, importance="LOW")
    """The kinds of table to read: `TABLE`, `VIEW`, or both. This doesn't apply to the tables in
    `table.whitelist`."""
    catalog_pattern: str = setting(default="", importance="LOW")
    """The name of the database. If set, it must match `connection.url`."""
    schema_pattern: str = ""
    """The schema to read from. Defaults to the connection's default schema."""
    query: str = ""
    """A `SELECT` statement to read from instead of tables. It may have its own `WHERE` clause."""
    incrementing_column_name: str = ""
    """The column that holds the incrementing id. Defaults to the primary key, if that is a single column."""
    incrementing_ids_ascend: bool = False
    """Declares that each new row gets a higher id than all earlier rows.

    `mode=incrementing` requires this for views, for queries, and for ids that the database doesn't assign one
    at a time.
    """
    timestamp_column_name: list[str] = setting(default=[])
    """The column that holds the time at which a row was last changed.

    If you list several columns, the first non-null value is used.
    """
    incrementing_column_mapping: list[str] = setting(default=[], check=_parse_mapping)
    """Per-table overrides for `incrementing.column.name`, as `REGEX:COLUMN`. The first match applies."""
    timestamp_columns_mapping: list[str] = setting(default=[], check=_parse_mapping)
    """Per-table overrides for `timestamp.column.name`, as `REGEX:[COLUMN|COLUMN]`."""
    timestamp_initial: int | None = setting(default=None, at_least=-1, at_most=253_402_214_400_000)
    """Where to start if there is no offset, in milliseconds since 1970, or -1 for the current time. By
    default, the source starts at the oldest row."""
    timestamp_delay_interval_ms: int | None = setting(default=None, at_least=0, at_most=2**40)
    """How long to wait before reading a new row, so that earlier rows can still be committed.

    The default is 30,000 for MariaDB, and 0 otherwise. A PostgreSQL standby requires this setting.
    """
    validate_non_null: bool = True
    """Whether to fail the task if a table's id column, or all of its timestamp columns, are nullable. Rows
    with nulls there would never be read."""
    query_interval_ms: int = setting(default=5000, key="poll.interval.ms", type="INT", at_least=0)
    """How long to wait after reading a table before polling it again."""
    table_poll_interval_ms: int = setting(default=60_000, at_least=0, importance="LOW")
    """How often the task looks for new tables."""
    batch_max_rows: int = setting(default=100, type="INT", at_least=1, importance="LOW")
    """The maximum number of rows per fetch. Larger fetches need less CPU time per row, but more memory."""
    numeric_mapping: Literal["none", "precision_only", "best_fit", "best_fit_eager_double"] = "none"
    """How to map `NUMERIC` columns.

    `none` always uses a Decimal. `precision_only` uses an integer if the column has up to 18 digits and no
    fractional part. `best_fit` does the same, and also uses a float for up to 18 digits with a fractional
    part. `best_fit_eager_double` uses a float for every column with a fractional part.
    """
    timestamp_granularity: Literal["connect_logical", "micros_long", "nanos_long"] = "connect_logical"
    """How to represent timestamps.

    `connect_logical` only keeps millisecond precision. The other options represent the time since 1970 as a
    number.
    """

    def matches(self, patterns: list[str], table: TableName, default_schema: str | None) -> bool:
        """Return whether a pattern matches a table's name, alone or with its schema and database."""
        qualified = f"{table.schema or default_schema}.{table.name}"
        names = [qualified, f"{self.address().database}.{qualified}"]
        names += [table.name] if table.schema in (None, self.schema_pattern) else []
        return any(compile_java(pattern).fullmatch(name) for pattern in patterns for name in names)

    def mapped_columns(
        self, mapping: list[str], table: TableName | None, default_schema: str | None
    ) -> list[str]:
        """Return the columns from the first mapping entry that matches a table, if any."""
        for pattern, columns in _parse_mapping(mapping).items():
            if table and self.matches([pattern], table, default_schema):
                return columns
        return []
