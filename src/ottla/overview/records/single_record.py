"""Reads or writes a single record."""

import asyncio
from collections.abc import Sequence
from typing import Final, Literal, NamedTuple

from ottla.client.core.admin.offsets import LATEST
from ottla.client.core.call import raise_error
from ottla.client.core.cluster_view import NO_LEADER
from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.client.core.consumer.record import RawRecord
from ottla.client.runtime.ports import wall_ms
from ottla.overview.findings import NotFound
from ottla.overview.records.scanning.chunks import HEADERS_MAX
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.scanning.opening import check_partition
from ottla.overview.text import Text
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.murmur2 import partition_for_key
from ottla.protocol.records.batch import batches
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord, UnsupportedCompression
from ottla.protocol.records.records import Header, Record
from ottla.protocol.wire.messages.fetch_response import PartitionData
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)

_ATTEMPTS: Final = 3
_WRITE_TIMEOUT_S: Final = 10
_UNCERTAIN: Final = (
    ErrorCode.REQUEST_TIMED_OUT,
    ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
)
"""The errors after which the record may or may not have been written."""


class Found(NamedTuple):
    """A record, and the state of its transaction if it has one."""

    record: RawRecord
    transaction: Literal["committed", "aborted", "open"] | None


async def read_record(leaders: Leaders, partition: int, offset: int) -> Found:
    """Read the record at an offset. Raises NotFound (with the reason), ReadRefused or ApiError."""
    check_partition(leaders, partition)
    name = TopicPartition(leaders.topic.name, partition)
    data = await fetch_partition(leaders, partition, offset, is_committed_only=False)
    header = next((first for _, first in batches(data.records or b"")), None)

    if header is None:
        end = (await leaders.offsets([partition], LATEST)).get(partition)
        if end is not None and offset >= end.offset:
            raise NotFound(Text("No message has been written at this offset yet."))
        raise NotFound(Text("The message has been deleted."))
    if header.is_control and header.base_offset == offset:
        raise NotFound(Text("This offset holds a transaction marker, not a message."))

    record = await asyncio.to_thread(_record_at, name, data, offset, is_committed_only=False)
    if record is None:
        raise NotFound(Text("Log compaction has removed the message."))
    if not header.is_transactional:
        return Found(record, None)

    data = await fetch_partition(leaders, partition, offset, is_committed_only=True)
    if offset >= data.last_stable_offset:
        return Found(record, "open")
    is_committed = await asyncio.to_thread(_record_at, name, data, offset, is_committed_only=True)
    return Found(record, "committed" if is_committed else "aborted")


async def write_record(
    leaders: Leaders,
    *,
    key: bytes | None,
    value: bytes | None,
    headers: Sequence[Header] = (),
    partition: int | None = None,
) -> tuple[int, int]:
    """Write a record at most once, and return its partition and offset. Raises ReadRefused or ApiError.

    If `partition` is omitted, a keyed record goes to the same partition that Kafka's producer would choose.
    """
    now_ms = wall_ms()
    partition = _choose_partition(leaders, key, now_ms) if partition is None else partition
    check_partition(leaders, partition)

    batch = build_batch([Record(0, now_ms, key, value, tuple(headers))])
    data = TopicProduceData(
        name=leaders.topic.name, partition_data=[PartitionProduceData(index=partition, records=batch)]
    )
    request = ProduceRequest(acks=-1, timeout_ms=_WRITE_TIMEOUT_S * 1000, topic_data=[data])

    if not await leaders.offsets([partition], LATEST):  # wait for a leader, since the write isn't retried
        raise _unavailable(partition)
    response = await leaders.request(leaders.leader(partition), request, _WRITE_TIMEOUT_S + 1)
    result = response and response.responses[0].partition_responses[0]
    if result is None or result.error_code in _UNCERTAIN:
        raise ReadRefused(
            Text("The broker has not confirmed the message. Look for it before you send it again.")
        )

    reasons = [error.batch_index_error_message for error in result.record_errors]
    raise_error(result.error_code, next(iter(reasons), result.error_message))
    return partition, result.base_offset


def has_usual_partition(leaders: Leaders, record: RawRecord) -> bool:
    """Return whether `write_record` would choose the record's partition.

    It might not, for example because librdkafka uses a different hash function.
    """
    return record.key is None or _choose_partition(leaders, record.key, 0) == record.partition


def _choose_partition(leaders: Leaders, key: bytes | None, now_ms: int) -> int:
    partitions = leaders.topic.partitions
    if key is not None:
        return partition_for_key(key, len(partitions) or 1)
    available = [partition for partition in partitions if leaders.leader(partition) != NO_LEADER] or [0]
    return available[now_ms % len(available)]


async def fetch_partition(
    leaders: Leaders, partition: int, offset: int, *, is_committed_only: bool
) -> PartitionData:
    """Fetch from one partition, retrying if its leader fails. Raises ReadRefused or ApiError."""
    for attempt in range(1, _ATTEMPTS + 1):
        fetched = await leaders.fetch({partition: offset}, is_committed_only=is_committed_only)
        if (data := fetched.get(partition)) is not None:
            if data.error_code == ErrorCode.CORRUPT_MESSAGE:
                raise _damaged()
            end = data.last_stable_offset if is_committed_only else data.high_watermark
            if data.records or data.error_code or offset >= end:  # otherwise tiered storage timed out
                return data
        await leaders.refresh(attempt)
    raise _unavailable(partition)


def _record_at(
    name: TopicPartition, data: PartitionData, offset: int, *, is_committed_only: bool
) -> RawRecord | None:
    fetched = FetchedPartition(
        name, data, offset, read_committed=is_committed_only, check_crcs=True, headers_max=HEADERS_MAX
    )
    try:
        return next((record for record in fetched.next_records()[:1] if record.offset == offset), None)
    except (CorruptBatch, InvalidRecord, UnsupportedCompression):
        raise _damaged() from None


def _damaged() -> ReadRefused:
    return ReadRefused(Text("The data at this offset is damaged."))


def _unavailable(partition: int) -> ReadRefused:
    return ReadRefused(Text("Partition {partition} is unavailable. Try again later.", partition=partition))
