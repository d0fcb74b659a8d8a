"""Reads records from the log to copy them."""

import logging
from typing import Final

from ottla.protocol.ids import Offset
from ottla.protocol.records.records import Record, records
from ottla.server.core.log.readable_log import UNREADABLE, ReadableLog

_log = logging.getLogger("org.apache.kafka.server.share.dlq.ShareGroupDLQRecordFetcher")
_BYTES_MAX: Final = 1_048_576


def read_records(log: ReadableLog, first: int, last: int, high_watermark: Offset) -> dict[int, Record]:
    """Return the records from `first` to `last` by offset, without those that can't be read."""
    found: dict[int, Record] = {}
    offset = Offset(max(first, log.log_start_offset))
    try:
        while offset <= last:
            part = log.read(offset, _BYTES_MAX, end_offset=high_watermark, min_one_message=True)
            if not part.length:
                break
            data = part.file.read(part.position, part.length)
            for position, header in part.segment.batches_from(part.position, part.position + part.length):
                if not header.is_control:
                    for record in records(data, position - part.position, header):
                        if first <= record.offset <= last:
                            found[record.offset] = record
            offset = part.next_offset
    except (OSError, *UNREADABLE) as error:
        _log.warning("Unable to read records at offset %d. Skipping it. %s", offset, error)
    return found
