"""A segment's index of the aborted transactions whose markers it contains (`TransactionIndex`).

`read_committed` consumers receive the entries that cover the records they fetch, so that they can skip
aborted records. Each entry is 34 bytes: a version, the producer id, the first and last offsets, and the last
stable offset after the marker. The file is only created when the first entry is added. Aborts are rare, so
each entry is written immediately.

Entries aren't kept in memory. A reader finds its first entry by binary search in the file, which may raise
ColdRead. Readers that are past the last abort don't read the file at all.

The checksum is updated from the entries as they are appended, and not by reading the file back, so that
damage in the meantime never gets a valid checksum. See `loading/transaction_indexes.py` for how it is used.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from struct import Struct
from typing import NamedTuple

from ottla.host.ports import Disk, File
from ottla.protocol.records.crc32c import extend_crc32c
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.files.segment_files import TRANSACTION_CHECKSUM, TRANSACTION_INDEX
from ottla.server.core.log.segments.index_checksum import UNKNOWN_SIZE, IndexChecksum

_ENTRY = Struct(">hqqqq")
ENTRY_SIZE = _ENTRY.size
_VERSION = 0
_READ_BYTES = 128 * ENTRY_SIZE
_CHECKSUM_READ_BYTES = 1024 * 1024


class IndexDamaged(Exception):
    """An index file is inconsistent, and must be rebuilt from the log."""


class AbortedTransaction(NamedTuple):
    """One aborted transaction in the index. `last_offset` is the offset of its abort marker."""

    producer_id: int
    first_offset: int
    last_offset: int
    last_stable_offset: int


class TransactionIndex:
    """A segment's aborted transactions, in the order of their markers."""

    __slots__ = (
        "_crc",
        "_disk",
        "_offset_max",
        "base_offset",
        "checksum_file",
        "file",
        "is_usable",
        "path",
        "size",
    )

    def __init__(self, disk: Disk, path: str, base_offset: int, *, new: bool = False) -> None:
        """Open the index. `new` means that its file does not exist yet."""
        self._disk = disk
        self.path = path
        self.base_offset = base_offset
        self.file: File | None = disk.open(path) if not new and disk.exists(path) else None
        self.size = 0 if self.file is None else self.file.size()
        """The number of bytes in use, which is less than the file's length during a truncation."""
        self._offset_max: int | None = None
        """An upper bound on the markers' offsets, or None if unknown."""
        self._crc = 0
        """The expected checksum of the first `size` bytes. For an existing file, `check` computes it."""
        self.checksum_file: File | None = None
        """The checksum's file, once this object has written it."""
        self.is_usable = True
        """False if the index is damaged, and a corrupt batch prevented its rebuild."""

    @property
    def checksum_path(self) -> str:
        stem, _, suffix = self.path.rpartition(TRANSACTION_INDEX)
        return stem + TRANSACTION_CHECKSUM + suffix

    @property
    def entries(self) -> list[AbortedTransaction]:
        """All entries, read from the file. Raises IndexDamaged."""
        return list(self.entries_from(0))

    def entries_from(self, offset: int) -> Iterable[AbortedTransaction]:
        """Lazily read the entries whose markers are at or after `offset`.

        Raises IndexDamaged, or CorruptBatch if the index isn't usable.
        """
        self._require_usable()
        if self.file is None or (self._offset_max is not None and offset > self._offset_max):
            return ()
        return read_aborted(self.file, find_position(self.file, self.size, offset), self.size)

    def append(self, aborted: AbortedTransaction) -> None:
        assert self._offset_max is None or aborted.last_offset > self._offset_max, "index entries ascend"
        if self.file is None:
            self.file = self._disk.open(self.path)
        entry = encode_aborted(aborted)
        self.file.write(self.size, entry)
        self._crc = extend_crc32c(entry, self._crc)
        self.size += ENTRY_SIZE
        self._offset_max = aborted.last_offset

    def truncate_to(self, offset: int) -> None:
        """Drop entries with markers at or above `offset`. The caller must shorten the file to `size`."""
        if self.file is not None and (self._offset_max is None or offset <= self._offset_max):
            size = find_position(self.file, self.size, offset)
            if size < self.size:
                # If the file is already damaged, carry the difference over, so that startup still notices.
                kept = _read_crc(self.file, 0, size)
                self._crc ^= kept ^ _read_crc(self.file, size, self.size, kept)
            self.size = size
            self._offset_max = offset - 1

    def clear(self) -> None:
        self.size = self._crc = 0
        self.is_usable = True
        self._offset_max = None
        if self.file is not None:
            self.file.truncate(0)
            assert self.file.size() == 0, "the next entry is written at the start of the file"

    def replace(self, content: bytes) -> None:
        """Replace the file atomically and durably, for use during startup."""
        if self.file is not None:
            self.file.close()
        self._disk.replace(self.path, content)
        self.file = self._disk.open(self.path)
        self.size = len(content)
        self._crc = extend_crc32c(content, 0)
        self._offset_max = None

    def mark_unusable(self) -> None:
        """Make all reads fail. Appends continue, so that the replica can still follow its leader."""
        self.is_usable = False
        self.size -= self.size % ENTRY_SIZE
        self._offset_max = None

    def checksum(self, log_size: int) -> IndexChecksum:
        return IndexChecksum(log_size, self.size if self.is_usable else UNKNOWN_SIZE, self._crc)

    def write_checksum(self, log_size: int) -> None:
        """Store the checksum, unless the segment has never had an index. The caller must fsync it."""
        if self.file is None:
            if self.is_usable:
                return
            self.file = self._disk.open(self.path)

        content = self.checksum(log_size).encode()
        file = self._disk.open(self.checksum_path)
        file.write(0, content)
        file.truncate(len(content))
        self.checksum_file = file

    def verify(self) -> None:
        """Read the whole file again, before its content is used for a permanent change.

        Raises IndexDamaged, or CorruptBatch if the index isn't usable.
        """
        self._require_usable()
        if self.file is not None and _read_crc(self.file, 0, self.size) != self._crc:
            raise IndexDamaged(f"{self.path} doesn't match its checksum. Restart the broker to rebuild it")

    def _require_usable(self) -> None:
        if not self.is_usable:
            raise CorruptBatch(f"{self.path} is damaged, and a corrupt batch prevents its rebuild")

    def check(self) -> None:
        """Compute an existing file's checksum, and run Kafka's sanity check. Raises IndexDamaged."""
        if self.file is None:
            return
        for entry in read_aborted(self.file, 0, self.size):
            if entry.last_offset < self.base_offset:
                raise IndexDamaged(
                    f"Last offset of aborted transaction {entry} in index {self.path} is less than "
                    f"start offset {self.base_offset}"
                )
            self._offset_max = entry.last_offset
        self._crc = _read_crc(self.file, 0, self.size)


