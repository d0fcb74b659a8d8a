"""Reads a single record without creating a consumer."""

from ottla.client.core.call import Call, Node, raise_error
from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord, UnsupportedCompression
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.fetch_response import FetchResponse

_BYTES_MAX = 65536
"""The fetch size, which leaves room for any transaction markers that precede the record."""
_HEADERS_MAX = 2**19
"""The maximum number of headers to decode at once.

Without a limit, a small compressed batch could expand to 30 million headers.
"""
_BY_NAME_MAX = 12
"""The last version of Fetch that identifies topics by name rather than by id."""


def fetch_record_at(
    node: int, partition: TopicPartition, offset: int, *, read_committed: bool = False
) -> Call[tuple[RawRecord | None, int]]:
    """Return the first record at or after `offset`, and the offset that the read reached.

    The record is None if the response didn't contain one. A response covers at most one segment, so there may
    still be later records.

    `node` must be the partition's leader. Raises KafkaError if the fetch fails or the data is corrupt.
    """
    wanted = FetchPartition(
        partition=partition.partition, fetch_offset=offset, partition_max_bytes=_BYTES_MAX
    )
    request = FetchRequest(
        max_bytes=_BYTES_MAX,
        isolation_level=int(read_committed),
        topics=[FetchTopic(topic=partition.topic, partitions=[wanted])],
    )

    def read(response: FetchResponse) -> tuple[RawRecord | None, int]:
        raise_error(response.error_code)
        data = response.responses[0].partitions[0]
        raise_error(data.error_code)

        fetched = FetchedPartition(
            partition, data, offset, read_committed=read_committed, check_crcs=True, headers_max=_HEADERS_MAX
        )
        try:
            return next(iter(fetched.next_records()), None), fetched.position
        except (CorruptBatch, InvalidRecord, UnsupportedCompression):
            raise KafkaError(f"The data in {partition} at offset {offset} is corrupt.") from None

    return Call("fetch", Node(node), request, read, _BY_NAME_MAX)
