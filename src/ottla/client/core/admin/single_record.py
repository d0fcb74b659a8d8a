"""Reads one record without a consumer."""

from ottla.client.core.call import Call, Node, raise_error
from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord, UnsupportedCompression
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.fetch_response import FetchResponse

_BYTES_MAX = 65536
"""Fetch size. It leaves room for transaction markers before the record."""
_HEADERS_MAX = 2**19
"""The maximum number of headers to decode at once.

Without a limit, a small compressed batch could expand to 30 million headers.
"""
_BY_NAME_MAX = 12
"""The last version of Fetch with topic names instead of ids."""


def record_at(
    node: int, partition: TopicPartition, offset: int, *, read_committed: bool = False
) -> Call[tuple[RawRecord | None, int]]:
    """Return the first record at or after `offset`, and the offset up to which it has read.

    The record is None if the response has none.

    A response covers at most one segment, so more records can follow. `node` must lead the partition. Raises
    KafkaError, also for damaged data.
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
            raise KafkaError(f"The data in {partition} at offset {offset} is damaged.") from None

    return Call("fetch", Node(node), request, read, _BY_NAME_MAX)
