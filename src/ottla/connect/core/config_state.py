"""Models the connectors and tasks in the configuration topic (`KafkaConfigBackingStore`).

    connector-NAME          {"properties": {...}}, or null if it is deleted
    target-state-NAME       {"state": "PAUSED", "state.v2": "STOPPED"}
    task-NAME-0             {"properties": {...}}, valid only after the next commit
    commit-NAME             {"tasks": 2}. Our workers add the "revision" of the connector that has made them
    tasks-fencing-NAME      {"task-count": 2}: the producers of earlier tasks are fenced (KIP-618)
    restart-connector-NAME  {"include-tasks": true, "only-failed": false} (KIP-745)
    logger-cluster-NAME     {"level": "DEBUG"} (KIP-976)

Each record's offset serves as the revision of the data that it stores.
"""

import json
from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import Any, NamedTuple

from ottla.connect.core.entries import Entry, entry
from ottla.connect.core.task_spec import TaskId, TaskSpec

Properties = Mapping[str, str]


class TargetState(StrEnum):
    """The state that the operator has requested for a connector.

    Stopping a connector removes its tasks, whereas pausing it keeps them.
    """

    STARTED = "STARTED"
    PAUSED = "PAUSED"
    STOPPED = "STOPPED"


class StoredConnector(NamedTuple):
    """A connector's stored configuration, and the revision at which it was written."""

    properties: Properties
    revision: int


class TaskSet(NamedTuple):
    """The committed configurations of a connector's tasks."""

    tasks: tuple[Properties, ...]
    connector: Properties
    """The connector configuration from which the tasks were generated."""
    revision: int


class Fencing(NamedTuple):
    """How many tasks may have transactional producers, and the revision of their `TaskSet`."""

    task_count: int = 0
    revision: int = -1


class Restart(NamedTuple):
    """A request to restart a connector. It only affects workers that are already running."""

    connector: str
    include_tasks: bool = False
    only_failed: bool = False


class LoggerLevel(NamedTuple):
    """A request for all running workers to change a logger's level."""

    logger: str
    level: str


class ConfigState:
    """The state built from the configuration records read so far."""

    def __init__(self) -> None:
        self.connectors: dict[str, StoredConnector] = {}
        self.task_sets: dict[str, TaskSet] = {}
        self.fencings: dict[str, Fencing] = {}
        self._targets: dict[str, TargetState] = {}
        self._uncommitted: dict[str, dict[int, Properties]] = {}

    def target(self, connector: str) -> TargetState:
        return self._targets.get(connector, TargetState.STARTED)

    def task_ids(self, connector: str | None = None) -> list[TaskId]:
        """Return the task ids of one connector, or of all connectors if `connector` is None."""
        names = sorted(self.task_sets) if connector is None else {connector} & self.task_sets.keys()
        return [TaskId(name, task) for name in names for task in range(len(self.task_sets[name].tasks))]

    def spec(self, task: TaskId) -> TaskSpec | None:
        """Return the spec of a task, or None if the task does not exist or is outdated."""
        task_set = self.task_sets.get(task.connector)
        if task_set is None or task.task >= len(task_set.tasks):
            return None
        if task_set.connector != self.connectors[task.connector].properties:
            return None
        return TaskSpec(
            task, len(task_set.tasks), {**task_set.connector, **task_set.tasks[task.task]}, task_set.revision
        )

    def has_tasks(self, connector: str, tasks: tuple[Properties, ...]) -> bool:
        """Return whether these tasks are stored in a way that survives compaction.

        Compaction would invalidate the set if a later record reuses the connector's key or a task's key.
        """
        task_set = self.task_sets.get(connector)
        if task_set is None or connector in self._uncommitted:
            return False
        return task_set.tasks == tasks and task_set.revision > self.connectors[connector].revision

    def is_fenced(self, connector: str) -> bool:
        """Return whether the tasks from all earlier `TaskSet`s have been fenced from committing."""
        task_set = self.task_sets.get(connector)
        return task_set is None or self.fencings.get(connector, Fencing()).revision == task_set.revision

    def apply(self, offset: int, key: bytes, value: bytes | None) -> Restart | LoggerLevel | None:
        """Apply a record.

        Returns the request if the record is a restart or logger request. Raises ValueError if the record is
        malformed.
        """
        kind, name = _split_key(key.decode())
        match kind, json.loads(value or b"null"):
            case "connector", None:
                for by_name in (self.connectors, self.task_sets, self._uncommitted):
                    by_name.pop(name, None)
            case "connector", {"properties": dict(properties)}:
                self.connectors[name] = StoredConnector(_texts(properties), offset)
            case "target-state", None:
                self._targets.pop(name, None)
            case "target-state", {"state.v2": str(state)} | {"state": str(state)}:
                self._targets[name] = TargetState(state)
            case "restart-connector", dict(fields):
                return Restart(name, bool(fields.get("include-tasks")), bool(fields.get("only-failed")))
            case "logger-cluster", {"level": str(level)}:
                return LoggerLevel(name, level)
            case _, fields:
                self._apply_to_tasks(offset, kind, name, fields)
        return None

    def _apply_to_tasks(self, offset: int, kind: str, name: str, fields: object) -> None:
        match kind, fields:
            case "task", {"properties": dict(properties)}:
                connector, _, task = name.rpartition("-")
                self._uncommitted.setdefault(connector, {})[int(task)] = _texts(properties)
            case "commit", {"tasks": int(count), **more}:
                self._commit(offset, name, count, more.get("revision"))
            case "tasks-fencing", {"task-count": int(count), **more}:
                current = self.task_sets[name].revision if name in self.task_sets else -1
                fencing = self.fencings.get(name, Fencing())
                if more.get("revision", current) == current:
                    self.fencings[name] = Fencing(count, current)
                else:  # a former leader wrote this record for an earlier task set
                    self.fencings[name] = fencing._replace(task_count=max(count, fencing.task_count))
            case "session", _:
                pass  # Java workers use this key to sign their internal requests
            case _:
                raise ValueError("its format is unknown")

    def _commit(self, offset: int, name: str, count: int, made_for: object) -> None:
        """Apply a commit record, which replaces a connector's task set.

        An incomplete or outdated set is discarded, and the leader then writes a new one. A set is incomplete
        if compaction removed part of it, and outdated if the connector changed while the set was being
        written.
        """
        tasks = self._uncommitted.pop(name, {})
        is_current = name in self.connectors and made_for in (None, self.connectors[name].revision)
        if is_current and all(task in tasks for task in range(count)):
            committed = tuple(tasks[task] for task in range(count))
            self.task_sets[name] = TaskSet(committed, self.connectors[name].properties, offset)
        else:
            self.task_sets.pop(name, None)


