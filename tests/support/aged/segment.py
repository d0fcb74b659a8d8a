"""Write a segment and its indexes directly, which is many times faster than appending through a log."""

from collections import defaultdict, deque
from collections.abc import Callable, Iterable
from functools import cache, partial
from pathlib import Path
from struct import Struct

from ottla.protocol.records.batch import ATTRIBUTES_AT, HEADER_SIZE, MAGIC, read_header
from ottla.protocol.records.crc32c import crc32c
from ottla.server.core.log.files import segment_files as files
from ottla.server.core.log.producers.entry import BATCHES_KEPT
from tests.support.aged.shapes import ABORT, Batch

Timestamps = Callable[[float], int]
"""Returns a batch's timestamp, given its position as a fraction of the segment's size."""

_INDEX_INTERVAL_BYTES = 4096
_BEFORE_ATTRIBUTES = Struct(">qiibI")
_FROM_ATTRIBUTES = Struct(">hiqqqhii")
_OFFSET_ENTRY = Struct(">II")
_TIME_ENTRY = Struct(">qI")
_ABORTED_ENTRY = Struct(">hqqqq")
_PRODUCER_ENTRY = Struct(">qhiqiqiq")
_EARLIER_BATCH = Struct(">qiqiq")
_SNAPSHOT_PREFIX = Struct(">hI")


def write_segment(
    directory: Path, batches: Iterable[Batch], size: int, timestamps: Timestamps, base_offset: int = 0
) -> int:
    """Write a segment as a clean shutdown leaves it, and return its end offset.

    The segment ends at the first point after `size` bytes where no transaction is open. Each transaction must
    have one record, followed directly by its marker. The snapshot at the end lists only this segment's
    producers.
    """
    header_of = cache(read_header)
    offset_index, time_index, aborted = bytearray(), bytearray(), bytearray()
    producers: dict[int, tuple[int, int, int]] = {}
    recent: dict[int, deque[tuple[int, ...]]] = defaultdict(partial(deque, maxlen=BATCHES_KEPT))
    offset = base_offset
    position = indexed_position = 0
    largest = indexed_largest = (-1, 0)

    with (directory / files.file_name(base_offset, files.LOG)).open("wb", buffering=1 << 20) as log:
        for template, producer_id, epoch, sequence in batches:
            header = header_of(template)
            if position >= size and not header.is_control:
                break

            delta, time_ms = header.last_offset_delta, timestamps(position / size)
            checked = _FROM_ATTRIBUTES.pack(
                header.attributes, delta, time_ms, time_ms, producer_id, epoch, sequence, delta + 1
            )
            checked += template[HEADER_SIZE:]
            leader_epoch = max(header.leader_epoch, 0)
            log.write(_BEFORE_ATTRIBUTES.pack(offset, header.length, leader_epoch, MAGIC, crc32c(checked)))
            log.write(checked)

            last_offset = offset + delta
            if time_ms > largest[0]:
                largest = time_ms, last_offset - base_offset
            if position - indexed_position > _INDEX_INTERVAL_BYTES:
                offset_index += _OFFSET_ENTRY.pack(last_offset - base_offset, position)
                if largest > indexed_largest:
                    time_index += _TIME_ENTRY.pack(*largest)
                indexed_position, indexed_largest = position, largest
            if template is ABORT:
                aborted += _ABORTED_ENTRY.pack(0, producer_id, offset - 1, offset, offset + 1)

            if sequence >= 0:
                producers[producer_id] = epoch, -1, time_ms
                recent[producer_id].append((sequence + delta, last_offset, delta, time_ms))
            elif producer_id >= 0:  # a marker bumps the epoch, which forgets the batches
                producers[producer_id] = epoch, 0, time_ms
                recent[producer_id].clear()
            offset = last_offset + 1
            position += ATTRIBUTES_AT + len(checked)

    if largest > indexed_largest:
        time_index += _TIME_ENTRY.pack(*largest)
    _write_indexes(directory, base_offset, offset_index, time_index, aborted)
    (directory / files.file_name(offset, files.SNAPSHOT)).write_bytes(_snapshot(producers, recent))
    return offset


def _write_indexes(
    directory: Path, base_offset: int, offsets: bytearray, times: bytearray, aborted: bytearray
) -> None:
    (directory / files.file_name(base_offset, files.OFFSET_INDEX)).write_bytes(offsets)
    (directory / files.file_name(base_offset, files.TIME_INDEX)).write_bytes(times)
    if aborted:
        (directory / files.file_name(base_offset, files.TRANSACTION_INDEX)).write_bytes(aborted)


def _snapshot(producers: dict[int, tuple[int, int, int]], recent: dict[int, deque[tuple[int, ...]]]) -> bytes:
    """Encode a producer snapshot without open transactions."""
    entries, earlier_batches = bytearray(len(producers).to_bytes(4)), bytearray()
    for producer_id, (epoch, coordinator_epoch, time_ms) in producers.items():
        *earlier, last = recent[producer_id] or [(-1, -1, 0, time_ms)]
        entries += _PRODUCER_ENTRY.pack(producer_id, epoch, *last, coordinator_epoch, -1)
        earlier_batches += b"".join(_EARLIER_BATCH.pack(producer_id, *batch) for batch in earlier)

    content = entries + earlier_batches
    return _SNAPSHOT_PREFIX.pack(1, crc32c(content)) + content
