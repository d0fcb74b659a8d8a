"""Reads records from the log, so that their keys and values can be copied to a dead-letter queue."""

import logging
from collections.abc import Iterator
from functools import partial
from typing import Final

from ottla.protocol.ids import Offset
from ottla.protocol.records.batch import BatchHeader, validate
from ottla.protocol.records.records import find_spans, record_bytes
from ottla.protocol.records.work import WithJobs, WorkBudget, run_or_offload
from ottla.server.core.log.offset_lookup import LogGone
from ottla.server.core.log.readable_log import UNREADABLE, ReadableLog
from ottla.server.core.log.segments.read_plan import OffsetOutOfRange
from ottla.server.core.shares.dead_letter_queue import Original

_log = logging.getLogger("org.apache.kafka.server.share.dlq.ShareGroupDLQRecordFetcher")
_BYTES_MAX: Final = 1_048_576


def read_records(log: ReadableLog, offsets: range, high_watermark: Offset) -> WithJobs[dict[int, Original]]:
    """Return the records at `offsets`, skipping any that can't be read."""
    originals: dict[int, Original] = {}
    allowance = WorkBudget()
    try:
        # Read all the batches first, because the log may be closed by the time a job finishes.
        batches = yield from log.read_when_cached(lambda: list(_batches(log, offsets, high_watermark)))
        for header, data in batches:
            originals |= yield from run_or_offload(allowance, partial(_originals, header, data, offsets))
    except (LogGone, OffsetOutOfRange, OSError, *UNREADABLE) as error:
        _log.warning(
            "Unable to read records at offset %d. Skipping it. %s", offsets.start + len(originals), error
        )
    return originals


def _batches(log: ReadableLog, offsets: range, end: Offset) -> Iterator[tuple[BatchHeader, bytes]]:
    offset = Offset(max(offsets.start, log.log_start_offset))
    while offset < offsets.stop:
        part = log.read(offset, _BYTES_MAX, end_offset=end, min_one_message=True)
        if not part.length:
            return
        for position, header in part.segment.batches_from(part.position, part.position + part.length):
            if header.base_offset < offsets.stop and header.record_count and not header.is_control:
                yield header, part.file.read(position, header.size)
        offset = part.next_offset


def _originals(
    header: BatchHeader, batch: bytes, offsets: range, allowance: WorkBudget
) -> dict[int, Original]:
    validate(batch, 0, header)  # the copy would get a new, valid checksum
    data = record_bytes(batch, 0, header, allowance)
    return {
        offset: Original(span.key_in(data), span.value_in(data))
        for span in find_spans(data, header.record_count)
        if (offset := header.base_offset + span.offset_delta) in offsets
    }
