"""The disk work behind a truncation: preloads the data that it will read, and shortens the files.

Truncating a log takes more than shortening a file. It reads indexes, and may replay batches to rebuild the
producer state. Meanwhile, `sendfile` may still be sending the removed records: the socket borrows their pages
from the page cache instead of copying them.

Invariants:

- Everything that the truncation reads is loaded by a worker first, so a slow disk doesn't block the event
  loop.
- Bytes that were lent to a socket are never truncated in place.

For example, a segment has lent its first 9,000 bytes to sockets, and must shrink to 6,000. We copy the first
6,000 bytes to a new file and rename it over the original, which leaves the borrowed pages intact. If it had
lent only 5,000, we would truncate it in place.

Always truncating in place would be cheaper, but the kernel would write zeros into a response that is still
being sent. A consumer that doesn't verify checksums would accept them as data.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from ottla.host.ports import ColdRead, Disk, File
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.server.core.log.disk_waits import DiskSteps, wait_for
from ottla.server.core.log.partition_directory import PartitionDirectory
from ottla.server.core.log.producer_log import ProducerLog
from ottla.server.core.log.segment import Segment
from ottla.server.core.log.segment_files import DELETED, SNAPSHOT
from ottla.server.core.log.segments import Segments

_COPY_BYTES = 1 << 20


class FileRange(NamedTuple):
    """The bytes of a file from `start` up to `end`."""

    file: File
    start: int
    end: int


def read_by_truncation(
    partition_dir: PartitionDirectory, segments: Segments, producers: ProducerLog, offset: int
) -> Iterator[FileRange]:
    """Yield what a truncation to `offset` reads. Each index is yielded before this function reads it."""
    snapshot = max((taken for taken in producers.snapshots.offsets if taken <= offset), default=0)
    if partition_dir.disk.exists(path := partition_dir.file(snapshot, SNAPSHOT)):
        yield _whole(partition_dir.disk.file(path))
    for segment in segments.between(snapshot, offset + 1):
        yield _whole(segment.index.file)
        yield _whole(segment.time_index.file)
        if segment.transactions.file is not None:
            yield _whole(segment.transactions.file)
        yield FileRange(segment.file, 0, min(HEADER_SIZE, segment.size))
        yield FileRange(segment.file, 0, segment.size)


def _whole(file: File) -> FileRange:
    return FileRange(file, 0, file.size())


def load_ranges(ranges: Callable[[], Iterable[FileRange]]) -> DiskSteps[None]:
    """Load ranges into the page cache. Raises OSError.

    `ranges` is called again after each wait. A range is loaded only once, because it may not fit the cache.
    """
    seen: set[tuple[str, int, int]] = set()
    while True:
        for file, start, end in ranges():
            try:
                if (file.path, start, end) not in seen:
                    file.require_cached(start, end - start)
            except ColdRead as cold:
                seen.add((file.path, start, end))
                yield from wait_for(cold.load)
                break
        else:
            return


def shortening_of(segment: Segment) -> Callable[[Disk], None]:
    """Return the work that shortens the files of a segment after `Segment.truncate_to`.

    `sendfile` lends pages of the cache to a socket, and shortening the file would fill them with zeros. Not
    all consumers verify checksums. So if they were sent removed records, a shorter copy replaces the file.
    """
    log_path, *_, aborted_path = segment.paths
    size = segment.size
    aborted_size = segment.transactions.size
    is_lent = segment.lent_end > size
    segment.lent_end = min(segment.lent_end, size)

    def shorten(disk: Disk) -> None:
        if disk.exists(aborted_path):
            disk.open(aborted_path).truncate(aborted_size)
        if is_lent:
            _replace_by_prefix(disk, log_path, size)
        else:
            disk.open(log_path).truncate(size)

    return shorten


def _replace_by_prefix(disk: Disk, path: str, size: int) -> None:
    original = disk.open(path)
    copy = disk.open(f"{path}.copy{DELETED}")  # after a crash, startup removes a file with this suffix
    for position in range(0, size, _COPY_BYTES):
        copy.write(position, original.read(position, min(_COPY_BYTES, size - position)))
    # Sync before renaming, or a power cut could replace durable records with an incomplete copy.
    copy.sync()
    disk.rename(copy.path, path)
