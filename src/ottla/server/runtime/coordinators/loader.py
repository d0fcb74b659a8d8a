"""Replays a partition of an internal topic in small steps."""

from collections.abc import Iterator
from typing import Any, Generic, TypeVar

from ottla.protocol.records.batch import BatchHeader, batches
from ottla.protocol.records.control import ControlType, control_type
from ottla.protocol.records.invalid_record import (
    CorruptBatch,
    InvalidRecord,
    UnsupportedCompression,
)
from ottla.protocol.records.records import Record, records
from ottla.protocol.wire.coordinator_records import UnknownRecordType
from ottla.protocol.wire.primitives import ProtocolError, UnsupportedVersion
from ottla.server.core.state_machine.decision import IllegalReplay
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
    OSError,
)
"""Errors of a log that can't be replayed. Loading it again would fail, too."""
RECORDS_PER_STEP = 500
"""About ten milliseconds."""
_READ_BYTES_MAX = 1 << 20


class CoordinatorLoader(Generic[State]):
    """Reads the whole log, including uncommitted records: a leader keeps them, so they will be committed."""

    def __init__(
        self, machine: CoordinatorMachine[State, Any, Any], partition: Partition, buffer_bytes: int
    ) -> None:
        self._machine, self._partition = machine, partition
        self._read_bytes = min(buffer_bytes, _READ_BYTES_MAX)
        self.end_offset = partition.log.log_start_offset
        """Everything before this offset is in `state`."""
        self.state = machine.initial_state(self.end_offset)
        self.committed_state = self.state
        """The state at the high watermark that the partition had when loading began."""
        self.record_count = 0
        self.unknown_count = 0
        """Number of records that were skipped, because this version does not know their type."""

    def steps(self) -> Iterator[None]:
        """Yield after each step. `state` is complete at the end.

        Raises one of `BAD_LOG`.
        """
        committed_end = self._partition.high_watermark
        for header, record in self._records():
            try:
                self.state = self._replay(header, record)
            except UnknownRecordType:
                self.unknown_count += 1
            if record.offset < committed_end:
                self.committed_state = self.state
            self.record_count += 1
            if self.record_count % RECORDS_PER_STEP == 0:
                yield

    def _records(self) -> Iterator[tuple[BatchHeader, Record]]:
        while self.end_offset < self._partition.log.log_end_offset:
            log = self._partition.log  # another one after a move to another directory
            start, end = self.end_offset, log.log_end_offset
            found = log.read(start, self._read_bytes, end_offset=end, min_one_message=True)
            data = found.file.read(found.position, found.length)
            for position, header in batches(data):
                for record in records(data, position, header):
                    if record.offset >= start:
                        yield header, record
            # Compaction may have removed everything up to the end.
            self.end_offset = found.next_offset if found.length else end
            self.state = self._machine.skip_to(self.state, self.end_offset)

    def _replay(self, header: BatchHeader, record: Record) -> State:
        if not header.is_control:
            return self._machine.replay(
                self.state, record.key or b"", record.value, record.offset, header.producer_id
            )
        kind = control_type(record)
        if kind not in (ControlType.COMMIT, ControlType.ABORT):
            return self.state
        is_committed = kind is ControlType.COMMIT
        return self._machine.replay_marker(
            self.state, header.producer_id, record.offset, is_committed=is_committed
        )
