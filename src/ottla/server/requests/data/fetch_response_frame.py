"""Encodes fetch responses, moving records straight from the log files into the socket or the frame.

The generated message class would make an extra copy of the records, and that copy accounts for a third of the
total cost of a 1 MiB response. Instead, the class encodes the response without any records, and this module
inserts them. The records in small responses are still copied, because at that size copying is cheaper.
"""

from collections.abc import Callable
from struct import Struct
from typing import Final

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.frame_memory import FrameMemory
from ottla.protocol.wire.headers import RequestHeader
from ottla.protocol.wire.messages.fetch_response import (
    AbortedTransaction,
    EpochEndOffset,
    FetchableTopicResponse,
    FetchResponse,
    NodeEndpoint,
    PartitionData,
)
from ottla.protocol.wire.primitives import Bytes, put_unsigned_varint
from ottla.server.core.replication.fetch_sessions import FetchResult
from ottla.server.requests.context import RequestContext
from ottla.server.requests.data.current_leader import leader_endpoints, set_leaders
from ottla.server.requests.data.large_frame import Part, read_slice, send_or_copy, size_of

_FLEXIBLE_FROM: Final = 12
_HEAD: Final = Struct(">ii")
_INT32: Final = Struct(">i")
COPIED_MAX: Final = 64 * 1024
"""Records up to this total size in bytes are simply copied into the response, which is cheaper when they are
small.

`FrameMemory` only reuses buffers that are larger than this.
"""
_LEADERS_FROM: Final = 16
_NOT_LEADER: Final[frozenset[int]] = frozenset(
    {ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH}
)
_UNFOUND: Final = frozenset(
    {
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.UNKNOWN_TOPIC_ID,
        ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    }
)
"""For these errors, the list of aborted transactions is empty rather than null, as in Kafka."""


class _EncodedPartition(PartitionData):
    """A partition's entry in a response, which is encoded once and written many times."""

    __slots__ = ("_encoded",)

    def __init__(self, data: PartitionData, version: int) -> None:
        self.error_code = data.error_code
        self._encoded = bytearray()
        data.write(self._encoded, version)

    def write(self, out: bytearray, version: int) -> None:
        out += self._encoded


class EncodedResult(FetchResult):
    """An idle partition's result, pre-encoded for one API version.

    The partition's offsets are stored only in the encoded `entry`.
    """

    __slots__ = ("entry",)

    def __init__(self, result: FetchResult, version: int) -> None:
        assert result.slice is None, "records are never repeated"
        super().__init__(result.requested)
        self.entry = _EncodedPartition(_partition(result), version)


