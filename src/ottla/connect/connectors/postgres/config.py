"""The settings of `PostgresConnector`."""

import re
from collections.abc import Mapping
from dataclasses import field
from pathlib import Path
from typing import Final, Literal, Self

from ottla.config.config_exception import ConfigException
from ottla.config.settings import Configurable, Secret, not_empty, setting
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.snapshot_source import stop_text
from ottla.connect.connectors.postgres.column_masks import ColumnMask, parse_column_masks
from ottla.connect.connectors.postgres.types import Codecs
from ottla.connect.connectors.typed_fields.debezium import PLACEHOLDER
from ottla.connect.transforms.shared.checks import are_regexes
from ottla.java.regex import compile_java

_REPACK_SCHEMA: Final = "repack"
"""The schema in which the extension pg_repack makes its temporary copies of tables."""


def _check_host(text: str) -> None:
    if not re.fullmatch(r"[\w:][\w.:-]*(,[\w:][\w.:-]*)*", text):
        raise ValueError("It must be a name or an address")


def _check_prefix(text: str) -> None:
    if not re.fullmatch(r"[a-zA-Z0-9._-]+", text):
        raise ValueError("Use only letters, digits, dots, hyphens and underscores")


def _check_plugin(name: str) -> None:
    if name.lower() != "pgoutput":
        raise ValueError(
            "Use pgoutput, with a new slot.name. It gives the same events, but needs a publication, and "
            "PostgreSQL refuses updates of published tables without a primary key or REPLICA IDENTITY FULL"
        )


def _check_slot(text: str) -> None:
    if not re.fullmatch(r"[a-z0-9_]{1,63}", text):
        raise ValueError("Use up to 63 small letters, digits and underscores")


def _check_operations(names: list[str]) -> None:
    if not set(names) <= {"c", "u", "d", "t", "none"}:
        raise ValueError("Use c, u, d, t or none")


def _key_columns(text: str) -> list[tuple[str, list[str]]]:
    """Parse `message.key.columns`. Raises ValueError."""
    entries = [entry.strip().rpartition(":") for entry in text.split(";") if entry.strip()]
    for table, _, columns in entries:
        if not table or not columns:
            raise ValueError("Use SCHEMA.TABLE:COLUMN,COLUMN;SCHEMA.TABLE:COLUMN")
        are_regexes([table, *columns.split(",")])
    return [(table, [column.strip() for column in columns.split(",")]) for table, _, columns in entries]


def matches(patterns: list[str], *names: str) -> bool:
    return any(compile_java(f"(?i){pattern}").fullmatch(name) for pattern in patterns for name in names)


def _is_wanted(included: list[str], excluded: list[str], *names: str) -> bool:
    return matches(included, *names) if included else not matches(excluded, *names)


