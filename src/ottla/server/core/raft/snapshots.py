"""Names, writes and reads metadata snapshots (KIP-630).

A snapshot is a file of batches whose offsets start at 0 and which all carry the snapshot's epoch. It consists
of a control batch with the header (and, since kraft.version 1, the voters), then the data batches, and
finally a control batch with the footer.
"""

from collections.abc import Iterable, Iterator
from itertools import chain
from typing import NamedTuple

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.snapshot_footer_record import SnapshotFooterRecord
from ottla.protocol.wire.messages.snapshot_header_record import SnapshotHeaderRecord
from ottla.protocol.wire.metadata_records import encode_metadata_record
from ottla.server.core.raft.batches import (
    BatchView,
    InvalidBatch,
    data_batches,
    read_batches,
    read_metadata_records,
)
from ottla.server.core.raft.control_records import (
    control_records_batch,
    kraft_version_record,
    read_control_records,
    voter_set_record,
)
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.voters import VoterSet

SUFFIX = ".checkpoint"
PART_SUFFIX = ".checkpoint.part"
DELETED_SUFFIX = ".checkpoint.deleted"
SNAPSHOT_BATCH_BYTES = 256 * 1024
"""The maximum batch size. Kafka uses 8 MiB, but smaller batches block the event loop for less time."""
_OFFSET_WIDTH = 20
_EPOCH_WIDTH = 10


class SnapshotFile(NamedTuple):
    """A snapshot file in the metadata log's directory."""

    name: str
    snapshot: EpochAndOffset
    is_complete: bool
    """False for an incomplete or deleted snapshot, which can be removed."""


def snapshot_name(snapshot: EpochAndOffset) -> str:
    return _stem(snapshot) + SUFFIX


def part_name(snapshot: EpochAndOffset) -> str:
    """Return a snapshot's temporary file name, used while it is being written or fetched."""
    return _stem(snapshot) + PART_SUFFIX


def parse_snapshot_name(name: str) -> SnapshotFile | None:
    """Parse a snapshot's file name, allowing for the random suffix that Kafka adds before `.part`."""
    if not name.endswith((SUFFIX, PART_SUFFIX, DELETED_SUFFIX)):
        return None

    offset = name[:_OFFSET_WIDTH]
    epoch = name[_OFFSET_WIDTH + 1 : _OFFSET_WIDTH + 1 + _EPOCH_WIDTH]
    if not (offset.isdecimal() and epoch.isdecimal()):
        return None
    return SnapshotFile(name, EpochAndOffset(int(epoch), int(offset)), name.endswith(SUFFIX))


def snapshot_content(
    snapshot: EpochAndOffset,
    records: Iterable[tuple[Message, int]],
    *,
    last_contained_log_timestamp_ms: int,
    now_ms: int,
    kraft_version: int = 0,
    voters: VoterSet | None = None,
    batch_bytes: int = SNAPSHOT_BATCH_BYTES,
) -> Iterator[bytes]:
    """Yield a snapshot file's content batch by batch, so that only one batch is in memory at a time.

    `records` are (metadata record, version) pairs. `kraft_version` and `voters` are the values as of the
    snapshot's end offset.
    """
    offset = 0
    values = (encode_metadata_record(record, version) for record, version in records)
    header = _header(last_contained_log_timestamp_ms, kraft_version, voters)
    footer = SnapshotFooterRecord(version=0)

    for batch in chain(
        [control_records_batch(header, now_ms)],
        data_batches(values, now_ms, batch_bytes),
        [control_records_batch([footer], now_ms)],
    ):
        yield batch.at(offset, snapshot.epoch)
        offset += batch.record_count


class SnapshotReader:
    """Incrementally parses and validates a snapshot file, which can be fed in chunks of any size.

    Call `feed` with each chunk, and then `finish`. Both raise `InvalidBatch`, or `UnsupportedVersion` for an
    unknown record.
    """

    def __init__(self) -> None:
        self.last_contained_log_timestamp_ms: int | None = None
        self.control_records: list[Message] = []
        """The first batch's records: the header, followed by the kraft.version and voters if present."""
        self._rest = bytearray()
        self._has_footer = False

    def feed(self, data: bytes) -> Iterator[list[Message]]:
        """Add a chunk, and yield the metadata records from each batch that is now complete."""
        self._rest += data
        consumed = 0
        for batch in read_batches(bytes(self._rest)):
            consumed += batch.header.size
            records = self._read(batch)
            if records:
                yield records
        del self._rest[:consumed]

    def finish(self) -> None:
        if self._rest or not self._has_footer:
            raise InvalidBatch("The snapshot is truncated")

    def _read(self, batch: BatchView) -> list[Message]:
        if self._has_footer:
            raise InvalidBatch("The snapshot has batches after its footer")
        if not batch.is_control:
            if self.last_contained_log_timestamp_ms is None:
                raise InvalidBatch("First batch is not a control batch with at least one record")
            return list(read_metadata_records(batch))

        records = read_control_records(batch)
        if self.last_contained_log_timestamp_ms is None:
            first = records[0]
            if not isinstance(first, SnapshotHeaderRecord):
                raise InvalidBatch(f"First control record is not a snapshot header ({type(first).__name__})")
            self.last_contained_log_timestamp_ms = first.last_contained_log_timestamp
            self.control_records = records
        self._has_footer = isinstance(records[-1], SnapshotFooterRecord)
        return []


def _stem(snapshot: EpochAndOffset) -> str:
    return f"{snapshot.offset:0{_OFFSET_WIDTH}d}-{snapshot.epoch:0{_EPOCH_WIDTH}d}"


def _header(timestamp_ms: int, kraft_version: int, voters: VoterSet | None) -> list[Message]:
    header: list[Message] = [SnapshotHeaderRecord(version=0, last_contained_log_timestamp=timestamp_ms)]
    if kraft_version > 0:
        header.append(kraft_version_record(kraft_version))
        if voters is not None:
            header.append(voter_set_record(voters))
    return header
