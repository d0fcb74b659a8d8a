"""The health signal of clients and applications."""

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final, Literal, NamedTuple

from ottla.protocol.ids import TopicPartition

NO_OFFSET: Final = -1
"""The offset of the timers and held-back results of a Streams step. The step's name is their topic."""


def position_text(partition: TopicPartition, offset: int) -> str:
    """Return the argument of `ottla groups skip --at`: `orders-0@17`, or `sums-0` for a Streams step."""
    return str(partition) if offset == NO_OFFSET else f"{partition}@{offset}"


class WaitingRecord(NamedTuple):
    """The first record in a partition that was not finished within `stall_timeout_ms`.

    Example:
        ```python
        for waiting in consumer.health.waiting_records:
            print(waiting.partition, waiting.offset, waiting.error_class)
        ```
    """

    partition: TopicPartition
    offset: int
    since_ms: int
    """Time of the first attempt to process the record, in milliseconds since 1970."""
    error_class: str
    """The class of the last error. Empty if no call has finished yet."""
    stalls_partition: bool
    """True if no record in the partition finished within `stall_timeout_ms`; False if just one key waits."""

    def __str__(self) -> str:
        since = datetime.fromtimestamp(self.since_ms // 1000, UTC)
        cause = f"after {self.error_class}" if self.error_class else "in a call that has not returned"
        place = "a timer or a held-back result" if self.offset == NO_OFFSET else f"offset {self.offset}"
        return f"{self.partition} has been blocked at {place} since {since:%Y-%m-%d %H:%M:%S} UTC, {cause}."


@dataclass(frozen=True, slots=True)
class Health:
    """The health status of a client or an application, which is truthy only while "running".

    Reading `health` never waits for a broker, so a health check can run often.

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
    """The cause of the status. It never contains record content."""
    waiting_records: tuple[WaitingRecord, ...] = ()
    """Records that block their partition or key. The status can be `running` while other keys progress."""

    @classmethod
    def of_reader(cls, waiting_records: tuple[WaitingRecord, ...]) -> "Health":
        """Return the health of a started reader that has its connections: "running" or "stalled"."""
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
