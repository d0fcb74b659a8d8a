"""Models the status topic (`KafkaStatusBackingStore`), in which a null value deletes a status.

status-connector-NAME              {"state": "RUNNING", "trace": null, "worker_id": "host:8083", ...}
status-task-NAME-0                 the same
status-topic-TOPIC:connector-NAME  {"topic": {...}}: the connector has used the topic (KIP-558)
"""

import json
from enum import StrEnum
from typing import Final, NamedTuple

from ottla.connect.core.entries import Entry, entry
from ottla.connect.core.task_spec import TaskId

Subject = str | TaskId
"""The subject of a status: a connector name or a task id."""
ACTIVITY: Final = "In progress: "
"""The prefix for a trace's last line when that line reports progress rather than a problem."""


class State(StrEnum):
    """The state of a connector or a task. Only connectors can be `STOPPED`."""

    UNASSIGNED = "UNASSIGNED"
    RUNNING = "RUNNING"
    PAUSED = "PAUSED"
    FAILED = "FAILED"
    RESTARTING = "RESTARTING"
    STOPPED = "STOPPED"


class ReportedStatus(NamedTuple):
    """The state of a connector or task, as reported by its worker."""

    state: State
    worker_id: str
    trace: str | None = None
    """Why the connector or task failed, or which step it is stuck in."""
    version: str | None = None
    """The plugin's version."""


class StatusState:
    """The state built from the status records read so far."""

    def __init__(self) -> None:
        self.statuses: dict[Subject, ReportedStatus] = {}
        self.topics: dict[str, set[str]] = {}
        """The topics that each connector has used."""

    def apply(self, key: bytes, value: bytes | None) -> None:
        """Apply a record. Raises ValueError if it is malformed."""
        match key.decode().split("-", 2):
            case ["status", "connector", name]:
                self._set(name, value)
            case ["status", "task", name]:
                connector, _, task = name.rpartition("-")
                self._set(TaskId(connector, int(task)), value)
            case ["status", "topic", name]:
                topic, _, connector = name.partition(":connector-")
                topics = self.topics.setdefault(connector, set())
                (topics.discard if value is None else topics.add)(topic)
                if not topics:
                    del self.topics[connector]
            case _:
                raise ValueError("its format is unknown")

    def _set(self, subject: Subject, value: bytes | None) -> None:
        match json.loads(value or b"null"):
            case None | {"state": "DESTROYED"}:
                self.statuses.pop(subject, None)
            case {"state": str(state), "worker_id": str(worker_id), **more}:
                trace, version = (str(more[key]) if more.get(key) else None for key in ("trace", "version"))
                self.statuses[subject] = ReportedStatus(State(state), worker_id, trace, version)
            case _:
                raise ValueError("its format is unknown")


def status_entry(subject: Subject, status: ReportedStatus | None, generation: int) -> Entry:
    key = f"status-task-{subject}" if isinstance(subject, TaskId) else f"status-connector-{subject}"
    return entry(key, None if status is None else {**status._asdict(), "generation": generation})


def topic_entry(topic: str, task: TaskId, wall_ms: int) -> Entry:
    used = {"name": topic, "connector": task.connector, "task": task.task, "discoverTimestamp": wall_ms}
    return entry(f"status-topic-{topic}:connector-{task.connector}", {"topic": used})


def topic_removal_entry(topic: str, connector: str) -> Entry:
    return entry(f"status-topic-{topic}:connector-{connector}", None)
