"""Finds the partitions in which a reader makes no progress. Consumers, Streams and sinks share this rule.

The rule needs no cause: a record that was begun and is not finished waits, whatever its errors have said.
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
    """When the last record was finished, or the first was begun."""
    unfinished: dict[int, _Unfinished] = field(default_factory=dict)
    """By offset."""


class ProgressWatch:
    """The records that a reader has begun and not finished. All `now_ms` are monotonic times.

    A reader that works in batches needs to report only one record of each batch and partition.
    Any thread may call `waiting_records`.
    """

    def __init__(self, stall_timeout_ms: int = STALL_TIMEOUT_MS) -> None:
        self._stall_timeout_ms = stall_timeout_ms
        self._partitions: dict[TopicPartition, _Partition] = {}
        """Only the partitions that have unfinished records."""

    def begin(self, partition: TopicPartition, offset: int, now_ms: int) -> None:
        """Called before each attempt. The time of the first attempt counts."""
        if partition not in self._partitions:
            self._partitions[partition] = _Partition(now_ms)
        self._partitions[partition].unfinished.setdefault(offset, _Unfinished(now_ms))

    def fail(self, partition: TopicPartition, offset: int, error: BaseException) -> None:
        """Called when an attempt has failed. Only the class of the error is kept."""
        if self.is_unfinished(partition, offset):
            self._partitions[partition].unfinished[offset].error_class = type(error).__name__

    def finish(self, partition: TopicPartition, offset: int, now_ms: int) -> None:
        """Called when a record is handled, or is a dead letter."""
        if self.is_unfinished(partition, offset):
            watched = self._partitions[partition]
            watched.progress_ms = now_ms
            del watched.unfinished[offset]
            if not watched.unfinished:
                del self._partitions[partition]

    def is_unfinished(self, partition: TopicPartition, offset: int) -> bool:
        return partition in self._partitions and offset in self._partitions[partition].unfinished

    def keep_only(self, is_wanted: Callable[[TopicPartition, int], bool]) -> None:
        """Forget the other records, for example after a revocation or a seek. This is no progress."""
        for partition, watched in list(self._partitions.items()):
            watched.unfinished = {
                offset: record
                for offset, record in watched.unfinished.items()
                if is_wanted(partition, offset)
            }
            if not watched.unfinished:
                del self._partitions[partition]

    def waiting_records(self, now_ms: int, wall_ms: int) -> tuple[WaitingRecord, ...]:
        """Return the first record of each partition that has waited for the stall timeout."""
        limit_ms = now_ms - self._stall_timeout_ms
        found = []
        for partition, watched in sorted(self._partitions.copy().items()):
            unfinished = watched.unfinished.copy()  # a copy is atomic
            if overdue := [offset for offset, record in unfinished.items() if record.began_ms <= limit_ms]:
                offset = min(overdue)
                record = unfinished[offset]
                found.append(
                    WaitingRecord(
                        partition=partition,
                        offset=offset,
                        since_ms=wall_ms - (now_ms - record.began_ms),
                        error_class=record.error_class,
                        stalls_partition=watched.progress_ms <= limit_ms,
                    )
                )
        return tuple(found)
