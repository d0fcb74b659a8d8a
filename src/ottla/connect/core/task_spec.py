"""The data that a worker and its tasks exchange."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from ottla.client.core.health import WaitingRecord


class TaskId(NamedTuple):
    """Identifies a task by its connector's name and its index."""

    connector: str
    task: int

    def __str__(self) -> str:
        return f"{self.connector}-{self.task}"


class TaskSpec(NamedTuple):
    """Everything that a task needs in order to run. Any change restarts the task."""

    id: TaskId
    count_of_tasks: int
    properties: Mapping[str, str]
    """The connector's settings merged with this task's, with config provider variables still unresolved."""
    revision: int = 0
    """The offset of the record that committed these properties."""
    follows_failure: bool = False
    """Whether the task is being restarted after a failure."""


@dataclass(slots=True)
class TaskProgress:
    """A task's progress since startup. The task updates it, and the worker reads it once a second."""

    is_started: bool = False
    """Whether the connector has been opened and the clients have connected."""
    needs_drain: bool = False
    """Whether the task is a source that can't re-read its records. See `Source.drain`."""
    has_backlog: bool = False
    """Whether a source with `needs_drain` holds records that Kafka has not acknowledged yet."""
    records: int = 0
    """The number of records acknowledged by Kafka (for a source) or written (for a sink)."""
    failed_records: int = 0
    """The number of records that were skipped or became dead letters."""
    duplicates: int = 0
    """The number of duplicates that a source has dropped."""
    lag: int | None = None
    """The number of records that a sink has not processed yet, or None if unknown."""
    last_error: str | None = None
    """The last non-fatal error, without record content."""
    connector_warning: str | None = None
    """The problem that the connector has reported with `warn`."""
    thread_warning: str | None = None
    """The last error that killed a thread since the connector was opened."""
    has_run_returned: bool = False
    """Whether a source's `run` returned even though the task was not stopping."""
    activity: str | None = None
    """The progress of a long-running operation, such as a snapshot."""
    step: str | None = None
    """What the task is waiting for, such as "the sink's write", or None if it is just waiting for new
    records."""
    step_since_s: float = 0.0
    """When `step` began, by the task's event loop clock. Retries do not reset this time."""
    outage: str | None = None
    """The step that is being retried after an apparent outage, or None."""
    outage_cause: str | None = None
    """The last error of the step in `outage`, without record content."""
    waiting_records: tuple[WaitingRecord, ...] = ()
    """A sink's records that have been waiting for at least `task.stuck.timeout.ms`."""
    waiting_reason: str | None = None
    """The last error for the waiting record that is shown in the status, without record content."""
    certificate_expiries: Mapping[str, float] = field(default_factory=dict)
    """When a listening source's certificate and its issuers expire, in epoch seconds by subject."""
    topics: set[str] = field(default_factory=set)
    """The topics that the task has read from or written to."""

    @property
    def warning(self) -> str | None:
        """Any problems that need an operator's attention even though the task is still running."""
        returned = "The source's run has returned." if self.has_run_returned else None
        return " ".join(filter(None, (returned, self.thread_warning, self.connector_warning))) or None

    def describe_wait(self, sentence: str) -> str:
        """Return a sentence about what the task is waiting for, followed by the cause of any outage."""
        return f"{sentence} {self.outage_cause}" if self.outage and self.outage_cause else sentence

    def set_waiting_records(self, records: tuple[WaitingRecord, ...]) -> None:
        """Update the waiting records.

        Known start times are kept, so that rounding doesn't keep changing the status.
        """
        start_times = {(record.partition, record.offset): record.since_ms for record in self.waiting_records}
        self.waiting_records = tuple(
            record._replace(since_ms=start_times.get((record.partition, record.offset), record.since_ms))
            for record in records
        )
