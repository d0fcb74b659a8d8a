"""Recovers one segment after a crash: keeps its valid batches and removes the rest (`LogSegment.recover`).

After a power cut, any unsynced write may be missing or incomplete. Apache Kafka and Ottla 0.1.0 don't sync
truncations, so their files can also contain intact batches that the log had already removed.

Invariants:

- The result is a prefix of the file. We stop at the first bad batch, even if valid ones follow it.
- Every retained batch is complete and passes its checksum. Offsets increase and stay below the next segment's
  base offset, and leader epochs never decrease.
- The indexes, leader epochs and producer state are rebuilt from the retained batches.
- Running recovery a second time changes nothing.

For example, a follower holds offsets 100 and 101 from epoch 3. It truncates both, and appends a new offset
100 from epoch 4. If only the append reaches the disk, the old 101 can reappear right after the new 100, with
a valid checksum and the expected offset. Only its lower epoch shows that it is stale.

Checksums alone would therefore bring back removed records. Checking only the headers fails too, because a
torn write can leave a plausible header in front of damaged records, which we would then serve.
"""

from collections.abc import Generator

from ottla.host.ports import File
from ottla.protocol.records.batch import (
    BatchHeader,
    batch_size,
    read_any_header,
    read_header,
    validate,
)
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.legacy import MESSAGE_SIZE_MIN
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.leader_epochs import LeaderEpochs
from ottla.server.core.log.loading.batch_run import index_run
from ottla.server.core.log.producers.producer_log import ProducerLog
from ottla.server.core.log.producers.state import PendingProducerUpdates
from ottla.server.core.log.segments.segment import Segment

_BLOCK_BYTES = 1024 * 1024
_STEP_BYTES = 128 * 1024


class SegmentOverflow(Exception):
    """An offset is too large for its segment's indexes, which could happen before Kafka 1.1."""


def recover_segment(
    segment: Segment, producers: ProducerLog, epochs: LeaderEpochs, next_base: int | None = None
) -> Generator[None, None, int]:
    """Rebuild `segment`'s indexes in short steps, and return the number of corrupt trailing bytes.

    Those bytes are truncated when the segment becomes inactive. `producers` must hold the state as of the
    start of the segment, and is advanced to its end. `next_base` is the next segment's base offset. Raises
    SegmentOverflow or OSError.
    """
    segment.clear_indexes()
    reader = _BatchReader(segment.file)
    offset_max = segment.offset_max if next_base is None else min(segment.offset_max, next_base - 1)
    position = 0
    next_offset = segment.base_offset
    epoch = -1

    while found := reader.valid_batch_at(position):
        header, data = found
        if header.base_offset < next_offset or header.last_offset_delta < 0:
            break
        if 0 <= header.leader_epoch < epoch:
            break  # truncated before the crash, but the truncation had not reached the disk
        if header.last_offset > segment.offset_max:
            raise SegmentOverflow(
                f"Detected offset overflow at offset {header.last_offset} in segment {segment.file.path}"
            )
        if header.last_offset > offset_max:
            break  # truncated before the roll, but the truncation had not reached the disk

        # Keep this call after all the checks, so that a rejected batch never reaches the indexes or producer
        # state.
        run = index_run(segment, position, data[:_STEP_BYTES], header, offset_max)
        epoch = header.leader_epoch
        if epoch >= 0:
            epochs.observe(epoch, header.base_offset, run.last_offset)

        if next_offset <= producers.state.unreplicated.high_watermark <= run.last_offset:
            producers.take_copy()  # a killed leader usually has to truncate its last records
        _update_producers(producers, segment, data, run.producer_batches)
        next_offset = producers.end_offset = run.last_offset + 1
        position += run.size
        if position % _STEP_BYTES < run.size:
            yield

    lost = segment.file.size() - position
    assert lost >= 0, "a valid batch is completely in the file"
    segment.size = position
    return lost


def _update_producers(
    producers: ProducerLog, segment: Segment, data: memoryview, positions: list[int]
) -> None:
    staged = PendingProducerUpdates()
    origin = Origin.REPLICATION
    for position in positions:
        header = read_header(data, position)
        producers.state.stage(staged, data, position, header, header.base_offset, origin)
    producers.appended(staged, segment)


class _BatchReader:
    """Reads a file sequentially, in large blocks."""

    def __init__(self, file: File) -> None:
        self._file = file
        self._end = file.size()
        self._block = memoryview(b"")
        self._block_start = 0

    def valid_batch_at(self, position: int) -> tuple[BatchHeader, memoryview] | None:
        """Return a batch's header and a view that starts at the batch, or None if it is invalid."""
        try:
            data = self._read(position, batch_size(self._read(position, MESSAGE_SIZE_MIN)))
            header = read_any_header(data)
            validate(data, 0, header)
        except CorruptBatch:
            return None
        return header, data

    def _read(self, position: int, size: int) -> memoryview:
        """Return at least `size` bytes. Raises CorruptBatch."""
        if position + size > self._end:
            raise CorruptBatch("The file ends before the batch is complete")
        if position + size > self._block_start + len(self._block):
            self._block = memoryview(self._file.read(position, max(size, _BLOCK_BYTES)))
            self._block_start = position
        return self._block[position - self._block_start :]
