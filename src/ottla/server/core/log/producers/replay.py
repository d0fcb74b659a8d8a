"""Replays one segment's batches into a producer state, in short steps."""

from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager

from ottla.protocol.records.batch import NO_PRODUCER_ID, BatchHeader, validate
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord, UnsupportedCompression
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.files.read_ahead import FileRange, ReadSteps
from ottla.server.core.log.producers.state import PendingProducerUpdates, ProducerState
from ottla.server.core.log.segments.segment import SCAN_BYTES, Segment

_READ_AHEAD_BYTES = 1 << 20
_DAMAGE = (AppendRefused, CorruptBatch, InvalidRecord, UnsupportedCompression)


def range_near(segment: Segment, offset: int) -> FileRange:
    """Use the offset index to find the byte range that a search for `offset` will read."""
    start = segment.index.lookup(offset - 1)
    end = segment.index.position_above(start) or segment.size
    return FileRange(segment.file, start, min(end + SCAN_BYTES, segment.size))


def position_after(segment: Segment, end: int) -> Generator[list[FileRange], None, int]:
    """Return the file position at which the batches below offset `end` stop. Raises CorruptBatch.

    Unlike `Segment.position_of`, this doesn't need the batch at `end` to be intact.
    """
    if end <= segment.base_offset:
        return 0

    yield [FileRange.whole(segment.index.file)]
    nearby = range_near(segment, end)
    yield [nearby]

    for position, header in segment.batches_from(nearby.start):
        if header.last_offset >= end:
            return position
        if header.last_offset == end - 1:
            return position + header.size
    return segment.size


class SegmentReplay:
    """A single replay pass over a segment, which leaves the segment's indexes unchanged.

    A corrupt batch is reported to `on_damage`, which must clear the state, and the replay continues at the
    next index entry. Without that callback, the error is raised instead, and the replay leaves checksum
    verification to recovery.
    """

    def __init__(
        self,
        state: ProducerState,
        segment: Segment,
        on_damage: Callable[[Exception], None] | None,
        batches_per_step: int,
    ) -> None:
        self._state = state
        self._segment = segment
        self._on_damage = on_damage
        self._batches_per_step = batches_per_step
        self._position = 0
        self._expected_offsets = range(0)

    def steps(self, start: int, end: int) -> ReadSteps:
        """Apply the batches between two offsets."""
        segment = self._segment

        # Bound the replay by file position. Batch offsets aren't checksummed, so a flipped bit in an offset
        # could end the replay early.
        limit = 0
        with self._reporting_damage():
            limit = yield from position_after(segment, end)
            self._position = yield from position_after(segment, start)

        while self._position < limit:
            self._expected_offsets = range(segment.base_offset, end)
            with self._reporting_damage():
                yield from self._apply_up_to(limit)
                return

            yield None
            yield [FileRange.whole(segment.index.file)]
            self._position = segment.index.position_above(self._position) or limit

    @contextmanager
    def _reporting_damage(self) -> Iterator[None]:
        try:
            yield
        except _DAMAGE as damage:
            if self._on_damage is None:
                raise
            self._on_damage(damage)

    def _apply_up_to(self, limit: int) -> ReadSteps:
        segment = self._segment
        loaded = self._next_range(limit)
        yield [loaded]

        staged = PendingProducerUpdates()
        for count, (position, header) in enumerate(segment.batches_from(self._position, limit), 1):
            if header.producer_id != NO_PRODUCER_ID and self._on_damage is not None:
                if loaded.end < position + header.size:
                    loaded = FileRange(segment.file, position, position + header.size)
                    yield [loaded]
                self._verify(position, header)

            if header.producer_id >= 0:
                data = segment.file.read(position, header.size) if header.is_control else b""
                self._state.stage(staged, data, 0, header, header.base_offset, Origin.REPLICATION)
            self._position = position + header.size

            if count % self._batches_per_step == 0 or loaded.end < min(self._position + SCAN_BYTES, limit):
                self._commit(staged)
                staged = PendingProducerUpdates()
                yield None

                loaded = self._next_range(limit)
                yield [loaded]

        self._commit(staged)
        yield None

    def _verify(self, position: int, header: BatchHeader) -> None:
        """Raise CorruptBatch for a corrupt header, which could start a transaction that never ends."""
        validate(self._segment.file.read(position, header.size), 0, header)

        expected = self._expected_offsets
        if header.base_offset not in expected or header.last_offset not in expected:
            raise CorruptBatch(
                f"The batch at position {position} has an unexpected offset, {header.base_offset}"
            )
        self._expected_offsets = range(header.last_offset + 1, expected.stop)

    def _next_range(self, limit: int) -> FileRange:
        return FileRange(self._segment.file, self._position, min(self._position + _READ_AHEAD_BYTES, limit))

    def _commit(self, staged: PendingProducerUpdates) -> None:
        self._state.commit(staged)
        for completed in staged.completed:
            self._state.complete(completed)
