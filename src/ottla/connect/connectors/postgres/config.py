"""Settings for `PostgresConnector`."""

import re
from collections.abc import Collection, Mapping
from dataclasses import field
from pathlib import Path
from typing import Final, Literal, Self

from ottla.config.config_exception import ConfigException
from ottla.config.settings import Configurable, Secret, check_not_empty, setting
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.snapshot_source import describe_capture_stop
from ottla.connect.connectors.postgres.values.column_masks import ColumnMask, parse_column_masks
from ottla.connect.connectors.postgres.values.types import Codecs
from ottla.connect.connectors.sql.typos import check_spelling
from ottla.connect.transforms.shared.checks import check_regexes
from ottla.connect.values.debezium import DEFAULT_ROUTE_COLUMN
from ottla.java.regex import compile_java

_REPACK_SCHEMA: Final = "repack"
"""The schema in which the pg_repack extension makes its temporary copies of tables."""


def _check_host(text: str) -> None:
    if not re.fullmatch(r"[\w:][\w.:-]*(,[\w:][\w.:-]*)*", text):
        raise ValueError("It must be a host name or an address")


def _check_prefix(text: str) -> None:
    if not re.fullmatch(r"[a-zA-Z0-9._-]+", text):
        raise ValueError("Use only letters, digits, dots, hyphens and underscores")


def _check_plugin(name: str) -> None:
    if name.lower() != "pgoutput":
        raise ValueError(
            "Use pgoutput, with a new slot.name. It produces the same events but needs a publication, and "
            "PostgreSQL rejects updates to published tables without a primary key or REPLICA IDENTITY FULL"
        )


def _check_slot(text: str) -> None:
    if not re.fullmatch(r"[a-z0-9_]{1,63}", text):
        raise ValueError("Use up to 63 lowercase letters, digits and underscores")


def _check_operations(names: list[str]) -> None:
    if not set(names) <= {"c", "u", "d", "t", "none"}:
        raise ValueError("Use c, u, d, t or none")


def _key_columns(text: str) -> list[tuple[str, list[str]]]:
    """Parse `message.key.columns` into column patterns for each table. May raise ValueError."""
    entries = [entry.strip().rpartition(":") for entry in text.split(";") if entry.strip()]
    for table, _, columns in entries:
        if not table or not columns:
            raise ValueError("Use SCHEMA.TABLE:COLUMN,COLUMN;SCHEMA.TABLE:COLUMN")
        check_regexes([table, *columns.split(",")])
    return [(table, [column.strip() for column in columns.split(",")]) for table, _, columns in entries]


def _router_columns(properties: Mapping[str, str], key: str, default: str) -> list[str]:
    """Return the column that one of its settings names for each `EventRouter`."""
    prefixes = [f"transforms.{alias.strip()}" for alias in properties.get("transforms", "").split(",")]
    return [
        properties.get(f"{prefix}.{key}", default).strip()
        for prefix in prefixes
        if properties.get(f"{prefix}.type", "").strip().endswith("EventRouter")
    ]


def matches(patterns: list[str], *names: str) -> bool:
    return any(compile_java(f"(?i){pattern}").fullmatch(name) for pattern in patterns for name in names)


def check_for_typos(pattern: str, *, existing: Collection[str], published: Collection[str]) -> None:
    """Raise ConnectError if a mask or an exclusion misspells a published name."""
    check_spelling(
        pattern, existing=existing, published=published, matches=lambda tried, name: matches([tried], name)
    )


def _is_wanted(included: list[str], excluded: list[str], *names: str) -> bool:
    return matches(included, *names) if included else not matches(excluded, *names)


