"""Detects partitions in which a reader has stalled. Consumers, Streams and sinks share this logic.

The cause is irrelevant: any record that was started but hasn't finished counts as waiting, whatever errors it
has raised.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from ottla.client.core.health import WaitingRecord
from ottla.protocol.ids import TopicPartition

STALL_TIMEOUT_MS: Final = 60_000


@dataclass(slots=True)
class _Unfinished:
    began_ms: int
    error_class: str = ""


@dataclass(slots=True)
class _Partition:
    progress_ms: int
    """When a record last finished or, if none has, when the first one was started."""
    unfinished: dict[int, _Unfinished] = field(default_factory=dict)
    """The unfinished records, by offset."""


class ProgressWatch:
    """Tracks the records that a reader has started but not finished. `now_ms` is a monotonic time.

    A reader that works in batches only needs to report one record per partition in each batch. It is safe to
    call `waiting_records` from any thread.
    """

    def __init__(self, stall_timeout_ms: int = STALL_TIMEOUT_MS) -> None:
        self._stall_timeout_ms = stall_timeout_ms
        self._partitions: dict[TopicPartition, _Partition] = {}
        """The state of each partition that has unfinished records."""

    def begin(self, partition: TopicPartition, offset: int, now_ms: int) -> None:
        """Called before each attempt. Only the time of the first attempt is recorded."""
        if partition not in self._partitions:
            self._partitions[partition] = _Partition(now_ms)
        self._partitions[partition].unfinished.setdefault(offset, _Unfinished(now_ms))

    def fail(self, partition: TopicPartition, offset: int, error: BaseException) -> None:
        """Called when an attempt fails. Only the error's class name is kept."""
        if self.is_unfinished(partition, offset):
            self._partitions[partition].unfinished[offset].error_class = type(error).__name__

    def finish(self, partition: TopicPartition, offset: int, now_ms: int) -> None:
        """Called once a record has been handled or dead-lettered."""
        if self.is_unfinished(partition, offset):
            watched = self._partitions[partition]
            watched.progress_ms = now_ms
            del watched.unfinished[offset]
            if not watched.unfinished:
                del self._partitions[partition]

    def is_unfinished(self, partition: TopicPartition, offset: int) -> bool:
        return partition in self._partitions and offset in self._partitions[partition].unfinished

    def keep_only(self, is_wanted: Callable[[TopicPartition, int], bool]) -> None:
        """Forget the records that `is_wanted` rejects, for example after a revocation or a seek.

        This doesn't count as progress.
        """
        for partition, watched in list(self._partitions.items()):
            watched.unfinished = {
                offset: record
                for offset, record in watched.unfinished.items()
                if is_wanted(partition, offset)
            }
            if not watched.unfinished:
                del self._partitions[partition]

    def waiting_records(self, now_ms: int, wall_ms: int) -> tuple[WaitingRecord, ...]:
        """Return the first record in each partition that has been waiting for at least the stall timeout."""
        limit_ms = now_ms - self._stall_timeout_ms
        waiting = []
        for partition, watched in sorted(self._partitions.copy().items()):
            unfinished = watched.unfinished.copy()  # copying is atomic, so another thread can't interfere
            if overdue := [offset for offset, record in unfinished.items() if record.began_ms <= limit_ms]:
                offset = min(overdue)
                record = unfinished[offset]
                waiting.append(
                    WaitingRecord(
                        partition=partition,
                        offset=offset,
                        since_ms=wall_ms - (now_ms - record.began_ms),
                        error_class=record.error_class,
                        stalls_partition=watched.progress_ms <= limit_ms,
                    )
                )
        return tuple(waiting)
