"""Fetches connectors from Kafka Connect. Supports both Ottla's and Apache Kafka's workers."""

import re
from http import HTTPStatus
from typing import Final, NamedTuple

from msgspec import Struct, field

from ottla.config.foreign_secrets import is_ottla, without_secrets
from ottla.console.watching.services import RestService
from ottla.overview.text import Text
from ottla.web.errors import HttpError

_EXCEPTION: Final = re.compile(r"^(?:Caused by: )?(?:\w+\.)+\w*(?:Exception|Error)\b", re.MULTILINE)


class Badge(NamedTuple):
    """The label and colour that represent a connector's or task's state."""

    label: str
    tone: str = ""


_BADGES: Final = {
    "RUNNING": Badge(Text("Running"), "good"),
    "STALLED": Badge(Text("Stalled"), "bad"),
    "FAILED": Badge(Text("Failed"), "bad"),
    "PAUSED": Badge(Text("Paused"), "warn"),
    "STOPPED": Badge(Text("Stopped")),
    "RESTARTING": Badge(Text("Restarting"), "warn"),
    "UNASSIGNED": Badge(Text("Unassigned"), "warn"),
}


class TaskStatus(Struct):
    """A task's status. Only Ottla's workers report the counters."""

    id: int = -1
    state: str = "UNASSIGNED"
    worker_id: str | None = None
    trace: str | None = None
    activity: str | None = None
    records: int | None = None
    failed_records: int | None = None
    duplicates: int | None = None
    lag: int | None = None
    last_error: str | None = None
    is_stalled: bool | None = None

    @property
    def overall_state(self) -> str:
        return "STALLED" if self.is_stalled else self.state

    @property
    def badge(self) -> Badge:
        return _BADGES.get(self.overall_state, Badge(self.overall_state))

    @property
    def current_lag(self) -> int | None:
        """The lag, if the task is running. Otherwise it isn't fetching, so `lag` is out of date."""
        return self.lag if self.overall_state == "RUNNING" else None

    @property
    def has_further_error(self) -> bool:
        """Whether `last_error` adds anything to `trace`.

        A running task's trace only explains what the task is waiting for.
        """
        return self.last_error is not None and (self.state == "RUNNING" or not self.trace)


class Connector(Struct):
    """A connector with its tasks."""

    name: str
    type: str = "unknown"
    class_name: str | None = field(default=None, name="class")
    state: str = "UNASSIGNED"
    trace: str | None = None
    tasks: list[TaskStatus] = []

    @property
    def overall_state(self) -> str:
        """The connector's state, taking its tasks into account.

        Connect reports RUNNING even if all of the tasks have failed or stalled.
        """
        states = {task.overall_state for task in self.tasks}
        return next((state for state in ("FAILED", "STALLED") if state in states), self.state)

    @property
    def badge(self) -> Badge:
        return _BADGES.get(self.overall_state, Badge(self.overall_state))

    def total(self, number: str) -> int | None:
        values = [value for task in self.tasks if (value := getattr(task, number)) is not None]
        return sum(values) if values else None


class _Overview(Struct):
    connectors: list[Connector]


class _ConnectorStatus(Struct):
    connector: TaskStatus = field(default_factory=TaskStatus)
    tasks: list[TaskStatus] = []
    type: str = "unknown"


class _Info(Struct):
    config: dict[str, str | None] = {}


class _Expanded(Struct):
    status: _ConnectorStatus = field(default_factory=_ConnectorStatus)
    info: _Info = field(default_factory=_Info)


class _Topics(Struct):
    topics: list[str]


async def fetch_connectors(connect: RestService, *, hides_content: bool) -> list[Connector]:
    """Fetch all connectors. Raises HttpError.

    Errors from Java workers can quote record contents, so `hides_content` reduces each error to its
    exception's class name.
    """
    try:
        return (await connect.get(_Overview, "ottla", "overview")).connectors
    except HttpError as error:
        if error.status != HTTPStatus.NOT_FOUND:
            raise

    # Apache Kafka's workers don't have that endpoint, so fall back to the standard API.
    expanded = await connect.get(dict[str, _Expanded], "connectors", query="expand=status&expand=info")
    for connector in expanded.values() if hides_content else ():
        for task in (connector.status.connector, *connector.status.tasks):
            task.trace = task.trace and "\n".join(_EXCEPTION.findall(task.trace))

    return [
        Connector(
            name,
            connector.status.type,
            class_name=connector.info.config.get("connector.class"),
            state=connector.status.connector.state,
            trace=connector.status.connector.trace,
            tasks=connector.status.tasks,
        )
        for name, connector in sorted(expanded.items())
    ]


async def fetch_config(connect: RestService, name: str) -> dict[str, str]:
    """Return the configuration, hiding the secrets that Java workers send in clear text. Raises HttpError."""
    config = await connect.get(dict[str, str | None], "connectors", name, "config")
    texts = {key: text or "" for key, text in sorted(config.items())}
    return texts if await is_ottla_worker(connect) else without_secrets(texts)


async def is_ottla_worker(connect: RestService) -> bool:
    """Return whether the worker hides secrets itself, and accepts `[hidden]` in place of a stored secret."""
    versions = await connect.get(dict[str, object])
    return is_ottla(str(versions.get("commit")))


async def fetch_topics(connect: RestService, name: str) -> list[str] | None:
    """Return the topics that a connector has used (KIP-558), or None if the worker doesn't report them."""
    try:
        return [
            topic
            for used in (await connect.get(dict[str, _Topics], "connectors", name, "topics")).values()
            for topic in used.topics
        ]
    except HttpError:
        return None
