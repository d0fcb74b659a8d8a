"""Worker configuration, using the same settings as Kafka's `connect-*.properties` files."""

import sys
from collections.abc import Mapping
from dataclasses import field
from functools import cached_property
from pathlib import Path
from typing import Literal

from ottla.client.configuring.properties import CLIENT_RULES
from ottla.config.config_exception import ConfigException, invalid
from ottla.config.key_rules import applied, prefixed
from ottla.config.providers import PROVIDERS, Source, is_among, resolve_variables
from ottla.config.settings import Configurable, check_not_empty, definitions, setting
from ottla.connect.config.credential_files import credential_files
from ottla.connect.config.plugins import Plugins
from ottla.web.config import TLS_RULES, ServiceConfig

_CONVERTERS = "org.apache.kafka.connect"
PLAIN_CONVERTERS = dict.fromkeys(("key.converter", "value.converter"), "ottla.connect.PlainConverter")
"""The converters of Ottla's own workers. A worker's file keeps Kafka's defaults."""
_CODE_SUFFIXES = (".py", ".pyc", ".pth", ".so")


class WorkerConfig(ServiceConfig):
    """The settings that standalone and distributed workers share."""

    title = "The worker"
    other_keys = (
        prefixed(CLIENT_RULES, "producer.", "consumer.", "admin.")
        | prefixed(TLS_RULES, "listeners.https.", "admin.listeners.https.")
        | {"response.http.headers.config": "Add the headers with a proxy in front of the worker."}
    )

    settings_files: list[Path] = field(init=False, default_factory=list)
    """The files from which these settings were read."""
    listeners: list[str] = setting(default=["http://localhost:8083"])
    """The addresses that the REST API listens on. Any address other than localhost requires TLS and
    authentication."""
    rest_advertised_host_name: str | None = None
    """The host name that other workers use to reach this one. Default: the listener's host."""
    rest_advertised_port: int | None = setting(default=None, type="INT")
    """The port that other workers use to reach this one. Default: the listener's port."""
    rest_advertised_listener: Literal["http", "https"] | None = None
    """The listener that other workers use. Default: the first one that is not on localhost."""
    rest_extension_classes: list[str] = setting(default=[])
    """Accepts Kafka's `BasicAuthSecurityRestExtension`, which finds its password file through the JAAS
    file."""
    admin_listeners: list[str] | None = None
    """The addresses that serve `/admin/loggers`. Default: `listeners`. An empty list disables these
    endpoints."""
    access_control_allow_methods: list[str] = setting(default=[])
    """The HTTP methods that cross-origin requests may use. Default: GET, HEAD and POST."""
    key_converter: str = f"{_CONVERTERS}.json.JsonConverter"
    """The format of keys in Kafka, unless a connector overrides it."""
    value_converter: str = f"{_CONVERTERS}.json.JsonConverter"
    """The format of values in Kafka, unless a connector overrides it."""
    header_converter: str = f"{_CONVERTERS}.storage.SimpleHeaderConverter"
    """The format of headers in Kafka, unless a connector overrides it."""
    plugin_path: list[str] = setting(default=[])
    """The directories to search for plugin modules, which configurations refer to by names such as
    `lab.LabSource`."""
    allowed_paths: list[str] = setting(default=[])
    """The directories and files that connectors and their config providers may use.

    The worker's own files are always excluded.
    """
    offset_storage_file_filename: Path | None = None
    """The file in which a standalone worker stores source offsets."""
    offset_flush_interval_ms: int = setting(default=60_000, at_least=1)
    """How often tasks commit their offsets."""
    offset_flush_timeout_ms: int = setting(default=5_000, at_least=1)
    """How long a commit waits for records and offsets to be written.

    If a commit times out, the next commit tries again.
    """
    config_reload_interval_ms: int = setting(default=60_000, at_least=1)
    """How often to re-read config provider variables, for connectors with `config.action.reload=restart`."""
    task_shutdown_graceful_timeout_ms: int = setting(default=5_000, at_least=0)
    """How long a task may take to shut down before its process is killed."""
    task_restart_backoff_max_ms: int = setting(default=60_000, at_least=-1)
    """The maximum back-off before a failed task is restarted. The back-off starts at one second. Use -1 to
    disable restarts."""
    task_stuck_timeout_ms: int = setting(default=60_000, at_least=1)
    """How long a task may wait for a single operation or record before its status reports it as stalled."""
    task_memory_max_bytes: int = setting(default=1_073_741_824, at_least=1)
    """The memory limit for each task process. A task that exceeds it fails."""
    override_policy: Literal["All", "None", "Principal", "Allowlist"] = setting(
        default="All", key="connector.client.config.override.policy"
    )
    """Which client settings a connector may override, as with `producer.override.acks`. Under every
    policy, an override can only refer to files in `allowed.paths`."""
    override_allowlist: list[str] = setting(default=[], key="connector.client.config.override.allowlist")
    """The client settings that connectors may override under the `Allowlist` policy, such as `linger.ms`."""
    connector_tasks_max: int = setting(default=100, type="INT", at_least=1)
    """The upper limit for `tasks.max`. Larger values are capped, because each task runs in its own
    process."""
    topic_creation_enable: bool = True
    """Whether sources with `topic.creation.*` settings create their topics (KIP-158)."""
    topic_tracking_enable: bool = True
    """Whether the worker records which topics each connector uses (KIP-558)."""
    topic_tracking_allow_reset: bool = True
    """Whether the REST API may reset a connector's list of active topics."""

    @property
    def fences_sources(self) -> bool:
        """Whether this worker, as leader, fences the producers of previous source task generations."""
        return False

    @property
    def is_exactly_once(self) -> bool:
        """Whether sources write records and offsets in transactions (KIP-618)."""
        return False

    @property
    def internal_topics(self) -> tuple[str, ...]:
        """The workers' own topics.

        A connector with access to these topics could read all secrets, or change other connectors.
        """
        return ()

    @cached_property
    def plugins(self) -> Plugins:
        return Plugins(self.plugin_path, data_path=self.allowed_paths)

    def allows(self, path: Path) -> bool:
        """Return whether a path is within `allowed.paths`, once symlinks are resolved.

        The worker's own files are never allowed, since a connector could otherwise plant a module or read
        passwords.
        """
        try:
            resolved = path.resolve()
        except (ValueError, RuntimeError):  # a null character or a symlink loop
            return False

        if is_among(resolved, self._own_sources()) or self._is_code(resolved):
            return False
        return any(resolved.is_relative_to(Path(allowed).resolve()) for allowed in self.allowed_paths)

    def _own_sources(self) -> list[Source]:
        """Return the sources of the worker's own secrets and state.

        These are its variable sources, settings files, credential files and offset files.
        """
        files = [] if self.rest_password_file is None else [self.rest_password_file]
        if self.offset_storage_file_filename is not None:
            offsets = self.offset_storage_file_filename.resolve()
            files += [Path(f"{offsets}{suffix}") for suffix in ("", ".tmp", ".lock")]
        return [*self.variable_sources, *self.settings_files, *self._credential_files, *files]

    @cached_property
    def _credential_files(self) -> list[Path]:
        return credential_files(self.properties)

    def _is_code(self, path: Path) -> bool:
        directories = (Path(entry).resolve() for entry in (*self.plugin_path, *sys.path))
        return path.suffix.lower() in _CODE_SUFFIXES and any(map(path.is_relative_to, directories))

    def check_paths(self, plugin: Configurable) -> None:
        """Raise ConfigException if any `Path` setting points outside `allowed.paths`."""
        for definition in definitions(type(plugin)):
            if isinstance(path := getattr(plugin, definition.attribute), Path) and not self.allows(path):
                raise invalid(
                    definition.key,
                    path,
                    "The worker does not allow this path. Add its directory to allowed.paths",
                )

    def resolve(self, connector: Mapping[str, str]) -> dict[str, str]:
        """Resolve variables such as `${file:PATH:KEY}` using the worker's providers. Raises ConfigException.

        Unless a provider is configured with its own limits, it can only read from `allowed.paths`, and can't
        read environment variables. The worker's own secrets are off limits to every provider.
        """
        if any(key.startswith(PROVIDERS) or f".{PROVIDERS}" in key for key in connector):
            raise ConfigException(f"A connector can't define {PROVIDERS}. Define them in the worker.")
        return resolve_variables(
            connector, providers=self.properties, allows=self.allows, withheld=self._own_sources()
        )


