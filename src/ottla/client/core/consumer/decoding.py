"""Decodes the records of a batch for an application, as fast as plain Python allows.

For damaged data, it calls `records.spans`, which is slower but finds out what is wrong.
"""

from collections.abc import Iterator

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import LOG_APPEND_TIME, BatchHeader
from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.records import read_headers, read_varlong, spans

_AT_ONCE = 500
"""Records to decode before the application gets them. This takes about a millisecond."""

_NULL = 1
"""The encoded size of a missing key or value."""


def decoded(
    data: bytes, header: BatchHeader, partition: TopicPartition, headers_max: int | None = None
) -> Iterator[list[RawRecord]]:
    """Yield the records in `data`, the uncompressed records of a batch. Raises InvalidRecord.

    `headers_max` limits the headers of each list. Two bytes can be a header, which takes 64 in memory.
    """
    at, remaining = 0, header.record_count
    while remaining > 0:
        count = min(remaining, _AT_ONCE)
        try:
            found, at = _decode(data, at, count, header, partition, headers_max)
        except (IndexError, _Damaged):
            found, at = [], -1
        remaining -= count
        if at < 0 or (not remaining and at != len(data)):
            _raise_error(data, header)
        yield found


class _Damaged(Exception):
    """The sizes in a record do not match."""


def _decode(  # noqa: C901  # a function for each part would take twice as long
    data: bytes,
    at: int,
    count: int,
    header: BatchHeader,
    topic_partition: TopicPartition,
    headers_left: int | None,
) -> tuple[list[RawRecord], int]:
    """Decode `count` records from position `at` on. Returns them and the position after them.

    Encoded numbers are doubled, so that the last bit can say whether they are negative. Those of one or two
    bytes are read inline.
    """
    topic, partition = topic_partition
    base_offset, base_timestamp, epoch = header.base_offset, header.base_timestamp, header.leader_epoch
    timestamp_type = header.timestamp_type
    found: list[RawRecord] = []
    new, record_class, append = tuple.__new__, ConsumerRecord, found.append
    for _ in range(count):
        size = data[at]
        at += 1
        if size >= 0x80:
            if (more := data[at]) < 0x80:
                size, at = size + (more << 7) - 0x80, at + 1
            else:
                size, at = _read_doubled(data, at - 1)
        end = at + (size >> 1)
        timestamp = data[at + 1]
        at += 2
        if timestamp & 0x81:  # long or negative
            if not timestamp & 1 and (more := data[at]) < 0x80:
                timestamp, at = timestamp + (more << 7) - 0x80, at + 1
            else:
                timestamp, at = _read_doubled(data, at - 1)
        offset = data[at]
        at += 1
        if offset >= 0x80:
            if (more := data[at]) < 0x80:
                offset, at = offset + (more << 7) - 0x80, at + 1
            else:
                offset, at = _read_doubled(data, at - 1)
        size = data[at]
        at += 1
        if size == _NULL:
            key = None
        else:
            if size >= 0x80:
                size, at = _read_doubled(data, at - 1)
            key = data[at : (at := at + (size >> 1))]
        size = data[at]
        at += 1
        if size == _NULL:
            value = None
        else:
            if size >= 0x80:
                if (more := data[at]) < 0x80:
                    size, at = size + (more << 7) - 0x80, at + 1
                else:
                    size, at = _read_doubled(data, at - 1)
            value = data[at : (at := at + (size >> 1))]
        if data[at]:
            if (
                headers_left is not None
                and (headers_left := headers_left - (_read_doubled(data, at)[0] >> 1)) < 0
            ):
                raise InvalidRecord("The records have too many headers")
            headers = read_headers(data, at, end)
        elif at + 1 == end:
            headers = ()
        else:
            raise _Damaged
        at = end
        append(
            new(  # takes half the time of `ConsumerRecord(…)`
                record_class,
                (
                    topic,
                    partition,
                    base_offset + (offset >> 1),
                    base_timestamp + (timestamp >> 1),
                    key,
                    value,
                    headers,
                    timestamp_type,
                    epoch,
                    None,
                ),
            )
        )
    if timestamp_type == LOG_APPEND_TIME:
        found = [record._replace(timestamp=header.max_timestamp) for record in found]
    return found, at


def _read_doubled(data: bytes, at: int) -> tuple[int, int]:
    """Return twice the number at position `at`, and the position after it."""
    first = data[at]
    if first & 0x81 == 0x80 and (second := data[at + 1]) >= 0x80 and (third := data[at + 2]) < 0x80:
        # Fast path for a positive number of three bytes, which is common in large batches.
        return first - 0x80 + (second - 0x80 << 7) + (third << 14), at + 3
    number, at = read_varlong(data, at)
    return 2 * number, at


def _raise_error(data: bytes, header: BatchHeader) -> None:
    for _ in spans(data, header.record_count):
        continue
    raise InvalidRecord("Found invalid record structure")