class CaptureConfig(Configurable):
    """What is captured, and how it appears in events."""

    topic_prefix: str = setting(other_key="database.server.name", check=_check_prefix, importance="HIGH")
    """The topic of a table is `PREFIX.SCHEMA.TABLE`.

    The connector's offset is stored under this prefix, so do not change the prefix.
    """
    database_hostname: str = setting(check=_check_host, importance="HIGH")
    """The host name of the PostgreSQL server. The server needs `wal_level=logical`."""
    database_port: int = setting(default=5432, type="INT", at_least=1, at_most=65_535)
    """The port of the server."""
    database_user: str = setting(check=not_empty, importance="HIGH")
    """A user with the attribute `REPLICATION`, who may read the tables."""
    database_password: Secret | None = setting(default=None, importance="HIGH")
    """The password of `database.user`."""
    database_dbname: str = setting(check=not_empty, importance="HIGH")
    """The database."""
    database_sslmode: Literal["disable", "allow", "prefer", "require", "verify-ca", "verify-full"] = "prefer"
    """Whether TLS is used. Only `verify-full` checks the name of the server."""
    database_sslrootcert: Path | None = None
    """The certificates to trust, as PEM."""
    database_sslcert: Path | None = None
    """The connector's own certificate, as PEM."""
    database_sslkey: Path | None = None
    """The private key for `database.sslcert`, as PEM."""
    database_sslpassword: Secret | None = None
    """The password of `database.sslkey`."""
    plugin_name: str = setting(default="pgoutput", check=_check_plugin, importance="LOW")
    """The server's logical decoding output plugin. Only `pgoutput` is supported."""
    slot_name: str = setting(default="debezium", check=_check_slot)
    """The replication slot, which is created at the first start. Each connector needs its own."""
    slot_failover: bool = False
    """Whether standbys may synchronize the slot, so that it survives a failover. Needs PostgreSQL 17."""
    publication_name: str = setting(default="dbz_publication", check=not_empty)
    """The publication, which decides for which tables the server sends changes."""
    publication_autocreate_mode: Literal["all_tables", "filtered", "disabled"] | None = None
    """`all_tables` creates a missing publication, and needs a superuser.

    `filtered` adds the captured tables when it finds them, and needs a user who owns these tables. Tables
    are never removed. Default: `filtered` with a list of tables or schemas, and otherwise `all_tables`. The
    default never alters a publication that you have created.
    """
    publish_via_partition_root: bool = False
    """Whether a new publication treats a partitioned table as one table."""
    snapshot_mode: Literal["initial", "always", "no_data", "never"] = "initial"
    """`initial` first reads the rows that exist, and `always` at each start. The others read only changes."""
    signal_data_collection: str = ""
    """The `SCHEMA.TABLE` with the columns `id`, `type` and `data`, in which a new row requests a snapshot."""
    schema_include_list: list[str] = setting(default=[], other_key="schema.whitelist", check=are_regexes)
    """Regular expressions for the schemas to capture. Default: all but `repack`, which pg_repack uses."""
    schema_exclude_list: list[str] = setting(default=[], other_key="schema.blacklist", check=are_regexes)
    """Regular expressions for the schemas to leave out."""
    table_include_list: list[str] = setting(
        default=[], other_key="table.whitelist", check=are_regexes, importance="HIGH"
    )
    """Regular expressions for the `SCHEMA.TABLE` to capture. Default: all."""
    table_exclude_list: list[str] = setting(default=[], other_key="table.blacklist", check=are_regexes)
    """Regular expressions for the `SCHEMA.TABLE` to leave out."""
    column_include_list: list[str] = setting(default=[], other_key="column.whitelist", check=are_regexes)
    """Regular expressions for the columns (`SCHEMA.TABLE.COLUMN`) to include in record values.

    Default: all.
    """
    column_exclude_list: list[str] = setting(default=[], other_key="column.blacklist", check=are_regexes)
    """Regular expressions for the `SCHEMA.TABLE.COLUMN` to leave out of values. Keys keep their columns."""
    message_key_columns: str = setting(default="", check=_key_columns)
    """Columns to use as the record key instead of the primary key, as `SCHEMA.TABLE:COLUMN,COLUMN;...`.

    Such a table needs `REPLICA IDENTITY FULL`.
    """
    tombstones_on_delete: bool = True
    """Whether a record without a value follows each delete, so that compaction removes its key."""
    skipped_operations: list[str] = setting(default=["t"], check=_check_operations)
    """The changes to leave out: `c`reate, `u`pdate, `d`elete, `t`runcate, or `none`."""
    decimal_handling_mode: Literal["precise", "double", "string"] = "precise"
    """How `numeric` and `money` appear. In JSON, `precise` is Base64."""
    time_precision_mode: Literal["adaptive", "adaptive_time_microseconds", "connect"] = "adaptive"
    """`adaptive`: milliseconds or microseconds, as the column needs. `connect`: always milliseconds."""
    interval_handling_mode: Literal["numeric", "string"] = "numeric"
    """How `interval` values appear: as a number of microseconds, or as an ISO 8601 string."""
    binary_handling_mode: Literal["bytes", "base64", "base64-url-safe", "hex"] = "bytes"
    """How `bytea` appears."""
    hstore_handling_mode: Literal["json", "map"] = "json"
    """How `hstore` appears."""
    field_name_adjustment_mode: Literal["none", "avro"] = "none"
    """`avro` replaces each character that Avro does not allow in the name of a field with `_`."""
    sanitize_field_names: bool = setting(default=False, importance="LOW")
    """The former spelling of `field.name.adjustment.mode=avro`."""
    include_unknown_datatypes: bool = False
    """Whether a column of an unsupported type is included, as the bytes of its text format."""
    unavailable_value_placeholder: str = setting(
        default=PLACEHOLDER, other_key="toasted.value.placeholder", check=not_empty, importance="LOW"
    )
    """The placeholder for a large (TOAST) value that an update has not changed."""
    extended_headers_enabled: bool = setting(default=True, importance="LOW")
    """Whether records have the headers `__debezium.context.*`, and `__ottla.*.types` for the SQL sink."""
    heartbeat_interval_ms: int = setting(default=0, at_least=0, importance="LOW")
    """How often a heartbeat record is written to `__debezium-heartbeat.PREFIX`.

    0 disables heartbeats. The replication slot advances without them.
    """
    status_update_interval_ms: int = setting(default=10_000, at_least=1, importance="LOW")
    """How often the stored offset is confirmed to the server, which can then delete older WAL."""
    slot_retention_ms: int = setting(default=1_800_000, at_least=0, importance="LOW")
    """How far the slot stays behind the stored offset.

    If Kafka is restored from a backup that is at most this old, the connector reads the lost changes again.
    The slot follows at once while it uses a quarter of `max_slot_wal_keep_size` or more.
    """
    max_batch_size: int = setting(default=2048, type="INT", at_least=1, importance="LOW")
    """The maximum number of replication messages per batch."""
    masks: list[ColumnMask] = field(init=False, default_factory=list)
    is_tolerant: bool = field(init=False, default=False)

    @classmethod
    def from_properties(cls, properties: Mapping[str, str]) -> Self:
        config = super().from_properties(properties)
        config.masks = parse_column_masks(properties)
        config.is_tolerant = properties.get("errors.tolerance", "").strip().lower() == "all"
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
        """Whether snapshots start without a request."""
        return self.snapshot_mode in ("initial", "always")

    @property
    def has_list(self) -> bool:
        """Whether a list includes or excludes tables or schemas."""
        included = self.table_include_list or self.schema_include_list
        return bool(included or self.table_exclude_list or self.schema_exclude_list)

    def captures_table(self, schema: str, table: str) -> bool:
        if schema == _REPACK_SCHEMA and schema not in self.schema_include_list:
            return False
        return _is_wanted(self.schema_include_list, self.schema_exclude_list, schema) and _is_wanted(
            self.table_include_list, self.table_exclude_list, f"{schema}.{table}"
        )

    def check_may_leave_out(self, table: str, reason: str) -> None:
        """Raise ConnectError unless `errors.tolerance` lets capture pass a table that it can't read."""
        if not self.is_tolerant:
            advice = "To skip what can't be read, set errors.tolerance=all."
            raise ConnectError(stop_text(table, f"{reason} {advice}"))

    def is_signal_table(self, schema: str, table: str) -> bool:
        return self.signal_data_collection == f"{schema}.{table}"

    def captures_column(self, *names: str) -> bool:
        """Return whether a column is in values. In a partition, it also has a name for each parent table."""
        return _is_wanted(self.column_include_list, self.column_exclude_list, *names)

    def mask_of(self, *names: str) -> ColumnMask | None:
        return next((mask for mask in self.masks if matches(mask.columns, *names)), None)

    def hides_column(self, *names: str) -> bool:
        return matches(self.column_exclude_list, *names) or self.mask_of(*names) is not None

    def field_name(self, column: str) -> str:
        is_adjusted = self.field_name_adjustment_mode == "avro" or self.sanitize_field_names
        return re.sub(r"[^A-Za-z0-9_]|^(?=[0-9])", "_", column) if is_adjusted else column

    def key_patterns(self, table: str) -> list[str]:
        """Return the column patterns that `message.key.columns` has for a table."""
        entries = _key_columns(self.message_key_columns)
        return [column for pattern, columns in entries if matches([pattern], table) for column in columns]

    def codecs(self) -> Codecs:
        return Codecs(
            decimals=self.decimal_handling_mode,
            times=self.time_precision_mode,
            intervals=self.interval_handling_mode,
            binaries=self.binary_handling_mode,
            hstores=self.hstore_handling_mode,
            includes_unknown=self.include_unknown_datatypes,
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
        given = {name: getattr(self, f"database_{name}") for name in names} | {"host": self.database_hostname}
        return {
            name: str(getattr(value, "value", value)) for name, value in given.items() if value is not None
        }
