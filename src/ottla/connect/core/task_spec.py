"""The data that a worker and its tasks exchange."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from ottla.client.core.health import WaitingRecord


class TaskId(NamedTuple):
    """A task of a connector."""

    connector: str
    task: int

    def __str__(self) -> str:
        return f"{self.connector}-{self.task}"


class TaskSpec(NamedTuple):
    """All that a task needs to run. If it changes, the task is restarted."""

    id: TaskId
    count_of_tasks: int
    properties: Mapping[str, str]
    """The settings of the connector and of this task, with config provider variables unresolved."""
    revision: int = 0
    """The offset of the record that has committed these properties."""
    follows_failure: bool = False
    """Whether the task is started because it has failed."""


@dataclass(slots=True)
class TaskProgress:
    """What a task has done since its start. The task updates it, and the worker reads it once a second."""

    is_started: bool = False
    """Whether the connector is open, and the clients are connected."""
    needs_drain: bool = False
    """Whether the task is a source that can't get its records again. See `Source.drain`."""
    has_backlog: bool = False
    """Whether such a source has received records that Kafka has not acknowledged yet."""
    records: int = 0
    """The number of records that Kafka has acknowledged to a source, or that a sink has written."""
    failed_records: int = 0
    """The number of records that were skipped, or became dead letters."""
    duplicates: int = 0
    """The number of duplicates that a source has dropped."""
    lag: int | None = None
    """The number of records that a sink has not processed yet, or None if unknown."""
    last_error: str | None = None
    """The last non-fatal error, without record content."""
    connector_warning: str | None = None
    """The problem that the connector has reported with `warn`."""
    thread_warning: str | None = None
    """The last error that has ended a thread since the connector was opened."""
    has_run_returned: bool = False
    """Whether a source's `run` has returned although the task was not stopping."""
    activity: str | None = None
    """The progress of long work, such as a snapshot."""
    step: str | None = None
    """What the task waits for, such as "the sink's write". None while it only waits for new records."""
    step_since_s: float = 0.0
    """When `step` began, on the clock of the task's event loop. Retries do not reset this time."""
    outage: str | None = None
    """The step that is repeated after an error that suggests an outage, or None."""
    waiting_records: tuple[WaitingRecord, ...] = ()
    """The records of a sink that have waited for `task.stuck.timeout.ms`."""
    waiting_reason: str | None = None
    """The last error of the waiting record that the status names, without record content."""
    certificate_expiries: Mapping[str, float] = field(default_factory=dict)
    """When a listening source's certificate and its issuers expire, in epoch seconds by subject."""
    topics: set[str] = field(default_factory=set)
    """The topics that the task has read or written."""

    @property
    def warning(self) -> str | None:
        """The problems that last until an operator acts, although the task runs."""
        returned = "The source's run has returned." if self.has_run_returned else None
        return " ".join(filter(None, (returned, self.thread_warning, self.connector_warning))) or None

    def set_waiting_records(self, records: tuple[WaitingRecord, ...]) -> None:
        """Keep the times of known records. Otherwise rounding would change the status again and again."""
        known = {(record.partition, record.offset): record.since_ms for record in self.waiting_records}
        self.waiting_records = tuple(
            record._replace(since_ms=known.get((record.partition, record.offset), record.since_ms))
            for record in records
        )
