"""Replays a partition of an internal topic in small steps."""

from collections.abc import Iterator
from typing import Any, Generic, TypeVar

from ottla.protocol.ids import Offset
from ottla.protocol.records.batch import BatchHeader, batches
from ottla.protocol.records.control import ControlType, control_type
from ottla.protocol.records.invalid_record import (
    CorruptBatch,
    InvalidRecord,
    UnsupportedCompression,
)
from ottla.protocol.records.records import Record, iter_span_chunks, record_bytes
from ottla.protocol.wire.coordinator_records import UnknownRecordType
from ottla.protocol.wire.primitives import ProtocolError, UnsupportedVersion
from ottla.server.core.log.files.disk_waits import DiskSteps, DiskWait, read_when_cached
from ottla.server.core.state_machine.decision import IllegalReplay
from ottla.server.core.state_machine.replay_queue import LogReplayQueue, Queued
from ottla.server.runtime.coordinators.coordinator_type import CoordinatorMachine
from ottla.server.runtime.partitions.partition import Partition

State = TypeVar("State")
BAD_LOG = (
    IllegalReplay,
    UnsupportedVersion,
    ProtocolError,
    InvalidRecord,
    CorruptBatch,
    UnsupportedCompression,
)
"""Errors that mean the log can't be replayed, so there is no point in retrying."""
RECORDS_PER_STEP = 250
"""How many records to replay per step, which takes about five milliseconds."""
_READ_BYTES_MAX = 24 * 1024
"""How many bytes to read per step. That is at most 400 batches, which take a few milliseconds."""


class CoordinatorLoader(Generic[State]):
    """Rebuilds a coordinator's state from its whole log.

    Uncommitted records are replayed too, because a leader never truncates its log and will eventually commit
    them.
    """

    def __init__(
        self, machine: CoordinatorMachine[State, Any, Any], partition: Partition, buffer_bytes: int
    ) -> None:
        self._machine = machine
        self._partition = partition
        self._read_bytes = min(buffer_bytes, _READ_BYTES_MAX)
        self.end_offset = partition.log.log_start_offset
        """Everything before this offset has been read."""
        self.state = machine.initial_state(self.end_offset)
        self.committed_state = self.state
        """The state as of the partition's high watermark when loading started."""
        self.last_write_epoch = 0
        """The leader epoch of the last record.

        Transaction markers are ignored, because a restore also writes markers.
        """
        self.record_count = 0
        self.unknown_count = 0
        """The number of records that were skipped because this version doesn't recognize their type."""
        self._open_producers: set[int] = set()
        """The producers whose records have been read since their previous marker."""

    def steps(self) -> Iterator[DiskWait | None]:
        """Replay the log, yielding after each step. `state` is complete once the iterator finishes.

        Raises OSError, any error in `BAD_LOG`, or OffsetOutOfRange if records are deleted before they are
        read.
        """
        committed_end = self._partition.high_watermark
        queue = LogReplayQueue(self._machine.overwriting_types, committed_end)

        while self.end_offset < self._partition.log.log_end_offset:
            yield from self._read(queue)
            yield None
            if queue.is_full or self.end_offset >= self._partition.log.log_end_offset:
                yield from self._replay_all(queue.pop_all(), committed_end)
                yield None

    def _next_batches(self) -> tuple[bytes, Offset]:
        """Return the next batches, and the offset after them."""
        log = self._partition.log  # a move to another directory replaces the log
        end = log.log_end_offset
        result = log.read(self.end_offset, self._read_bytes, end_offset=end, min_one_message=True)
        # Compaction may have removed everything up to the end.
        return result.read(), result.next_offset if result.length else end

    def _read(self, queue: LogReplayQueue) -> DiskSteps[None]:
        start = self.end_offset
        data, end = yield from read_when_cached(self._partition.log.cache_only, self._next_batches)

        for position, header in batches(data):
            self.record_count += header.record_count
            if not header.is_control:
                self.last_write_epoch = header.leader_epoch
                self._open_producers.add(header.producer_id)
            elif header.producer_id in self._open_producers:
                self._open_producers.remove(header.producer_id)
            else:
                # This marker has nothing to end. Compaction keeps markers for a day longer than their
                # records, so such markers can make up most of the log.
                continue

            if header.record_count:
                content = record_bytes(data, position, header)
                for spans in iter_span_chunks(content, header.record_count):
                    queue.add(header, content, spans, start)

        self.end_offset = end

    def _replay_all(self, records: list[Queued], committed_end: int) -> Iterator[None]:
        for count, (header, offset, key, value) in enumerate(records, 1):
            try:
                self.state = self._replay(header, Record(offset, header.max_timestamp, key, value))
            except UnknownRecordType:
                self.unknown_count += 1
            if offset < committed_end:
                self.committed_state = self.state
            if count % RECORDS_PER_STEP == 0:
                yield

        self.state = self._machine.skip_to(self.state, self.end_offset)

    def _replay(self, header: BatchHeader, record: Record) -> State:
        if not header.is_control:
            return self._machine.replay(
                self.state,
                record.key or b"",
                record.value,
                record.offset,
                header.producer_id,
                record.timestamp,
            )

        kind = control_type(record)
        if kind not in (ControlType.COMMIT, ControlType.ABORT):
            return self.state
        is_committed = kind is ControlType.COMMIT
        return self._machine.replay_marker(
            self.state, header.producer_id, record.offset, is_committed=is_committed
        )
