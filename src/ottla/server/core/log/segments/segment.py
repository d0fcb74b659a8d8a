"""A log segment: a file of record batches, and its indexes (`LogSegment`)."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from ottla.host.ports import Disk, File
from ottla.protocol.records.batch import (
    HEADER_SIZE,
    MAGIC,
    MAGIC_AT,
    NO_TIMESTAMP,
    BatchHeader,
    batch_size,
    check_magic,
    read_any_header,
    read_header,
    validate,
)
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.legacy import LEGACY_MAGICS, MESSAGE_SIZE_MIN
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.files.segment_files import (
    LOG,
    OFFSET_INDEX,
    SEGMENT_SUFFIXES,
    TIME_INDEX,
    TRANSACTION_INDEX,
    file_name,
)
from ottla.server.core.log.segments.offset_index import OffsetIndex
from ottla.server.core.log.segments.time_index import TimeIndex, TimestampOffset
from ottla.server.core.log.segments.transaction_index import AbortedTransaction, TransactionIndex

RELATIVE_OFFSET_MAX = 0x7FFFFFFF
_POSITIONS_KEPT = 64
SCAN_BYTES = 16 * 1024
"""How far `batches_from` reads ahead of the batch that it yields."""


BatchSummary = tuple[int, int, int]
"""A batch's size, last offset and largest timestamp, which is all that the indexes need."""


def summary_of(header: BatchHeader) -> BatchSummary:
    return header.size, header.last_offset, header.max_timestamp


class BatchAt(NamedTuple):
    """A batch's header and its position in the segment file."""

    position: int
    header: BatchHeader


