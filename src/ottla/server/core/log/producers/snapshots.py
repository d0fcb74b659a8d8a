"""A log's producer state snapshots, stored as `<offset>.snapshot` (ProducerSnapshot.json v1).

A snapshot is written on every roll and on a clean shutdown, so that loading the log only has to read a few
batches. If a snapshot is corrupt, the previous one is used instead.

Kafka's format holds only each producer's last batch, although a client can have five in flight. The retry of
an earlier one would be refused as out of order, and Java's producer would then write it again in a new epoch.
We therefore add the earlier batches after Kafka's entries. Kafka includes those bytes in the checksum, and
otherwise ignores them.

Kafka also judges a producer's age by its records' timestamps, which a client can choose freely. We add the
time since which each producer has been idle. A producer without that time counts as idle since the snapshot
was written. Starting its day again at every load wouldn't work, because nothing would expire on a broker that
restarts daily.
"""

from bisect import insort
from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from struct import Struct

from ottla.host.ports import File
from ottla.protocol.records.batch import NO_SEQUENCE, NO_TIMESTAMP
from ottla.protocol.records.crc32c import crc32c
from ottla.server.core.log.files.segment_files import SNAPSHOT, offset_of
from ottla.server.core.log.producers.entry import NO_OFFSET, BatchMetadata, ProducerEntry
from ottla.server.core.log.segments.partition_directory import PartitionDirectory

_VERSION = 1
_PREFIX = Struct(">hI")  # the version, and a checksum of everything that follows
_ENTRIES_AT = _PREFIX.size + 4  # entries follow the entry count
_ENTRY = Struct(">qhiqiqiq")
"""The on-disk layout of a `ProducerEntry`. Writing an entry through the generated class takes five times as
long."""
_EXTRA = Struct(">qiqiq")
"""A producer id and a `BatchMetadata`, in the order of the entries. A producer's earlier batches come oldest
first. One with NO_OFFSET may follow, whose timestamp is `idle_since_ms`."""
_UNENCODED_MAX = 500
_NO_BATCH = BatchMetadata(NO_SEQUENCE, NO_OFFSET, 0, NO_TIMESTAMP)


class SnapshotDamaged(Exception):
    """A producer snapshot is corrupt."""


class ProducerSnapshots:
    """Reads, writes and removes one log's snapshot files."""

    def __init__(self, partition_dir: PartitionDirectory) -> None:
        self._partition_dir = partition_dir
        self.offsets: list[int] = []
        self.unsynced: dict[int, File] = {}
        """Snapshot files that the log's next flush must include, keyed by offset."""

    @property
    def latest(self) -> int | None:
        return self.offsets[-1] if self.offsets else None

    def find(self, names: Iterable[str]) -> None:
        """Pick out the snapshots from the directory listing `names`."""
        assert not self.offsets, "the directory is searched before any snapshot is written"
        found = {offset_of(name) for name in names if name.endswith(SNAPSHOT)}
        self.offsets = sorted(offset for offset in found if offset is not None)

    def write(self, offset: int, content: "SnapshotContent") -> None:
        assert not self._partition_dir.is_deleted, "a deleted log gets no new snapshot"
        file = self.unsynced[offset] = self._partition_dir.disk.open(
            self._partition_dir.file(offset, SNAPSHOT)
        )

        data = content.encode()
        file.write(0, data)
        file.truncate(len(data))
        if offset not in self.offsets:
            insort(self.offsets, offset)

    def adopt(self, offset: int, content: bytes) -> None:
        """Enqueue a durable write of another replica's snapshot."""
        self._partition_dir.changes.replace(self._partition_dir.file(offset, SNAPSHOT), content)
        insort(self.offsets, offset)

    def content(self, offset: int) -> bytes:
        """Return a snapshot's raw bytes. Raises ColdRead or OSError."""
        file = self._partition_dir.disk.file(self._partition_dir.file(offset, SNAPSHOT))
        return file.read(0, file.size())

    def file(self, offset: int) -> File | None:
        """Return a snapshot's file, or None if it is missing."""
        disk = self._partition_dir.disk
        path = self._partition_dir.file(offset, SNAPSHOT)
        return disk.file(path) if disk.exists(path) else None

    def read(self, offset: int) -> Iterator[ProducerEntry]:
        """Validate a snapshot, and return an iterator that decodes its entries. Raises SnapshotDamaged."""
        disk = self._partition_dir.disk
        path = self._partition_dir.file(offset, SNAPSHOT)
        try:
            return entries_in(disk.read_all(path), disk.file(path).modified_ms() or NO_TIMESTAMP)
        except FileNotFoundError:
            raise SnapshotDamaged(f"there is no snapshot at offset {offset}") from None

    def remove(self, offset: int) -> None:
        if offset in self.offsets:
            self.offsets.remove(offset)
            self.unsynced.pop(offset, None)
            self._partition_dir.changes.remove(self._partition_dir.file(offset, SNAPSHOT))
            assert offset not in self.offsets, "an offset has at most one snapshot"

    def remove_below(self, end: int) -> None:
        for offset in [offset for offset in self.offsets if offset < end]:
            self.remove(offset)

    def remove_all(self) -> None:
        for offset in list(self.offsets):
            self.remove(offset)
        assert self.latest is None, "no snapshot is left to load"


