"""Deletes the oldest records in a partition (KIP-107)."""

from collections.abc import Mapping
from typing import NamedTuple

from ottla.client.core.call import Call, Node, error_code
from ottla.client.core.consumer.protocol import by_topic
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.delete_records_request import (
    DeleteRecordsPartition,
    DeleteRecordsRequest,
    DeleteRecordsTopic,
)
from ottla.protocol.wire.messages.delete_records_response import DeleteRecordsResponse

_TIMEOUT_MS = 30_000


class DeletedRecords(NamedTuple):
    """The result for one partition. `low_watermark` is the lowest log start offset among its replicas.

    Java: `DeletedRecords`.
    """

    low_watermark: int
    error: ErrorCode


def delete_records(
    node: int, offsets: Mapping[TopicPartition, int]
) -> Call[dict[TopicPartition, DeletedRecords]]:
    """Delete the records before the given offsets, in partitions that `node` leads.

    An offset of -1 means the high watermark.
    """
    topics = [
        DeleteRecordsTopic(
            name=topic,
            partitions=[
                DeleteRecordsPartition(partition_index=index, offset=offsets[TopicPartition(topic, index)])
                for index in indexes
            ],
        )
        for topic, indexes in by_topic(offsets).items()
    ]
    return Call(
        "deleteRecords",
        Node(node),
        DeleteRecordsRequest(topics=topics, timeout_ms=_TIMEOUT_MS),
        _read_deleted_records,
    )


def _read_deleted_records(response: DeleteRecordsResponse) -> dict[TopicPartition, DeletedRecords]:
    return {
        TopicPartition(topic.name, result.partition_index): DeletedRecords(
            result.low_watermark, error_code(result.error_code)
        )
        for topic in response.topics
        for result in topic.partitions
    }
