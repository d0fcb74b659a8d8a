"""The state shared by the components of a worker."""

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
    """The logs of a worker, what it has read from them, and its group membership."""

    config: WorkerConfig
    host: Host
    logs: Logs
    url: str = ""
    """The address at which other workers reach its REST interface."""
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
        """Return the class of a connector, or None if this worker does not know it."""
        try:
            return self.plugins.find(Connector, self.class_name(name))
        except ConfigException:
            return None

    def class_name(self, name: str) -> str:
        stored = self.configs.connectors.get(name)
        return "" if stored is None else stored.properties.get("connector.class", "").strip()

    def has_searched(self, names: Iterable[str]) -> bool:
        """Return whether the plugins of these connectors are known, or known to be missing."""
        stored = [self.configs.connectors[name] for name in names if name in self.configs.connectors]
        return self.plugins.has_searched(
            sorted({n for connector in stored for n in plugin_names(connector.properties)})
        )

    def needs_fencing(self, name: str) -> bool:
        """Return whether earlier tasks of a source can still commit, and this group fences them."""
        if not self.config.fences_sources or self.configs.is_fenced(name):
            return False
        found = self.connector_class(name)
        return found is not None and issubclass(found, Source)

    def status(self, name: str, state: State, trace: str | None = None) -> ReportedStatus:
        """Return a status of a connector on this worker, or of one of its tasks."""
        found = self.connector_class(name)
        return ReportedStatus(state, self.worker_id, trace, None if found is None else found.plugin_version)

    def backoff_s(self, failures: int) -> float | None:
        """Return the back-off before the next restart, or None if restarts are disabled."""
        max_ms = self.config.task_restart_backoff_max_ms
        backoff = Backoff(_FIRST_BACKOFF_MS, max_ms)
        return None if max_ms < 0 else backoff.delay_s(failures, current_ports().entropy)