class CaptureConfig(Configurable):
    """Settings that control which data is captured, and how it appears in events."""

    topic_prefix: str = setting(check=_check_prefix, importance="HIGH")
    """The prefix for topic names. Each table's changes go to the topic `PREFIX.SCHEMA.TABLE`.

    Don't change it later, because the connector's offset is stored under this prefix.
    """
    database_hostname: str = setting(check=_check_host, importance="HIGH")
    """The host name of the PostgreSQL server, which must be running with `wal_level=logical`."""
    database_port: int = setting(default=5432, type="INT", at_least=1, at_most=65_535)
    """The server's port."""
    database_user: str = setting(check=check_not_empty, importance="HIGH")
    """The user to connect as. It needs the `REPLICATION` attribute and permission to read the tables."""
    database_password: Secret | None = setting(default=None, importance="HIGH")
    """The password for `database.user`."""
    database_dbname: str = setting(check=check_not_empty, importance="HIGH")
    """The database to capture changes from."""
    database_sslmode: Literal["disable", "allow", "prefer", "require", "verify-ca", "verify-full"] = "prefer"
    """How to use TLS. Only `verify-full` checks the server's host name."""
    database_sslrootcert: Path | None = None
    """The certificates to trust, in PEM format."""
    database_sslcert: Path | None = None
    """The connector's client certificate, in PEM format."""
    database_sslkey: Path | None = None
    """The private key for `database.sslcert`, in PEM format."""
    database_sslpassword: Secret | None = None
    """The password for `database.sslkey`."""
    plugin_name: str = setting(default="pgoutput", check=_check_plugin, importance="LOW")
    """The server's logical decoding output plugin. Only `pgoutput` is supported."""
    slot_name: str = setting(default="debezium", check=_check_slot)
    """The name of the replication slot, which is created when the connector first starts. Each connector
    needs its own slot."""
    slot_failover: bool = False
    """Whether standbys may synchronize the slot, so that it survives a failover. Requires PostgreSQL 17."""
    publication_name: str = setting(default="dbz_publication", check=check_not_empty)
    """The name of the publication, which determines the tables that the server sends changes for."""
    publication_autocreate_mode: Literal["all_tables", "filtered", "disabled"] | None = None
    """How to create and maintain the publication.

    `all_tables` creates the publication for all tables if it is missing, which requires a superuser.
    `filtered` adds the captured tables as it finds them (but never removes any), and requires a user who owns
    those tables and the publication.

    The default is `filtered` if you have listed tables or schemas, and `all_tables` otherwise. With the
    default, a publication that you created yourself is never altered.
    """
    publish_via_partition_root: bool = False
    """Whether a new publication treats a partitioned table as one table."""
    snapshot_mode: Literal["initial", "always", "no_data", "never"] = "initial"
    """When to read the existing rows: `initial` reads them once, and `always` at every startup, unless
    the task is resuming a snapshot or was restarted by `snapshot` or `dismiss`. The other modes only read
    changes."""
    signal_data_collection: str = ""
    """The signal table, as `SCHEMA.TABLE`. Inserting a row requests a snapshot. The table needs the text
    columns `id`, `type` and `data`."""
    schema_include_list: list[str] = setting(default=[], check=check_regexes)
    """Regular expressions for the schemas to capture. By default, all are captured except pg_repack's
    `repack` schema."""
    schema_exclude_list: list[str] = setting(default=[], check=check_regexes)
    """Regular expressions for the schemas to exclude."""
    table_include_list: list[str] = setting(default=[], check=check_regexes, importance="HIGH")
    """Regular expressions for the tables (`SCHEMA.TABLE`) to capture. By default, all are captured."""
    table_exclude_list: list[str] = setting(default=[], check=check_regexes)
    """Regular expressions for the tables (`SCHEMA.TABLE`) to exclude."""
    column_include_list: list[str] = setting(default=[], check=check_regexes)
    """Regular expressions for the columns (`SCHEMA.TABLE.COLUMN`) to include in record values.

    By default, all columns are included.
    """
    column_exclude_list: list[str] = setting(default=[], check=check_regexes)
    """Regular expressions for the columns (`SCHEMA.TABLE.COLUMN`) to exclude from record values. An excluded
    key column also needs a mask."""
    message_key_columns: str = setting(default="", check=_key_columns)
    """Columns to use as the record key instead of the primary key, as `SCHEMA.TABLE:COLUMN,COLUMN;...`.

    The tables that you list here need `REPLICA IDENTITY FULL`.
    """
    tombstones_on_delete: bool = True
    """Whether to follow each delete event with a tombstone, so that log compaction removes its key."""
    skipped_operations: list[str] = setting(default=["t"], check=_check_operations)
    """The operations to skip: `c`reate, `u`pdate, `d`elete, `t`runcate, or `none`."""
    decimal_handling_mode: Literal["precise", "double", "string"] = "precise"
    """How to represent `numeric` and `money` values. `JsonConverter` encodes `precise` values as Base64."""
    time_precision_mode: Literal["adaptive", "adaptive_time_microseconds", "connect"] = "adaptive"
    """The precision of time values. `adaptive` uses milliseconds or microseconds to suit the column, and
    `connect` always uses milliseconds."""
    interval_handling_mode: Literal["numeric", "string"] | None = None
    """How to represent `interval` values: as an ISO 8601 string, or as microseconds with 30.4375 days per
    month. If unset, values are microseconds, and those with months are invalid."""
    binary_handling_mode: Literal["bytes", "base64", "base64-url-safe", "hex"] = "bytes"
    """How to represent `bytea` values."""
    hstore_handling_mode: Literal["json", "map"] = "json"
    """How to represent `hstore` values."""
    field_name_adjustment_mode: Literal["none", "avro"] = "none"
    """How to adjust field names. `avro` replaces each character that Avro doesn't allow with `_`."""
    include_unknown_datatypes: bool | None = None
    """Whether to include columns of unsupported types, as the bytes of their text representation, or to omit
    them. If unset, such a column stops capture."""
    unavailable_value_placeholder: str | None = setting(default=None, check=check_not_empty, importance="LOW")
    """The placeholder for a large (TOAST) value that an update left unchanged.

    If unset, the connector reads such values from the table. Where it can't, it sends
    `__debezium_unavailable_value` and shows a warning.
    """
    extended_headers_enabled: bool = setting(default=True, importance="LOW")
    """Whether to add the `__debezium.context.*` headers to records, along with `__ottla.*.types` for the SQL
    sink."""
    heartbeat_interval_ms: int = setting(default=0, at_least=0, importance="LOW")
    """How often a heartbeat record is written to `__debezium-heartbeat.PREFIX`.

    Set it to 0 to disable heartbeats. The replication slot still advances without them.
    """
    status_update_interval_ms: int = setting(default=10_000, at_least=1, importance="LOW")
    """How often the stored offset is confirmed to the server, which can then delete older WAL."""
    slot_retention_ms: int = setting(default=1_800_000, at_least=0, importance="LOW")
    """How far to keep the replication slot behind the stored offset.

    If Kafka is restored from a backup no older than this, the connector can read the lost changes again. The
    delay is suspended while the slot uses a quarter or more of `max_slot_wal_keep_size`.
    """
    max_batch_size: int = setting(default=2048, type="INT", at_least=1, importance="LOW")
    """The maximum number of replication messages per batch."""
    masks: list[ColumnMask] = field(init=False, default_factory=list)
    is_tolerant: bool = field(init=False, default=False)
    route_columns: list[str] = field(init=False, default_factory=list)
    payload_columns: list[str] = field(init=False, default_factory=list)

    @classmethod
    def from_properties(cls, properties: Mapping[str, str]) -> Self:
        config = super().from_properties(properties)
        config.masks = parse_column_masks(properties)
        config.is_tolerant = properties.get("errors.tolerance", "").strip().lower() == "all"
        config.route_columns = _router_columns(properties, "route.by.field", DEFAULT_ROUTE_COLUMN)
        config.payload_columns = _router_columns(properties, "table.field.event.payload", "payload")

        patterns = "".join(config.table_include_list)
        if (config.masks or config.column_exclude_list) and (not patterns or {"*", "+"} & set(patterns)):
            raise ConfigException(
                "Masks and column.exclude.list need a table.include.list that names the tables, without * "
                "and +. Otherwise a copy, such as patients_new, would be captured with all its values."
            )
        return config

    def __post_init__(self) -> None:
        for kind in ("schema", "table", "column"):
            if getattr(self, f"{kind}_include_list") and getattr(self, f"{kind}_exclude_list"):
                raise ConfigException(f"Set only one of {kind}.include.list and {kind}.exclude.list.")

    @property
    def takes_snapshots(self) -> bool:
        """Whether snapshots start automatically, without being requested."""
        return self.snapshot_mode in ("initial", "always")

    @property
    def has_list(self) -> bool:
        """Whether any include or exclude list is set for tables or schemas."""
        included = self.table_include_list or self.schema_include_list
        return bool(included or self.table_exclude_list or self.schema_exclude_list)

    def captures_table(self, schema: str, table: str) -> bool:
        if schema == _REPACK_SCHEMA and schema not in self.schema_include_list:
            return False

        is_schema_wanted = _is_wanted(self.schema_include_list, self.schema_exclude_list, schema)
        return is_schema_wanted and _is_wanted(
            self.table_include_list, self.table_exclude_list, f"{schema}.{table}"
        )

    def check_can_skip_table(self, table: str, reason: str) -> None:
        """Raise ConnectError unless `errors.tolerance` allows an unreadable table to be skipped."""
        if not self.is_tolerant:
            advice = "To skip what can't be read, set errors.tolerance=all."
            raise ConnectError(describe_capture_stop(table, f"{reason} {advice}"))

    def is_routed(self, columns: Collection[str]) -> bool:
        """Return whether an `EventRouter` can route a table, so that only its inserts reach Kafka.

        A table that only has the routing column may be an outbox too, but that isn't certain enough to omit
        a warning.
        """
        pairs = zip(self.route_columns, self.payload_columns, strict=True)
        return any(route in columns and payload in columns for route, payload in pairs)

    def is_signal_table(self, schema: str, table: str) -> bool:
        return self.signal_data_collection == f"{schema}.{table}"

    def captures_column(self, *names: str) -> bool:
        """Return whether record values include a column. This doesn't affect record keys.

        A column in a partition goes by several names: its own, and one for each parent table.
        """
        return _is_wanted(self.column_include_list, self.column_exclude_list, *names)

    def mask_of(self, *names: str) -> ColumnMask | None:
        return next((mask for mask in self.masks if matches(mask.columns, *names)), None)

    def hides_column(self, *names: str) -> bool:
        return matches(self.column_exclude_list, *names) or self.mask_of(*names) is not None

    def field_name(self, column: str) -> str:
        is_adjusted = self.field_name_adjustment_mode == "avro"
        return re.sub(r"[^A-Za-z0-9_]|^(?=[0-9])", "_", column) if is_adjusted else column

    def key_patterns(self, table: str) -> list[str]:
        """Return the column patterns that `message.key.columns` specifies for a table."""
        entries = _key_columns(self.message_key_columns)
        return [column for pattern, columns in entries if matches([pattern], table) for column in columns]

    def codecs(self) -> Codecs:
        return Codecs(
            decimals=self.decimal_handling_mode,
            times=self.time_precision_mode,
            intervals=self.interval_handling_mode,
            binaries=self.binary_handling_mode,
            hstores=self.hstore_handling_mode,
            includes_unknown=bool(self.include_unknown_datatypes),
        )

    def libpq_options(self) -> dict[str, str]:
        names = (
            "port",
            "user",
            "password",
            "dbname",
            "sslmode",
            "sslrootcert",
            "sslcert",
            "sslkey",
            "sslpassword",
        )

        options = {name: getattr(self, f"database_{name}") for name in names} | {
            "host": self.database_hostname
        }
        return {
            name: str(getattr(value, "value", value)) for name, value in options.items() if value is not None
        }
