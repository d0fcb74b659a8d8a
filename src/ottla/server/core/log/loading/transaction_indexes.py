"""Checks a segment's transaction index at startup, and rebuilds it from the log if it is damaged.

Kafka's format has no checksum, and a missing file means that nothing was aborted. A flipped bit or a lost
file would therefore expose aborted records or hide committed ones, and compaction would make that permanent.

Invariants:

- An index that has a checksum is only used if it matches (`segments/index_checksum.py`).
- An index without a checksum is accepted if it passes Kafka's sanity check, and gets a checksum. Rebuilding
  those indexes too would make the first startup after an upgrade or a migration read entire logs.
- A rebuild never changes the log. Crash recovery also rebuilds indexes, but it would cut off the intact
  records that follow a corrupt batch.
- If the log is corrupt too, the rebuilt index is only used if it matches the checksum. Otherwise, every read
  that needs the index fails, and the next startup tries again.
- The index is replaced atomically before its checksum is written, so a crash only repeats the rebuild.

A compacted segment's rebuilt index can differ from the lost one, for example by listing a transaction whose
records are gone. Consumers still skip the same records.
"""

from collections.abc import Generator
from contextlib import suppress
from errno import EDQUOT, ENOSPC
from typing import Final, NamedTuple

from ottla.host.ports import Disk
from ottla.protocol.records.batch import BatchHeader, validate
from ottla.protocol.records.control import end_transaction
from ottla.protocol.records.crc32c import crc32c
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.producers.producer_log import ProducerLog
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.log.segments.index_checksum import IndexChecksum, decode_checksum
from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.log.segments.segments import Segments
from ottla.server.core.log.segments.transaction_index import AbortedTransaction, IndexDamaged, encode_aborted

_STEP_BYTES: Final = 128 * 1024


class DamagedTransactionIndex(NamedTuple):
    """A segment's transaction index was damaged or lost. It can't be rebuilt if the log is corrupt too."""

    base_offset: int
    is_rebuilt: bool


def check_transaction_index(
    disk: Disk, segments: Segments, segment: Segment, producers: ProducerLog
) -> Generator[DamagedTransactionIndex | None, None, None]:
    """Check `segment`'s index, and rebuild it if necessary. `producers` is not changed. Raises OSError."""
    index = segment.transactions
    stored = None
    with suppress(FileNotFoundError):
        stored = decode_checksum(disk.read_all(index.checksum_path), segment.size)

    with suppress(IndexDamaged):
        index.check()
        if stored is None:
            _add_checksum(segment)
        if stored in (None, index.checksum(segment.size)):
            return

    scan = _AbortScan(segments, segment)
    yield from scan.steps(producers.scratch())
    is_rebuilt = scan.is_intact or stored == IndexChecksum(segment.size, len(scan.index), crc32c(scan.index))
    if is_rebuilt:
        index.replace(bytes(scan.index))
        _add_checksum(segment)
    else:
        index.mark_unusable()
    yield DamagedTransactionIndex(segment.base_offset, is_rebuilt)


def _add_checksum(segment: Segment) -> None:
    """Write the checksum without an fsync, because the next startup writes it again if it is lost."""
    try:
        segment.transactions.write_checksum(segment.size)
    except OSError as error:
        if error.errno not in (ENOSPC, EDQUOT):  # a node must start on a full disk, so that it can free space
            raise


class _AbortScan:
    """Reads one segment's batches, and encodes its aborted transactions in `index`."""

    def __init__(self, segments: Segments, segment: Segment) -> None:
        self._segments = segments
        self._segment = segment
        self._first_offsets: dict[int, int] = {}
        """Maps each open transaction's producer id to its first offset, oldest first."""
        self.index = bytearray()
        self.is_intact = True
        """Whether all the batches that `index` depends on were valid."""

    def steps(self, producers: ProducerLog) -> Generator[None, None, None]:
        """Scan the segment. The empty `producers` is used to find the transactions that began earlier."""
        base = self._segment.base_offset
        for _ in producers.replay(self._segments, log_start=base, end=base):
            yield
        self._first_offsets = {producer_id: first for first, producer_id in producers.state.ongoing.items()}
        self.is_intact = producers.damage is None

        try:
            yield from self._read_batches()
        except UNREADABLE:
            self.is_intact = False

    def _read_batches(self) -> Generator[None, None, None]:
        segment = self._segment
        following = self._segments.higher(segment.base_offset)
        offset_max = segment.offset_max if following is None else following.base_offset - 1
        next_offset = segment.base_offset
        end = 0

        for position, header in segment.batches_from(0):
            if not next_offset <= header.base_offset <= header.last_offset <= offset_max:
                break  # the checksum doesn't cover the base offset
            data = segment.file.read(position, header.size)
            try:
                validate(data, 0, header)
            except CorruptBatch:
                self.is_intact = False  # continue, because the damage is usually in the records

            if header.is_transactional:
                self._apply(data, header)
            next_offset = header.last_offset + 1
            end = position + header.size
            if end % _STEP_BYTES < header.size:
                yield

        if end != segment.size:
            self.is_intact = False

    def _apply(self, data: bytes, header: BatchHeader) -> None:
        if not header.is_control:
            self._first_offsets.setdefault(header.producer_id, header.base_offset)
        elif (marker := end_transaction(data, 0, header)) is not None:
            first = self._first_offsets.pop(header.producer_id, None)
            if first is not None and not marker.committed:
                stable = next(iter(self._first_offsets.values()), header.last_offset + 1)
                aborted = AbortedTransaction(header.producer_id, first, header.last_offset, stable)
                self.index += encode_aborted(aborted)
