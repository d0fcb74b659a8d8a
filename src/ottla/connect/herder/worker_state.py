"""The state shared by a worker's components."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from urllib.parse import urlsplit

from ottla.client.runtime.ports import current_ports
from ottla.config.config_exception import ConfigException
from ottla.connect.api.connector import Connector, Source
from ottla.connect.config.outlines import plugin_names
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.assignment import Plan
from ottla.connect.core.config_state import ConfigState
from ottla.connect.core.status_state import ReportedStatus, State, StatusState
from ottla.connect.core.task_spec import TaskId
from ottla.connect.herder.catalog import Catalog
from ottla.connect.herder.changes import Changes
from ottla.connect.hosts.host import Host
from ottla.connect.storage.logs import Logs
from ottla.net.backoff import Backoff

_FIRST_BACKOFF_MS = 1_000


@dataclass(kw_only=True)
class WorkerState:
    """A worker's logs, the state that it has read from them, and its group membership."""

    config: WorkerConfig
    host: Host
    logs: Logs
    url: str = ""
    """The URL at which other workers can reach this worker's REST API."""
    configs: ConfigState = field(default_factory=ConfigState)
    statuses: StatusState = field(default_factory=StatusState)
    changes: Changes = field(default_factory=Changes)
    plan: Plan | None = None
    """The current assignment, or None while the worker is not a member of its group."""
    assigned: tuple[TaskId, ...] = ()
    is_leader: bool = False
    is_shutting_down: bool = False
    generation: int = 0
    plugins: Catalog = field(init=False)

    def __post_init__(self) -> None:
        self.plugins = Catalog(self.host, self.changes, self.config.task_stuck_timeout_ms)

    @property
    def worker_id(self) -> str:
        return urlsplit(self.url).netloc

    def connector_class(self, name: str) -> type[Connector] | None:
        """Return a connector's class, or None if this worker can't find it."""
        try:
            return self.plugins.find(Connector, self.class_name(name))
        except ConfigException:
            return None

    def class_name(self, name: str) -> str:
        stored = self.configs.connectors.get(name)
        return "" if stored is None else stored.properties.get("connector.class", "").strip()

    def has_searched(self, names: Iterable[str]) -> bool:
        """Return whether these connectors' plugins have all been found or are known to be missing."""
        stored = [self.configs.connectors[name] for name in names if name in self.configs.connectors]
        return self.plugins.has_searched(
            sorted({n for connector in stored for n in plugin_names(connector.properties)})
        )

    def needs_fencing(self, name: str) -> bool:
        """Return whether the group fences sources and this source's earlier tasks can still commit."""
        if not self.config.fences_sources or self.configs.is_fenced(name):
            return False
        connector_class = self.connector_class(name)
        return connector_class is not None and issubclass(connector_class, Source)

    def status(self, name: str, state: State, trace: str | None = None) -> ReportedStatus:
        """Build the status that this worker reports for a connector or one of its tasks."""
        plugin = self.connector_class(name)
        return ReportedStatus(state, self.worker_id, trace, None if plugin is None else plugin.plugin_version)

    def backoff_s(self, failures: int) -> float | None:
        """Return the back-off before the next restart, or None if restarts are disabled."""
        max_ms = self.config.task_restart_backoff_max_ms
        backoff = Backoff(_FIRST_BACKOFF_MS, max_ms)
        return None if max_ms < 0 else backoff.delay_s(failures, current_ports().entropy)
