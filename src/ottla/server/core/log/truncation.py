"""The work behind a truncation: rebuilds the producer state at the new log end, and shortens the files.

Truncating a log takes more than shortening a file. The producer state can't be undone, so it is replayed
from an earlier offset, which can mean millions of batches. Meanwhile, `sendfile` may still be sending the
removed records: the socket borrows their pages from the page cache instead of copying them.

Invariants:

- The replay runs in steps, into a separate state. The log doesn't change until the last step, which swaps
  that state in and removes the records. A truncation can therefore be abandoned at any time.
- The replay starts again if segments were replaced or deleted, because the replay could otherwise see the
  start of a transaction but miss its marker.
- Everything that the truncation reads is loaded by a worker first, so a slow disk doesn't block the event
  loop.
- The shortened log file is synced before the next append, even if appends are never synced. Otherwise a power
  cut could leave removed batches in front of the new leader's, where comparing epochs can't find them. The
  indexes need no sync, because recovery rebuilds those of the active segment.
- Bytes that were lent to a socket are never truncated in place.

For example, a segment has lent its first 9,000 bytes to sockets, and must shrink to 6,000. We copy the first
6,000 bytes to a new file and rename it over the original, which leaves the borrowed pages intact. If the
segment had lent only 5,000 bytes, we would truncate it in place.

Always truncating in place would be cheaper, but the kernel would write zeros into a response that is still
being sent. A consumer that doesn't verify checksums would accept the zeros as data.
"""

from collections.abc import Callable

from ottla.host.ports import Disk, File
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.server.core.log.files.read_ahead import FileRange, ReadSteps
from ottla.server.core.log.files.segment_files import DELETED
from ottla.server.core.log.producers.entry import NO_OFFSET, ProducerEntry
from ottla.server.core.log.producers.producer_log import ProducerLog
from ottla.server.core.log.producers.replay import position_after, range_near
from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.log.segments.segments import Segments
from ottla.server.core.log.step_sizes import DEFAULT_STEP_SIZES, StepSizes

_COPY_BYTES = 1 << 20


class Truncation:
    """Prepares to remove all records at or above `offset`.

    Pass `has_producers=False` to skip the replay for a log that never contains producer ids.
    """

    def __init__(
        self,
        segments: Segments,
        producers: ProducerLog,
        offset: int,
        *,
        has_producers: bool,
        step_sizes: StepSizes = DEFAULT_STEP_SIZES,
    ) -> None:
        self._segments = segments
        self._version = segments.version
        self._current = producers
        self._has_producers = has_producers
        self.offset = offset
        self.producers = producers.scratch(step_sizes)
        """The state at `offset`, once `steps` has finished."""

    @property
    def is_stale(self) -> bool:
        """Whether the segments have changed, in which case neither `steps` nor its result may be used."""
        return self._segments.version != self._version

    def steps(self) -> ReadSteps:
        """Replay the producers, and find the new end of the file.

        Raises OSError, or CorruptBatch if the offset's position can't be found because the data just before
        it is corrupt.
        """
        offset = self.offset
        segment = self._segments.floor(offset)
        if segment is None or offset >= self._current.end_offset:
            return  # the truncation removes everything or nothing

        position = yield from position_after(segment, offset)

        # A copy from an earlier segment would be older than the snapshot at the start of this segment.
        copy = self._current.copies.latest_between(segment.base_offset, offset)
        if not self._has_producers:
            self.producers.end_offset = offset
        elif copy is not None:
            yield from self.producers.replay_from_copy(copy, segment, offset)
        else:
            yield from self.producers.replay(self._segments, log_start=offset, end=offset)

        if self.producers.damage is not None:
            yield from self._repair_producers()

        yield None  # even the shortest truncation writes files, and an election can cause thousands of them
        yield from _read_by_truncation(segment, offset)
        segment.cache_position(offset, position)

    def _repair_producers(self) -> ReadSteps:
        """Use the current state to restore producers that the replay dropped at a corrupt batch."""
        offset = self.offset
        current = self._current.state
        entries = dict(self.producers.state.producers)
        for entry in current.producers.values():
            if batches := entry.batches_before(offset):
                replayed = entries.get(entry.producer_id)
                start = NO_OFFSET if replayed is None else replayed.transaction_start
                entries[entry.producer_id] = entry._replace(batches=batches, transaction_start=start)

        # Reopen the transactions that are still open, or whose abort marker is being truncated. If we miss a
        # transaction that later commits, the only effect is that consumers can read it early.
        later = self._segments.between(offset, self._current.end_offset)
        yield [FileRange.whole(file) for segment in later if (file := segment.transactions.file) is not None]
        starts = {producer_id: start for start, producer_id in current.ongoing.items() if start < offset}
        for aborted in self._segments.aborted_transactions(offset, offset):
            starts[aborted.producer_id] = aborted.first_offset
        for producer_id, start in starts.items():
            entry = entries.get(producer_id) or ProducerEntry(producer_id)
            entries[producer_id] = entry._replace(transaction_start=start)

        self.producers.state.clear()
        self.producers.state.load(entries.values())


def _read_by_truncation(segment: Segment, offset: int) -> ReadSteps:
    """Yield what `Segment.truncate_to` reads: the indexes, the first header and the batches near `offset`."""
    yield [FileRange.whole(segment.index.file)]

    log_file, *indexes = segment.files
    yield [
        *map(FileRange.whole, indexes),
        FileRange(log_file, 0, min(HEADER_SIZE, segment.size)),
        range_near(segment, offset),
    ]


def file_truncator(segment: Segment) -> Callable[[Disk], None]:
    """Return a function that shortens a segment's files after `Segment.truncate_to`.

    `sendfile` lends pages from the page cache to a socket, and shortening the file would fill those pages
    with zeros. Because not all consumers verify checksums, we replace the file with a shorter copy if any of
    the removed records were sent that way.
    """
    log_path, *_, aborted_path, _ = segment.paths
    size = segment.size
    aborted_size = segment.transactions.size
    is_lent = segment.lent_end > size
    segment.lent_end = min(segment.lent_end, size)

    def shorten(disk: Disk) -> None:
        if disk.exists(aborted_path):
            disk.open(aborted_path).truncate(aborted_size)
        if is_lent:
            _replace_by_prefix(disk, log_path, size + 1)  # with the stray byte, until the rename is synced
        truncate_durably(disk.open(log_path), size)

    return shorten


def truncate_durably(file: File, size: int) -> None:
    """Shorten a log file, so that no power cut can bring its tail back.

    One stray byte stays until the rest is gone for good. If the process is killed before that, recovery finds
    the byte and repeats the truncation. Otherwise, it would have to sync every log in case one was truncated.
    """
    for length in (size + 1, size):
        file.truncate(length)
        file.sync()


def _replace_by_prefix(disk: Disk, path: str, size: int) -> None:
    original = disk.open(path)
    copy = disk.open(f"{path}.copy{DELETED}")  # after a crash, startup removes a file with this suffix
    for position in range(0, size, _COPY_BYTES):
        copy.write(position, original.read(position, min(_COPY_BYTES, size - position)))

    # Sync before renaming, or a power cut could replace durable records with an incomplete copy.
    copy.sync()
    disk.rename(copy.path, path)