def encode_aborted(aborted: AbortedTransaction) -> bytes:
    return _ENTRY.pack(_VERSION, *aborted)


def _read_crc(file: File, start: int, end: int, crc: int = 0) -> int:
    """Extend `crc` with the file's bytes between two positions."""
    for position in range(start, end, _CHECKSUM_READ_BYTES):
        crc = extend_crc32c(file.read(position, min(_CHECKSUM_READ_BYTES, end - position)), crc)
    return crc


def find_position(file: File, size: int, offset: int) -> int:
    """Return the file position at which the entries with markers below `offset` end.

    `size` is the size of the index in bytes.
    """

    def marker_offset(slot: int) -> int:
        _, _, _, last_offset, _ = _ENTRY.unpack(_read_exactly(file, ENTRY_SIZE * slot, ENTRY_SIZE))
        return int(last_offset)

    return ENTRY_SIZE * bisect_left(range(size // ENTRY_SIZE), offset, key=marker_offset)


def read_aborted(file: File, start: int, size: int) -> Iterator[AbortedTransaction]:
    """Yield the entries starting at position `start`, in an index of `size` bytes. Raises IndexDamaged."""
    if size % ENTRY_SIZE:
        raise IndexDamaged(f"{file.path} is {size} bytes long, which is not a multiple of {ENTRY_SIZE}")

    for position in range(start, size, _READ_BYTES):
        block = _read_exactly(file, position, min(_READ_BYTES, size - position))
        for version, *fields in _ENTRY.iter_unpack(block):
            if version > _VERSION:
                raise IndexDamaged(f"Unexpected aborted transaction version in transaction index {file.path}")
            yield AbortedTransaction(*fields)


def _read_exactly(file: File, position: int, size: int) -> bytes:
    data = file.read(position, size)
    if len(data) < size:
        raise IndexDamaged(f"{file.path} ends before position {position + size}")
    return data


def collect_aborted(
    entries: Iterable[AbortedTransaction], start: int, end: int
) -> tuple[list[AbortedTransaction], bool]:
    """Return the entries that overlap `start` to `end`, and whether that list is complete.

    If the list is incomplete, later segments may contain more entries.
    """
    overlapping: list[AbortedTransaction] = []
    for entry in entries:
        if entry.last_offset >= start and entry.first_offset < end:
            overlapping.append(entry)
        if entry.last_stable_offset >= end:
            return overlapping, True
    return overlapping, False
