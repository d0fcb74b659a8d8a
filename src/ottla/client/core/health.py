"""The health status that clients and applications report."""

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final, Literal, NamedTuple

from ottla.protocol.ids import TopicPartition

NO_OFFSET: Final = -1
"""The placeholder offset for a Streams step's timers and held-back results. The step's name serves as the
topic."""


def format_position(partition: TopicPartition, offset: int) -> str:
    """Format a position for `ottla groups skip --at`: `orders-0@17`, or `sums-0` for a Streams step."""
    return str(partition) if offset == NO_OFFSET else f"{partition}@{offset}"


class WaitingRecord(NamedTuple):
    """The first record in a partition that hasn't finished within `stall_timeout_ms`.

    Example:
        ```python
        for waiting in consumer.health.waiting_records:
            print(waiting.partition, waiting.offset, waiting.error_class)
        ```
    """

    partition: TopicPartition
    offset: int
    since_ms: int
    """When the record was first attempted, in milliseconds since the Unix epoch."""
    error_class: str
    """The class name of the most recent error, or an empty string if no call has returned yet."""
    stalls_partition: bool
    """True if the whole partition made no progress within `stall_timeout_ms`, and False if only one key is
    blocked."""

    def __str__(self) -> str:
        since = datetime.fromtimestamp(self.since_ms // 1000, UTC)
        cause = f"after {self.error_class}" if self.error_class else "in a call that has not returned"
        place = "a timer or a held-back result" if self.offset == NO_OFFSET else f"offset {self.offset}"
        return f"{self.partition} has been blocked at {place} since {since:%Y-%m-%d %H:%M:%S} UTC, {cause}."


@dataclass(frozen=True, slots=True)
class Health:
    """The health status of a client or an application, which is truthy only while "running".

    Reading `health` never waits for a broker, so it is cheap enough for frequent health checks.

    Example:
        ```python
        @app.get("/ready")
        def ready():
            health = consumer.health
            return PlainTextResponse(str(health), status_code=200 if health.is_ready else 503)
        ```
    """

    status: Literal["starting", "running", "waiting", "stalled", "hung", "stopped", "failed"]
    """"waiting" means that a dependency is missing, such as a broker, a topic or a stable group. "stalled"
    means that a partition has pending records, but none finished within `stall_timeout_ms`. "hung" means that
    a call has timed out and can't be cancelled.
    """
    reason: str = ""
    """An explanation of the status. It never includes record content."""
    waiting_records: tuple[WaitingRecord, ...] = ()
    """Records that are blocking their partition or key. The status can still be `running` if other keys are
    progressing."""

    @classmethod
    def of_reader(cls, waiting_records: tuple[WaitingRecord, ...]) -> "Health":
        """Return the health of a reader that is started and connected: "running" or "stalled"."""
        stall = next((record for record in waiting_records if record.stalls_partition), None)
        if stall is None:
            return cls("running", waiting_records=waiting_records)
        return cls("stalled", str(stall), waiting_records)

    @property
    def is_ready(self) -> bool:
        """Whether the status is "running". Use this for alerts or a worker's readiness probe."""
        return self.status == "running"

    @property
    def is_alive(self) -> bool:
        """Whether the client is running or can recover without a restart. Use this for liveness probes."""
        return self.status not in ("hung", "stopped", "failed")

    def __bool__(self) -> bool:
        return self.is_ready

    def __str__(self) -> str:
        return f"{self.status}: {self.reason}" if self.reason else self.status