class Segment:
    """The part of a log that starts at `base_offset`.

    `size` is the number of bytes in use, which is less than the file's length if the file is preallocated.
    """

    __slots__ = (
        "_bytes_since_index",
        "_disk",
        "_first_timestamp",
        "_is_new",
        "_largest",
        "_positions",
        "base_offset",
        "created_ms",
        "directory",
        "file",
        "index",
        "index_interval",
        "index_room",
        "jitter_ms",
        "lent_end",
        "offset_max",
        "size",
        "suffix",
        "time_index",
        "transactions",
    )
    read_bytes_max = 2**31
    """The maximum size of one read, unless its first batch is larger."""

    def __init__(
        self,
        disk: Disk,
        directory: str,
        base_offset: int,
        config: LogConfig,
        *,
        now_ms: int,
        jitter_ms: int = 0,
        suffix: str = "",
        new: bool = False,
    ) -> None:
        """Open a segment's files. For a `new` segment, they don't exist until `create_files` is called."""

        def path(kind: str) -> str:
            return f"{directory}/{file_name(base_offset, kind)}{suffix}"

        open_file = disk.file if new else disk.open
        self._disk = disk
        self.directory = directory
        self.base_offset = base_offset
        self.suffix = suffix

        self.file: File = open_file(path(LOG))
        self.size = 0 if new else self.file.size()
        is_empty = self.size == 0  # if so, the indexes are empty too, whatever their files contain
        self.index = OffsetIndex(
            open_file(path(OFFSET_INDEX)), base_offset, config.segment_index_bytes, empty=is_empty
        )
        self.time_index = TimeIndex(
            open_file(path(TIME_INDEX)), base_offset, config.segment_index_bytes, empty=is_empty
        )
        self.transactions = TransactionIndex(disk, path(TRANSACTION_INDEX), base_offset, new=new)

        self.index_interval = config.index_interval_bytes
        self.offset_max = base_offset + RELATIVE_OFFSET_MAX
        self.created_ms = now_ms
        self.jitter_ms = jitter_ms
        self.index_room = self.time_index.max_entries - 1
        """How many more entries fit in the indexes. When this reaches 0, the log rolls a new segment."""

        self._is_new = new
        self._bytes_since_index = 0
        self._largest: TimestampOffset | None = self.time_index.last if is_empty else None
        self._first_timestamp: int | None = None
        self._positions: dict[int, int] = {}
        self.lent_end = 0
        """The position up to which `sendfile` has lent the file's cached pages to consumers' sockets."""

    # Writing

    def append(self, data: Buffer, size: int, last_offset: int, max_timestamp: int) -> None:
        """Append one batch. If this raises, the segment is left unchanged."""
        assert last_offset <= self.offset_max, "an index can express every offset of its segment"
        position = self.size
        self.file.write(position, data)
        self.size = position + size
        self.update_indexes(position, size, last_offset, max_timestamp)

    def append_run(self, pieces: Sequence[Buffer], summaries: Iterable[BatchSummary]) -> None:
        """Append several batches in a single write. If this raises, the segment is left unchanged."""
        position = self.size
        self.file.writev(position, pieces)
        for size, last_offset, max_timestamp in summaries:
            self.update_indexes(position, size, last_offset, max_timestamp)
            position += size
        assert position == self.size + sum(map(len, pieces)), "every written byte belongs to a batch"
        self.size = position

    def update_indexes(self, position: int, size: int, last_offset: int, max_timestamp: int) -> None:
        """Update the indexes for a batch at `position`."""
        largest = self._largest or self.largest
        if max_timestamp > largest.timestamp:
            largest = self._largest = TimestampOffset(max_timestamp, last_offset)
        if self._first_timestamp is None:
            self._first_timestamp = max_timestamp

        since = self._bytes_since_index
        if since > self.index_interval:
            assert largest.offset <= last_offset, "an index only points to batches that are written"
            self.index.append(last_offset, position)
            self.time_index.append(largest.timestamp, largest.offset)
            self.update_index_room()
            since = 0
        self._bytes_since_index = since + size

    @property
    def bytes_until_index_entry(self) -> int:
        """The number of bytes until the next index entry is due.

        The entry is created for the first batch that starts more than this many bytes further on.
        """
        return self.index_interval - self._bytes_since_index

    def update_index_room(self) -> None:
        """Recompute `index_room`, which is stored as a field because every append reads it."""
        self.index_room = min(self.index.room, self.time_index.room)
        assert self.index_room < self.time_index.max_entries, "one entry stays free for the roll"

    # Timestamps

    @property
    def largest(self) -> TimestampOffset:
        """The largest timestamp in the segment, according to its indexes."""
        if self._largest is None:
            assert self.size > 0, "an empty segment ignores the file of its time index"
            self._largest = self.time_index.last
        return self._largest

    @property
    def max_timestamp(self) -> int:
        """The largest record timestamp, or NO_TIMESTAMP."""
        return self.largest.timestamp

    @property
    def largest_timestamp(self) -> int:
        """The timestamp for retention: the largest record timestamp, or else the time of the last write."""
        timestamp = self.largest.timestamp
        return timestamp if timestamp >= 0 else self.last_write_ms

    def local_age_ms(self, now_ms: int) -> int:
        """Return the segment's age for `local.retention.ms`.

        If the segment's timestamp is in the future, the age is measured from the last write instead.
        """
        timestamp = self.largest_timestamp
        return now_ms - (timestamp if timestamp <= now_ms else self.last_write_ms)

    @property
    def last_write_ms(self) -> int:
        """The wall-clock time of the last append, which is the log file's modification time."""
        modified_ms = self.file.modified_ms() if self.size else None
        return self.created_ms if modified_ms is None else modified_ms

    @property
    def first_timestamp(self) -> int:
        """The timestamp of the first batch, or NO_TIMESTAMP if there is none."""
        if self._first_timestamp is None:
            try:
                first = self.batch_at(0)
            except CorruptBatch:  # a read will report the corruption, and appends must keep working
                self._first_timestamp = NO_TIMESTAMP
                return NO_TIMESTAMP
            if first is None:
                return NO_TIMESTAMP
            assert not self._bytes_since_index, "after an append, the first timestamp is known"
            self._first_timestamp = first.header.max_timestamp
        return self._first_timestamp

    @property
    def in_use_since_ms(self) -> int:
        """When the segment was created. For a segment loaded at startup, its first timestamp is used."""
        if self._is_new or self.first_timestamp < 0:
            return self.created_ms
        return min(self.first_timestamp, self.created_ms)

    def read_timestamps(self) -> tuple[int, int]:
        """Return the first and largest timestamps, caching them so that later uses don't need a read."""
        return self.first_timestamp, self.largest.timestamp

    def waited_ms(self, now_ms: int, timestamp: int) -> int:
        """Return how long the segment has been active, based on record timestamps if there are any."""
        first = self._first_timestamp
        if first is None:
            first = self.first_timestamp
        return timestamp - first if first >= 0 else now_ms - self.created_ms

    # Files

    @property
    def paths(self) -> list[str]:
        """The paths of the log file and its indexes, whether or not they exist."""
        stem = f"{self.directory}/{file_name(self.base_offset, '')}"
        return [f"{stem}{kind}{self.suffix}" for kind in SEGMENT_SUFFIXES]

    @property
    def files(self) -> list[File]:
        """The log file and its indexes, including any transaction index and its newly written checksum."""
        files = [self.file, self.index.file, self.time_index.file]
        optional = (self.transactions.file, self.transactions.checksum_file)
        return files + [file for file in optional if file is not None]

    def become_inactive(self) -> None:
        """Finish the indexes and trim all files to size, before another segment becomes active."""
        largest = self.largest
        self.time_index.append(largest.timestamp, largest.offset)
        self.index.write()
        self.time_index.write()
        self.transactions.write_checksum(self.size)

        file_size = self.file.size()
        assert file_size >= self.size, "every batch of a segment is in its file"
        if file_size != self.size:
            self.file.truncate(self.size)

    def release_indexes(self) -> None:
        """Free the memory used for reading an inactive segment. The next read reloads the index."""
        self.index.release()
        self._positions = {}

    def truncate_to(self, offset: int, now_ms: int) -> None:
        """Remove batches at or above `offset`. The caller must shorten the files before appending."""
        position = self.position_of(offset)
        assert position <= self.size, "truncation never makes a segment longer"
        self.index.truncate_to(offset)
        self.time_index.truncate_to(offset)
        self.transactions.truncate_to(offset)
        self.update_index_room()

        self.size = position
        self._bytes_since_index = 0
        self._positions = {}
        if position == 0:
            self.created_ms = now_ms
            self._first_timestamp = None

        self._largest = self._find_largest()
        self.read_timestamps()

    def _find_largest(self) -> TimestampOffset:
        """Find the largest timestamp, scanning only the batches after the last offset index entry."""
        largest = self.time_index.last
        _, indexed_position = self.index.last
        with suppress(CorruptBatch):  # a later read will report the corruption
            for _, header in self.batches_from(indexed_position):
                if header.max_timestamp > largest.timestamp:
                    largest = TimestampOffset(header.max_timestamp, header.last_offset)
        return largest

    def clear_indexes(self) -> None:
        """Clear the indexes before recovery, which rebuilds them from all batches."""
        self.index.clear()
        self.time_index.clear()
        self.transactions.clear()
        self._positions = {}
        self._bytes_since_index = 0
        self._first_timestamp = None
        self._largest = self.time_index.last
        assert self._largest.timestamp == NO_TIMESTAMP, "recovery uses no timestamp of the old index"

    def create_files(self, disk: Disk, config: LogConfig) -> None:
        """Create a new segment's empty files."""
        log, *_ = [disk.open(file.path) for file in self.files]
        if config.preallocate:
            log.truncate(config.segment_bytes)

    def pin_files(self) -> None:
        """Keep the segment readable while a worker renames its files. Call `reopen_files` afterwards."""
        self.file = self.file.pinned()
        self.index.file = self.index.file.pinned()
        self.time_index.file = self.time_index.file.pinned()
        if self.transactions.file is not None:
            self.transactions.file = self.transactions.file.pinned()

    def reopen_files(self) -> None:
        """Reopen the files at their new paths, after `directory` or `suffix` has changed."""
        for file in self.files:
            file.close()
        *paths, self.transactions.path, checksum_path = self.paths
        self.file, self.index.file, self.time_index.file = map(self._disk.file, paths)
        if self.transactions.file is not None:
            self.transactions.file = self._disk.file(self.transactions.path)
        if self.transactions.checksum_file is not None:
            self.transactions.checksum_file = self._disk.file(checksum_path)

    # Lookups

    def size_before(self, following: "Segment") -> int:
        """Return the size up to where the next segment starts. Only remote segments can overlap."""
        return self.size

    def aborted(self, start: int) -> Iterable[AbortedTransaction]:
        """Return the aborted transactions whose markers are in this segment, at or after `start`."""
        return self.transactions.entries_from(start)

    def batch_at(self, position: int) -> BatchAt | None:
        """Return the batch at `position`, or None at the end of the segment."""
        block = self.file.read(position, HEADER_SIZE)[: self.size - position] if position < self.size else b""
        header = self._header_at(position, block, 0)
        return None if header is None else BatchAt(position, header)

    def batches_from(self, position: int, end: int | None = None) -> Iterator[BatchAt]:
        """Yield the batches from `position` onwards. The headers of small batches are read in blocks."""
        end = self.size if end is None else min(end, self.size)
        block = b""
        start = position
        while position < end:
            if position + HEADER_SIZE > start + len(block):
                block = self.file.read(position, min(SCAN_BYTES, end - position))
                start = position
            header = self._header_at(position, block, position - start)
            if header is None:
                return
            yield BatchAt(position, header)
            position += header.size

    def _header_at(self, position: int, block: bytes, at: int) -> BatchHeader | None:
        """Parse the header of the batch at file `position`, which starts at index `at` in `block`.

        Return None if `block` doesn't hold the whole header. Raises CorruptBatch, with the file name in the
        message.
        """
        available = len(block) - at
        header = read_header(block, at) if available >= HEADER_SIZE else None
        if (
            header is not None
            and header.magic == MAGIC
            and HEADER_SIZE <= header.size <= self.size - position
        ):
            return header

        try:
            if available >= MESSAGE_SIZE_MIN and block[at + MAGIC_AT] in LEGACY_MAGICS:
                size = min(batch_size(block, at), self.size - position)
                return read_any_header(
                    block[at : at + size] if size <= available else self.file.read(position, size)
                )
            if header is None:
                return None
            check_magic(header.magic)
            raise CorruptBatch(f"Found record size {header.length}")
        except CorruptBatch as damage:
            raise CorruptBatch(f"{damage} at position {position} in file {self.file.path}") from None

    def position_of(self, offset: int) -> int:
        """Return the position of the first batch that ends at or after `offset`, or else `size`."""
        cached = self._positions.get(offset)
        if cached is not None:
            return cached
        for position, header in self.batches_from(self.index.lookup(offset)):
            if header.last_offset >= offset:
                self.cache_position(offset, position)
                return position
        return self.size

    def cache_position(self, offset: int, position: int) -> None:
        """Remember an offset's position, so that the next read from there doesn't need a search."""
        assert position <= self.size, "a reader continues inside the segment"
        if len(self._positions) >= _POSITIONS_KEPT:
            del self._positions[next(iter(self._positions))]
        self._positions[offset] = position

    def next_offset(self) -> int:
        """Return the offset after the last batch. Reads the batches after the last index entry."""
        last = self.base_offset
        for _, header in self.batches_from(self.index.position_at_or_below(self.size)):
            last = header.last_offset + 1
        return last

    def gap_before_last_batch(self) -> int | None:
        """Return the first missing offset if the last batch doesn't continue the previous one."""
        _, indexed = self.index.last
        gap = None
        end = self.base_offset
        for _, header in self.batches_from(self.index.position_at_or_below(indexed - 1)):
            gap = end if header.base_offset > end else None
            end = header.last_offset + 1
        return gap

    def is_complete(self) -> bool:
        """Return whether the file ends with a complete batch, and no index entry points past it."""
        _, start = self.index.last
        end = start
        next_offset = self.base_offset
        last = None

        try:
            for last in self.batches_from(start):
                end = last.position + last.header.size
                next_offset = last.header.last_offset + 1
            if last is not None:
                validate(self.file.read(last.position, last.header.size), 0, last.header)
        except CorruptBatch:
            return False

        indexed = [self.index.last[0], self.time_index.last.offset]
        if self.transactions.is_usable:
            indexed += [aborted.last_offset for aborted in self.aborted(next_offset)]
        return end == self.size and max(indexed) < max(next_offset, self.base_offset + 1)
