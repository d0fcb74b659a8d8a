"""Finds offsets by timestamp."""

from collections.abc import Mapping
from typing import NamedTuple

from ottla.client.core.call import Call, Node, error_code
from ottla.client.core.consumer.protocol import by_topic
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.protocol.wire.messages.list_offsets_response import ListOffsetsResponse

LATEST = -1
EARLIEST = -2
MAX_TIMESTAMP = -3
EARLIEST_LOCAL = -4
LATEST_TIERED = -5
EARLIEST_PENDING_UPLOAD = -6
"""The special timestamp values that ListOffsets accepts."""
_CONSUMER = -1
_DEBUGGING_CONSUMER = -2


class FoundOffset(NamedTuple):
    """The first record at or after the requested timestamp. `offset` is -1 if there is none.

    Java: `ListOffsetsResult.ListOffsetsResultInfo`.
    """

    offset: int
    timestamp: int
    leader_epoch: int
    error: ErrorCode


def list_offsets(
    node: int,
    timestamps: Mapping[TopicPartition, int],
    *,
    read_committed: bool = False,
    of_any_replica: bool = False,
    includes_history_check: bool = False,
    timeout_ms: int = 0,
) -> Call[dict[TopicPartition, FoundOffset]]:
    """Look up offsets in the partitions that `node` leads.

    With `of_any_replica`, `node` may also be a follower, and LATEST is its log end offset.
    """
    request = ListOffsetsRequest(
        replica_id=_DEBUGGING_CONSUMER if of_any_replica else _CONSUMER,
        isolation_level=int(read_committed),
        timeout_ms=timeout_ms,
        include_history_check=includes_history_check,
        topics=[
            ListOffsetsTopic(
                name=topic,
                partitions=[
                    ListOffsetsPartition(
                        partition_index=index, timestamp=timestamps[TopicPartition(topic, index)]
                    )
                    for index in indexes
                ],
            )
            for topic, indexes in by_topic(timestamps).items()
        ],
    )
    return Call("listOffsets", Node(node), request, _read_offsets)


def _read_offsets(response: ListOffsetsResponse) -> dict[TopicPartition, FoundOffset]:
    return {
        TopicPartition(topic.name, result.partition_index): FoundOffset(
            result.offset, result.timestamp, result.leader_epoch, error_code(result.error_code)
        )
        for topic in response.topics
        for result in topic.partitions
    }
