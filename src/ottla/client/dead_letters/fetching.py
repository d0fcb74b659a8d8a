"""Reads committed records at given offsets, without a consumer. All functions raise KafkaError."""

from collections.abc import AsyncIterator, Iterable
from math import inf
from typing import Final, NamedTuple

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import EARLIEST
from ottla.client.core.call import Node, error_code, raise_error
from ottla.client.core.cluster_view import TopicView
from ottla.client.core.consumer.damage import DECODING_ERRORS, damage_error
from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import DeadLetter, LetterId
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.fetch_response import PartitionData

_BY_NAME_MAX: Final = 12
"""The last Fetch version that identifies topics by name rather than by id."""
_FETCH_BYTES: Final = 2**18
_DECODED_BYTES_MAX: Final = 2**22
_HEADERS_MAX: Final = 2**19
_ATTEMPTS: Final = 5


class Fetched(NamedTuple):
    """The records from one fetch, along with the partition's current offsets."""

    records: list[RawRecord]
    next_offset: int
    log_start_offset: int
    last_stable_offset: int
    high_watermark: int


async def find_topic(cluster: Cluster, name: str) -> TopicView | None:
    """Return a topic's current metadata, or None if the topic doesn't exist."""
    topic = (await cluster.refresh([name])).topics.get(name)
    if topic is None or topic.error == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        cluster.view.topics.pop(name, None)
        return None
    if topic.error == ErrorCode.TOPIC_AUTHORIZATION_FAILED:
        raise ApiError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, f"Not authorized to access topics: [{name}]")
    if topic.error:
        raise ApiError(error_code(topic.error), f"The topic {name} is invalid or unavailable.")
    return topic


async def fetch(
    cluster: Cluster, partition: TopicPartition, offset: int, wait_ms: int = 0, *, last_offset: float = inf
) -> Fetched:
    """Fetch records starting at `offset`, or at the start of the log if `offset` is out of range.

    Batches after `last_offset` may be left out, to save decoding them.
    """
    for failures in range(1, _ATTEMPTS + 1):
        data = await _request(cluster, partition, offset, wait_ms)
        if data is None:
            await cluster.back_off(failures)
            await cluster.refresh([partition.topic])
        elif data.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
            offset = (await find_offsets(cluster, {partition: EARLIEST})).complete()[partition].offset
        else:
            if data.error_code != ErrorCode.CORRUPT_MESSAGE:  # decoding reports it, with the offset
                raise_error(data.error_code)
            return _decode(partition, data, offset, last_offset)

    raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, f"The partition {partition} is unavailable.")


async def fetch_letters(
    cluster: Cluster, topic: str, ids: Iterable[LetterId]
) -> AsyncIterator[tuple[LetterId, DeadLetter | None]]:
    """Yield each id with its dead letter, or with None if the dead letter has been deleted.

    Pass the ids in ascending order, so that one fetch can serve several of them.
    """
    ids = list(ids)
    last_offsets = {id_.partition: id_.offset for id_ in ids}
    cached: dict[tuple[int, int], RawRecord] = {}
    for id_ in ids:
        if id_ not in cached and id_.partition in cluster.view.partitions_of(topic):
            partition = TopicPartition(topic, id_.partition)
            last_offset = max(id_.offset, last_offsets[id_.partition])
            fetched = await fetch(cluster, partition, id_.offset, last_offset=last_offset)
            cached = {(record.partition, record.offset): record for record in fetched.records}
        yield id_, DeadLetter(cached[id_]) if id_ in cached else None


async def _request(
    cluster: Cluster, partition: TopicPartition, offset: int, wait_ms: int
) -> PartitionData | None:
    """Send one fetch request to the leader. Returns None after a retriable error."""
    wanted = FetchPartition(
        partition=partition.partition, fetch_offset=offset, partition_max_bytes=_FETCH_BYTES
    )
    request = FetchRequest(
        max_wait_ms=wait_ms,
        min_bytes=1,
        isolation_level=1,
        topics=[FetchTopic(topic=partition.topic, partitions=[wanted])],
    )

    try:
        channel = await cluster.channel(Node(cluster.view.leader(partition)))
        response = await cluster.send(
            channel,
            request,
            version=min(_BY_NAME_MAX, channel.connection.version_of(request)),
            timeout_s=(cluster.settings.request_timeout_ms + wait_ms) / 1000,
        )
    except Disconnected:
        return None

    data: PartitionData | None = next(
        (data for topic in response.responses for data in topic.partitions), None
    )
    if data is None or data.error_code in (ErrorCode.NONE, ErrorCode.CORRUPT_MESSAGE):
        return data
    return None if error_code(data.error_code).retriable else data


def _decode(partition: TopicPartition, data: PartitionData, offset: int, last_offset: float) -> Fetched:
    batches = FetchedPartition(
        partition, data, offset, read_committed=True, check_crcs=True, headers_max=_HEADERS_MAX
    )
    records: list[RawRecord] = []
    size = 0

    try:
        while (
            size < _DECODED_BYTES_MAX and batches.position <= last_offset and (more := batches.next_records())
        ):
            records += more
            size += sum(map(size_of, more))
    except DECODING_ERRORS as error:
        raise damage_error(partition, f"Offset {batches.position}", error) from error

    return Fetched(
        records=records,
        next_offset=batches.position,
        log_start_offset=data.log_start_offset,
        last_stable_offset=data.last_stable_offset,
        high_watermark=data.high_watermark,
    )


def size_of(record: RawRecord) -> int:
    """Estimate how much memory a record uses, in bytes."""
    parts = (record.key, record.value, *(value for _, value in record.headers))
    return sum(100 + len(part or b"") for part in parts)
