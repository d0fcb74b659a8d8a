"""Validates and indexes a run of consecutive batches from one leader epoch during recovery.

A gigabyte can hold 15 million batches, but few of them affect the recovered state: the indexes only need an
entry every 4 KiB, and only each producer's last five batches are remembered. Batches that start or end a
transaction matter too. For every other batch, the only cost is verifying its checksum.
"""

from collections import defaultdict
from struct import Struct
from typing import NamedTuple

from ottla.protocol.records.batch import (
    ATTRIBUTES_AT,
    CONTROL_FLAG,
    HEADER_SIZE,
    LOG_OVERHEAD,
    MAGIC,
    NO_TIMESTAMP,
    TRANSACTIONAL_FLAG,
    BatchHeader,
)
from ottla.protocol.records.crc32c import crc32c
from ottla.server.core.log.producers.entry import BATCHES_KEPT
from ottla.server.core.log.segments.segment import Segment

_read_fields = Struct(">qiibIhi8xqq").unpack_from
"""Reads a `BatchHeader` up to its producer id, without the base timestamp."""


class BatchRun(NamedTuple):
    """A run of valid batches at the start of a buffer."""

    size: int
    last_offset: int
    producer_batches: list[int]
    """The buffer positions, in ascending order, of the batches needed to rebuild producer state."""


def index_run(
    segment: Segment, position: int, data: memoryview, first: BatchHeader, offset_max: int
) -> BatchRun:
    """Index the valid batch `first` and the batches that follow it in `segment`.

    `data` holds the segment's bytes starting at `position`, which is where `first` begins. The run stops at
    any batch that the caller must examine itself: one that is invalid, incomplete, or from a different epoch
    or format.
    """
    at = indexed = first.size
    last_offset = first.last_offset
    run_epoch = first.leader_epoch
    segment.update_indexes(position, at, last_offset, first.max_timestamp)
    next_entry = at + segment.bytes_until_index_entry

    newest = newest_offset = NO_TIMESTAMP
    by_producer = defaultdict[int, list[int]](list)
    in_transaction: set[int] = set()
    decisive = {0} if first.has_producer else set()

    size = len(data)
    while (header_end := at + HEADER_SIZE) <= size:
        base, length, epoch, magic, crc, attributes, delta, timestamp, producer = _read_fields(data, at)
        end = at + LOG_OVERHEAD + length
        if not (
            magic == MAGIC
            and epoch == run_epoch
            and header_end <= end <= size
            and last_offset < base <= base + delta <= offset_max
            and crc == crc32c(data[at + ATTRIBUTES_AT : end])
        ):
            break

        last_offset = base + delta
        if at > next_entry:
            if indexed < at:  # index all the batches between two entries as a single batch
                segment.update_indexes(position + indexed, at - indexed, newest_offset, newest)
            segment.update_indexes(position + at, end - at, last_offset, timestamp)
            indexed = end
            next_entry = end + segment.bytes_until_index_entry
        elif timestamp > newest:
            newest = timestamp
            newest_offset = last_offset

        if producer >= 0:
            if attributes & CONTROL_FLAG:
                in_transaction.discard(producer)
                decisive.add(at)
            else:
                by_producer[producer].append(at)
                if attributes & TRANSACTIONAL_FLAG and producer not in in_transaction:
                    in_transaction.add(producer)
                    decisive.add(at)
        at = end

    if indexed < at:
        segment.update_indexes(position + indexed, at - indexed, newest_offset, newest)
    decisive.update(*(positions[-BATCHES_KEPT:] for positions in by_producer.values()))
    return BatchRun(at, last_offset, sorted(decisive))