class FileBackedResponse:
    """A fetch response without its records, which are inserted from the log when it is encoded."""

    __slots__ = ("_idle_socket", "_memory", "errors", "response", "results")

    def __init__(
        self,
        response: FetchResponse,
        results: list[FetchResult],
        memory: FrameMemory,
        idle_socket: Callable[[], int | None],
    ) -> None:
        """`results` are in the response's order, and `idle_socket` is a method of the client's connection."""
        self.response = response
        self.results = results
        self.errors = [result.error for result in results if result.error]
        self._memory = memory
        self._idle_socket = idle_socket

    def encode(self, header: RequestHeader) -> tuple[int, Bytes]:
        """Encode the frame. Return the number of bytes already sent, and the bytes that remain to be sent."""
        if sum([result.size for result in self.results]) <= COPIED_MAX:
            return 0, self._encode_with_copy(header)

        is_consumer = any(result.traffic is not None for result in self.results)
        return send_or_copy(self._parts(header), self._idle_socket(), self._memory, is_consumer=is_consumer)

    def _encode_with_copy(self, header: RequestHeader) -> bytearray:
        results = iter(self.results)
        for topic in self.response.responses:
            for partition in topic.partitions:
                log_slice = next(results).slice
                if log_slice is not None:
                    partition.records = read_slice(log_slice)

        out = bytearray(_HEAD.pack(0, header.correlation_id))
        if header.version >= _FLEXIBLE_FROM:
            out.append(0)
        self.response.write(out, header.version)
        _INT32.pack_into(out, 0, len(out) - 4)
        return out

    def _parts(self, header: RequestHeader) -> list[Part]:
        """Split the frame into the log slices that hold the records, and the encoded bytes around them."""
        version = header.version
        flexible = version >= _FLEXIBLE_FROM
        parts: list[Part] = []
        topics = self.response.responses
        self.response.responses = []

        out = first = bytearray(9 if flexible else 8)
        self.response.write(out, version)
        # Remove the empty topic list. In flexible versions, the list is followed by the tags, which we save
        # for the end of the frame.
        end = out[-1:] if flexible else b""
        del out[-(2 if flexible else 4) :]
        _put_count(out, len(topics), flexible)

        results = iter(self.results)
        for topic in topics:
            partitions = topic.partitions
            topic.partitions = []
            topic.write(out, version)
            del out[-(2 if flexible else 4) :]
            _put_count(out, len(partitions), flexible)

            for partition in partitions:
                partition.write(out, version)
                log_slice = next(results).slice
                if log_slice is not None:
                    # Replace the empty records field with the length of the real records.
                    del out[-(2 if flexible else 4) :]
                    _put_count(out, log_slice.length, flexible)
                    parts += out, log_slice
                    out = bytearray(b"\0" if flexible else b"")
            if flexible:
                out.append(0)

        parts.append(out + end)
        _HEAD.pack_into(first, 0, size_of(parts) - 4, header.correlation_id)
        return parts


def _put_count(out: bytearray, count: int, flexible: bool) -> None:
    if flexible:
        put_unsigned_varint(out, count + 1)
    else:
        out += _INT32.pack(count)


def build_fetch_response(
    context: RequestContext, session_id: int, results: list[FetchResult]
) -> FileBackedResponse:
    """Build a response from `results`, grouping consecutive results for the same topic."""
    response = FetchResponse(session_id=session_id)
    topic: FetchableTopicResponse | None = None

    for result in results:
        requested = result.requested
        if topic is None or topic.topic_id != requested.topic_id or topic.topic != requested.topic:
            topic = FetchableTopicResponse(topic=requested.topic, topic_id=requested.topic_id)
            response.responses.append(topic)
        topic.partitions.append(result.entry if isinstance(result, EncodedResult) else _partition(result))

    built = FileBackedResponse(response, results, context.frame_memory, context.connection.idle_socket)
    if built.errors and context.version >= _LEADERS_FROM:
        _add_leaders(response, context)
    return built


def _add_leaders(response: FetchResponse, context: RequestContext) -> None:
    """Add the current leader to the errors for partitions that another broker leads (KIP-951)."""
    leaders: set[int] = set()
    for topic in response.responses:
        failed = [
            (partition.partition_index, partition)
            for partition in topic.partitions
            if partition.error_code in _NOT_LEADER
        ]
        if failed:
            leaders |= set_leaders(context.image.topics.by_id(topic.topic_id), failed, _NOT_LEADER)
    if leaders:
        response.node_endpoints = leader_endpoints(leaders, context, NodeEndpoint)


def _aborted(result: FetchResult) -> list[AbortedTransaction] | None:
    if result.aborted is None:
        return None
    return [
        AbortedTransaction(producer_id=producer, first_offset=first) for producer, first in result.aborted
    ]


def _partition(result: FetchResult) -> PartitionData:
    data = PartitionData(
        partition_index=result.requested.partition,
        error_code=result.error,
        high_watermark=result.high_watermark,
        last_stable_offset=result.last_stable_offset,
        log_start_offset=result.log_start_offset,
        records=b"",
    )

    if result.error not in _UNFOUND:
        data.aborted_transactions = _aborted(result)
    if result.preferred_replica is not None:
        data.preferred_read_replica = result.preferred_replica
    if result.diverging is not None:
        data.diverging_epoch = EpochEndOffset(epoch=result.diverging[0], end_offset=result.diverging[1])
    return data
