"""Finds out when a record was written."""

from ottla.client.core.call import Call, Node, raise_error
from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.fetch_response import FetchResponse

_BYTES_MAX = 65536
"""Enough for the markers of transactions that may stand before the record."""
_BY_NAME_MAX = 12
"""The last version of Fetch with topic names instead of ids."""


def record_time(node: int, partition: TopicPartition, offset: int) -> Call[tuple[int | None, int]]:
    """Return the timestamp of the first record at or after `offset`, and the offset up to which it has read.

    The timestamp is None if the response has no record. It has at most one segment, so more can follow.
    `node` must lead the partition. Raises ApiError.
    """
    wanted = FetchPartition(
        partition=partition.partition, fetch_offset=offset, partition_max_bytes=_BYTES_MAX
    )
    request = FetchRequest(
        max_bytes=_BYTES_MAX, topics=[FetchTopic(topic=partition.topic, partitions=[wanted])]
    )

    def read(response: FetchResponse) -> tuple[int | None, int]:
        raise_error(response.error_code)
        data = response.responses[0].partitions[0]
        raise_error(data.error_code)
        fetched = FetchedPartition(partition, data, offset, read_committed=False, check_crcs=True)
        return next((record.timestamp for record in fetched.next_records()), None), fetched.position

    return Call("fetch", Node(node), request, read, _BY_NAME_MAX)