def connector_entry(name: str, properties: Properties) -> Entry:
    return entry(f"connector-{name}", {"properties": dict(properties)})


def removal_entries(name: str) -> list[Entry]:
    return [entry(f"connector-{name}", None), entry(f"target-state-{name}", None)]


def target_entry(name: str, target: TargetState) -> Entry:
    """Return a target state record. Workers older than Kafka 3.5 only read the first field."""
    older = TargetState.PAUSED if target is TargetState.STOPPED else target
    return entry(f"target-state-{name}", {"state": older, "state.v2": target})


def task_entries(name: str, tasks: Sequence[Properties], revision: int | None = None) -> list[Entry]:
    """Return the records that store a task set. `revision` ties the set to one connector revision."""
    entries = [
        entry(f"task-{name}-{task}", {"properties": dict(properties)})
        for task, properties in enumerate(tasks)
    ]
    return [*entries, entry(f"commit-{name}", {"tasks": len(tasks), "revision": revision})]


def fencing_entry(name: str, tasks: TaskSet) -> Entry:
    """Return the fencing record that allows `tasks` to start.

    The record includes the task set's revision. If the record arrives after a newer task set was committed,
    the revisions won't match, so the newer tasks keep waiting for their own fencing.
    """
    return entry(f"tasks-fencing-{name}", {"task-count": len(tasks.tasks), "revision": tasks.revision})


def request_entry(request: Restart | LoggerLevel) -> Entry:
    if isinstance(request, LoggerLevel):
        return entry(f"logger-cluster-{request.logger}", {"level": request.level})
    fields = {"include-tasks": request.include_tasks, "only-failed": request.only_failed}
    return entry(f"restart-connector-{request.connector}", fields)


def _split_key(key: str) -> tuple[str, str]:
    for kind in ("target-state", "tasks-fencing", "restart-connector", "logger-cluster"):
        if key.startswith(f"{kind}-"):
            return kind, key.removeprefix(f"{kind}-")
    kind, _, name = key.partition("-")
    return kind, name


def _texts(properties: Mapping[str, Any]) -> dict[str, str]:
    """Return the properties without the null values that Java's workers store."""
    return {key: str(value) for key, value in properties.items() if value is not None}