class SnapshotContent:
    """A log's next snapshot, encoded incrementally, a few hundred changed producers at a time.

    Encoding 200,000 producers at once when a segment rolls would block the node for a fifth of a second.
    """

    __slots__ = ("_changed", "_encoded", "_extras")

    def __init__(self) -> None:
        self._encoded: dict[int, bytes] = {}
        self._extras: dict[int, bytes] = {}
        """Has the same keys as `_encoded`, in the same order."""
        self._changed: dict[int, ProducerEntry] = {}
        """Entries that haven't been encoded yet. Encoding is deferred so that a busy producer's entry is
        encoded only once for many batches."""

    def update(self, entries: Mapping[int, ProducerEntry]) -> None:
        """Add or replace the given producers' entries."""
        self._changed.update(entries)
        if len(self._changed) > _UNENCODED_MAX:
            self._encode_changed()

    def remove(self, producer_id: int) -> None:
        self._encoded.pop(producer_id, None)
        self._extras.pop(producer_id, None)
        self._changed.pop(producer_id, None)

    def encode(self) -> bytearray:
        """Return the snapshot file's contents."""
        self._encode_changed()
        data = bytearray(_PREFIX.size) + len(self._encoded).to_bytes(4, "big")
        for encoded in chain(self._encoded.values(), self._extras.values()):
            data += encoded
        _PREFIX.pack_into(data, 0, _VERSION, crc32c(memoryview(data)[_PREFIX.size :]))
        return data

    def _encode_changed(self) -> None:
        for entry in self._changed.values():
            producer_id, epoch, coordinator_epoch, timestamp, start, batches, idle_ms = entry
            sequence, offset, delta, _ = batches[-1] if batches else _NO_BATCH
            self._encoded[producer_id] = _ENTRY.pack(
                producer_id, epoch, sequence, offset, delta, timestamp, coordinator_epoch, start
            )
            extras = [_EXTRA.pack(producer_id, *batch) for batch in batches[:-1]]
            if idle_ms != NO_TIMESTAMP:
                extras.append(_EXTRA.pack(producer_id, NO_SEQUENCE, NO_OFFSET, 0, idle_ms))
            self._extras[producer_id] = b"".join(extras)
        self._changed.clear()


def decode(data: bytes) -> list[ProducerEntry]:
    """Parse a snapshot. Raises SnapshotDamaged."""
    return list(entries_in(data))


def entries_in(data: bytes, written_ms: int = NO_TIMESTAMP) -> Iterator[ProducerEntry]:
    """Like `decode`, but parse each entry only when it is needed.

    `written_ms` is the file's modification time, which applies to the producers without a stored idle time.
    """
    if len(data) < _PREFIX.size:
        raise SnapshotDamaged("Snapshot failed schema validation: it is truncated")
    version, checksum = _PREFIX.unpack_from(data)
    if version != _VERSION:
        raise SnapshotDamaged(f"Snapshot contained an unknown file version {version}")
    computed = crc32c(memoryview(data)[_PREFIX.size :])
    if checksum != computed:
        raise SnapshotDamaged(
            f"Snapshot is corrupt (CRC is no longer valid). Stored crc: {checksum}. Computed crc: {computed}"
        )

    end = _ENTRIES_AT + _ENTRY.size * int.from_bytes(data[_PREFIX.size : _ENTRIES_AT], "big")
    if len(data) < end or (len(data) - end) % _EXTRA.size:
        raise SnapshotDamaged("Snapshot failed schema validation: it is truncated")
    view = memoryview(data)
    return _producers(_ENTRY.iter_unpack(view[_ENTRIES_AT:end]), _EXTRA.iter_unpack(view[end:]), written_ms)


def _producers(
    entries: Iterator[tuple[int, ...]], extras: Iterator[tuple[int, ...]], written_ms: int
) -> Iterator[ProducerEntry]:
    extra = next(extras, None)
    for producer_id, epoch, sequence, offset, delta, timestamp, coordinator_epoch, start in entries:
        batches = []
        while extra is not None and extra[0] == producer_id:
            batches.append(BatchMetadata(*extra[1:]))
            extra = next(extras, None)

        idle_ms = NO_TIMESTAMP
        if batches and batches[-1].last_offset == NO_OFFSET:
            idle_ms = batches.pop().timestamp
        elif written_ms != NO_TIMESTAMP:
            idle_ms = max(written_ms, timestamp)  # copying a file can reset its modification time

        if offset >= 0:
            batches.append(BatchMetadata(sequence, offset, delta, timestamp))
        yield ProducerEntry(producer_id, epoch, coordinator_epoch, timestamp, start, tuple(batches), idle_ms)