class DistributedConfig(WorkerConfig):
    """The settings for a worker in distributed mode."""

    other_keys = WorkerConfig.other_keys | applied(
        ["config.storage.*", "offset.storage.*", "status.storage.*"]
    )

    group_id: str = setting(check=check_not_empty)
    """The name of the worker group. It must not clash with any consumer group id."""
    config_storage_topic: str = setting(check=check_not_empty)
    """The topic that stores connector and task configurations."""
    offset_storage_topic: str = setting(check=check_not_empty)
    """The topic that stores source offsets."""
    status_storage_topic: str = setting(check=check_not_empty)
    """The topic that stores connector and task statuses."""
    config_storage_replication_factor: int = setting(default=3, type="SHORT", at_least=-1)
    """The replication factor for the configuration topic. Use -1 for the brokers' default."""
    offset_storage_replication_factor: int = setting(default=3, type="SHORT", at_least=-1)
    """The replication factor for the offsets topic. Use -1 for the brokers' default."""
    status_storage_replication_factor: int = setting(default=3, type="SHORT", at_least=-1)
    """The replication factor for the status topic. Use -1 for the brokers' default."""
    offset_storage_partitions: int = setting(default=25, type="INT", at_least=-1)
    """The number of partitions in the offsets topic. Use -1 for the brokers' default."""
    status_storage_partitions: int = setting(default=5, type="INT", at_least=-1)
    """The number of partitions in the status topic. Use -1 for the brokers' default."""
    session_timeout_ms: int = setting(default=10_000, type="INT", at_least=1)
    """How long a worker may go without a heartbeat before it is removed from the group and stops its
    tasks."""
    heartbeat_interval_ms: int = setting(default=3_000, type="INT", at_least=1)
    """How often a worker sends heartbeats."""
    rebalance_timeout_ms: int = setting(default=60_000, type="INT", at_least=1)
    """How long a rebalance waits for a worker."""
    scheduled_rebalance_max_delay_ms: int = setting(default=30_000, type="INT", at_least=0)
    """How long to wait for a crashed worker before reassigning its tasks. There is no delay after a clean
    shutdown."""
    exactly_once_source_support: Literal["disabled", "preparing", "enabled"] = "disabled"
    """If `enabled`, sources write records and offsets in transactions. Set all workers to `preparing`
    first."""

    def __post_init__(self) -> None:
        if self.heartbeat_interval_ms >= self.session_timeout_ms:
            reason = "Heartbeat must be set lower than the session timeout"
            raise invalid("heartbeat.interval.ms", self.heartbeat_interval_ms, reason)

    @property
    def internal_topics(self) -> tuple[str, ...]:
        return self.config_storage_topic, self.offset_storage_topic, self.status_storage_topic

    @property
    def fences_sources(self) -> bool:
        return self.exactly_once_source_support != "disabled"

    @property
    def is_exactly_once(self) -> bool:
        return self.exactly_once_source_support == "enabled"
