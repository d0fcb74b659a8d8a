"""Fast path for produce requests that differ from the previous one on their connection only in the batch.

A producer of one partition sends the same bytes before each batch: version, client id, acks, topic and
partition. The connection keeps these bytes with the partition and a template of the response. A repeat then
costs one comparison, without decoding and encoding. Repeats that arrive together are appended with one write.
The partition may differ too, within its topic, because librdkafka sends a request for each partition.

All other requests take the general path in `apis/data/produce.py`: those before version 7 (without zstd),
with several partitions or acks other than 1 and -1, those that must wait for a transaction coordinator, those
that the partition refuses, and those whose records take long to check.
"""

from collections.abc import Sequence
from functools import partial
from struct import Struct

from ottla.protocol.authorization import Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset, ProducerIdAndEpoch
from ottla.protocol.records.batch import (
    HEADER_SIZE,
    NO_TIMESTAMP,
    TRANSACTIONAL_FLAG,
    read_header,
    set_base_offset,
)
from ottla.protocol.records.work import WorkBudgetExceeded
from ottla.protocol.topics import is_internal
from ottla.protocol.wire.messages.produce_request import ProduceRequest
from ottla.protocol.wire.messages.produce_response import (
    PartitionProduceResponse,
    ProduceResponse,
    TopicProduceResponse,
)
from ottla.protocol.wire.primitives import Reader
from ottla.server.core.log.append_refused import AppendRefused
from ottla.server.core.log.config import FOREVER
from ottla.server.core.log.origin import Origin
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.core.state_machine.now import Now
from ottla.server.network.pause_reasons import PauseReason
from ottla.server.network.receive_buffers import SIZE_BYTES
from ottla.server.network.waiting_responses import ResponseFrame
from ottla.server.requests.context import RequestContext
from ottla.server.requests.data.current_leader import add_leaders
from ottla.server.requests.fast.template import AFTER_CORRELATION, CORRELATION_AT, MARKED, ResponseTemplate
from ottla.server.requests.transactional_writes import is_in_transaction
from ottla.server.runtime.partitions.partition import ALL_IN_SYNC, Partition

_CLIENT = Origin.CLIENT  # reading an enum member costs as much as a call
_ZSTD_FROM = 7
_FLEXIBLE_FROM = 9
_TOPIC_IDS_FROM = 13
_ATTRIBUTES_LOW_BYTE = 22
_INT32 = Struct(">i").unpack_from
_BASE_OFFSET = Struct(">q").unpack_from
"""Reads the base offset of a batch, which must be 0 on this path.

`append` resets the base offset to 0 after a refusal, which would hide an invalid value.
"""
_ACKS_AND_TIMEOUT_BYTES = 6
_INDEX_BYTES = 4
_NO_ERROR = b"\0\0"
_TAGS = b"\0\0\0"
"""The last bytes of a flexible request: no tags for the partition, the topic and the request."""

RUN_MAX = 64
"""Maximum number of repeated requests in one write.

The number is limited because after a refused request, the following requests are parsed a second time.
"""

Repeat = tuple[bytes, memoryview, int]
"""A repeated request: its correlation id, its batch, and the position after its frame."""


class RepeatedProduce:
    """The last simple produce request of one connection. Valid while this broker leads the partition."""

    __slots__ = (
        "_acl_version",
        "_api",
        "_authorizer",
        "_clock",
        "_context",
        "_counts",
        "_flexible",
        "_frame_bytes_max",
        "_parts",
        "_prefix",
        "_records_at",
        "_template",
        "_timeout_ms",
        "_topic",
        "_transactional_id",
        "acks",
        "partition",
    )
    gathers = True

    def __init__(
        self,
        frame: memoryview,
        request: ProduceRequest,
        context: RequestContext,
        partition: Partition,
    ) -> None:
        prefix_end = _prefix_end(frame, context)
        self._parts = Struct(f">i4s4s{prefix_end - AFTER_CORRELATION}s").unpack_from
        self._api = bytes(frame[:CORRELATION_AT])
        self._prefix = bytes(frame[AFTER_CORRELATION:prefix_end])
        self._records_at = SIZE_BYTES + prefix_end
        self.acks = request.acks
        self._timeout_ms = request.timeout_ms
        self._transactional_id = request.transactional_id
        self._flexible = context.version >= _FLEXIBLE_FROM
        self.partition = partition
        self._context = context
        self._clock = context.clock
        self._frame_bytes_max = context.connection.frame_bytes_max
        self._counts = context.request_metrics["Produce", context.version]
        self._authorizer = context.authorizer
        self._acl_version = 0 if self._authorizer is None else self._authorizer.version
        topic = request.topic_data[0]
        self._topic = topic.name, topic.topic_id
        self._template: ResponseTemplate | None = None
        """The template of the response, or None until the first repeat, because many requests never repeat.
        """

    def handle(self, data: memoryview, start: int) -> tuple[int, ResponseFrame | Deferred[ResponseFrame]]:
        """Append all repeats from `start` on with one write.

        Return the position of the next request, and the response.
        """
        first = self.repeat(data, start) or self._repeat_in_other_partition(data, start)
        if first is None:
            return start, None
        started_s = self._clock.mono_s()
        now = self._clock.now_at(started_s)
        if first[2] == len(data) or len(run := self._run(data, first)) == 1:
            return self.append(start, first, now, started_s)
        return self._append_run(start, run, now, started_s)

    def _repeat_in_other_partition(self, data: memoryview, start: int) -> Repeat | None:
        """Switch to the partition of the request at `start`, and return that request as a repeat.

        This works only if the request differs from the cached request in nothing but partition and batch.
        """
        if start + self._records_at >= len(data):
            return None
        prefix = self._parts(data, start)[3]
        if prefix == self._prefix or prefix[:-_INDEX_BYTES] != self._prefix[:-_INDEX_BYTES]:
            return None
        (index,) = _INT32(prefix, len(prefix) - _INDEX_BYTES)
        partition, _ = self._context.broker.partitions.find_leader(*self._topic, index)
        if partition is None:
            return None
        self.partition = partition
        self._prefix = prefix
        if self._template is not None:
            self._template.set_before_numbers(prefix[-_INDEX_BYTES:] + _NO_ERROR)
        return self.repeat(data, start)

    def response(
        self,
        correlation: bytes,
        first: int,
        last: int,
        append_time: int,
        now: Now,
        request_bytes: int,
        started_s: float,
    ) -> ResponseFrame | Deferred[ResponseFrame]:
        """Count a request whose batch starts at offset `first`, and return its response.

        The response is due when offset `last` is committed.
        """
        template = self._template or self._create_template()
        response = template.filled(correlation, first, append_time, self.partition.log.log_start_offset)
        if self.partition.replica.high_watermark <= last and self._must_wait():
            committed = self._defer_response(Offset(last + 1), response, [correlation], now)
            return self._counts.record_pending(committed, request_bytes, started_s)
        self._counts.record_repeat(response, request_bytes, started_s)
        return response

    def _must_wait(self) -> bool:
        return self.acks == ALL_IN_SYNC or self.partition.log.must_flush

    def _defer_response(
        self, end: Offset, response: bytes, correlations: list[bytes], now: Now
    ) -> Deferred[ResponseFrame]:
        if self.acks == ALL_IN_SYNC:
            deferred = self.partition.wait_committed(end, now.mono_ms + self._timeout_ms, now)
        else:
            deferred = self.partition.wait_flushed()
        return deferred.then(partial(self._check_commit, self.partition, response, correlations))

    def _check_commit(
        self, partition: Partition, response: bytes, correlations: list[bytes], error: ErrorCode
    ) -> bytes:
        """Return `response`, or error responses if the records were not committed in time."""
        if not error.value:
            return response
        self._counts.errors[error] += len(correlations)
        return self._error_frames(partition, correlations, error)

    def append(
        self, start: int, repeat: Repeat, now: Now, started_s: float
    ) -> tuple[int, ResponseFrame | Deferred[ResponseFrame]]:
        """Append a single repeat. This costs a third less than `append_run` with one batch."""
        correlation, batch, end = repeat
        try:
            first, last, _, append_time, _, _ = self.partition.append(batch, now, _CLIENT, self.acks)
        except (AppendRefused, WorkBudgetExceeded, OSError):
            set_base_offset(batch, 0)  # the log may have set the offset before it refused the batch
            return start, None
        request_bytes = end - start - SIZE_BYTES
        return end, self.response(correlation, first, last, append_time, now, request_bytes, started_s)

    def _append_run(
        self, start: int, repeats: list[Repeat], now: Now, started_s: float
    ) -> tuple[int, ResponseFrame | Deferred[ResponseFrame]]:
        offsets = append_run(self.partition, repeats, now, self.acks)
        if not offsets:
            return start, None
        log_start = self.partition.log.log_start_offset
        filled = (self._template or self._create_template()).filled
        correlations = [correlation for correlation, _, _ in repeats[: len(offsets)]]
        responses = b"".join(
            [
                filled(correlation, first, NO_TIMESTAMP, log_start)
                for correlation, first in zip(correlations, offsets, strict=True)
            ]
        )
        end = repeats[len(offsets) - 1][2]
        request_bytes = end - start - len(offsets) * SIZE_BYTES
        if not self.partition.is_committed and self._must_wait():
            committed = self._defer_response(self.partition.log.log_end_offset, responses, correlations, now)
            return end, self._counts.record_pending(committed, request_bytes, started_s, len(offsets))
        self._counts.record(responses, request_bytes, started_s, len(offsets))
        return end, responses

    def _run(self, data: memoryview, first: Repeat) -> list[Repeat]:
        """Return `first` and the repeats after it, at most `RUN_MAX`."""
        repeats = [first]
        repeat = self.repeat(data, first[2])
        while repeat is not None and len(repeats) < RUN_MAX:
            repeats.append(repeat)
            repeat = self.repeat(data, repeat[2])
        return repeats

    def repeat(self, data: memoryview, start: int) -> Repeat | None:
        """Return the repeat at `start`. None if it is incomplete or must take the general path."""
        if self.partition.leader is None or self.partition.log.config.flush_messages != FOREVER:
            return None
        if self._authorizer is not None and self._authorizer.version != self._acl_version:
            return None
        at = start + self._records_at
        if at >= len(data):
            return None
        size, api, correlation, prefix = self._parts(data, start)
        end = after = start + SIZE_BYTES + size
        if prefix != self._prefix or api != self._api or end > len(data) or size > self._frame_bytes_max:
            return None
        if self._flexible:
            end -= len(_TAGS)
            if end - at <= HEADER_SIZE or data[end] or data[end + 1] or data[end + 2]:
                return None
            begin, length = _read_compact_length(data, at)
        elif end - at > HEADER_SIZE:
            begin = at + 4
            length = _INT32(data, at)[0]
        else:
            return None
        if length != end - begin or length < HEADER_SIZE or _BASE_OFFSET(data, begin)[0]:
            return None
        batch = data[begin:end]
        if data[begin + _ATTRIBUTES_LOW_BYTE] & TRANSACTIONAL_FLAG and not self._is_in_transaction(batch):
            return None
        return correlation, batch, after

    def _is_in_transaction(self, batch: memoryview) -> bool:
        """Return whether the partition is known to be part of the batch's transaction."""
        header = read_header(batch)
        producer = ProducerIdAndEpoch(header.producer_id, header.producer_epoch)
        return is_in_transaction(self._transactional_id, producer, self.partition, self._context)

    def _error_frames(self, partition: Partition, correlations: list[bytes], error: ErrorCode) -> bytes:
        """Return a response with `error` for each request."""
        refused = self._encode(partition, error, -1, -1, -1)
        responses = bytearray()
        for correlation in correlations:
            refused[CORRELATION_AT:AFTER_CORRELATION] = correlation
            responses += refused
        return bytes(responses)

    def _create_template(self) -> ResponseTemplate:
        self._template = ResponseTemplate(self._encode(self.partition, ErrorCode.NONE, *MARKED))
        return self._template

    def _encode(
        self, partition: Partition, error: ErrorCode, offset: int, append_time: int, log_start: int
    ) -> bytearray:
        name, topic_id = self._topic
        result = PartitionProduceResponse(
            index=partition.topic_partition.partition,
            error_code=error,
            base_offset=offset,
            log_append_time_ms=append_time,
            log_start_offset=log_start,
        )
        topic = TopicProduceResponse(name=name, topic_id=topic_id, partition_responses=[result])
        response = ProduceResponse(responses=[topic])
        if error is not ErrorCode.NONE:
            add_leaders(response, self._context)
        frame = bytearray(9 if self._flexible else 8)
        response.write(frame, self._context.version)
        frame[:CORRELATION_AT] = (len(frame) - 4).to_bytes(4, "big")
        return frame


def _read_compact_length(data: memoryview, at: int) -> tuple[int, int]:
    """Return the position after the varint at `at`, and the length that it means. Reads at most 4 bytes."""
    byte = data[at]
    value = byte & 0x7F
    shift = 7
    while byte > 0x7F:
        if shift > 21:
            return at, -1
        at += 1
        byte = data[at]
        value |= (byte & 0x7F) << shift
        shift += 7
    return at + 1, value - 1


def append_run(partition: Partition, repeats: Sequence[Repeat], now: Now, required_acks: int) -> list[int]:
    """Append batches up to the first that must take the general path. Return their first offsets."""
    batches = [batch for _, batch, _ in repeats]
    try:
        return partition.append_run(batches, now, required_acks)
    except (AppendRefused, OSError):
        for batch in batches:
            set_base_offset(batch, 0)
        return []


def remember(frame: memoryview, request: ProduceRequest, context: RequestContext) -> RepeatedProduce | None:
    """Return the handled request if its repeats can take the fast path, else None."""
    if context.version < _ZSTD_FROM or PauseReason.WORKER in context.connection.pause_reasons:
        return None
    if request.acks not in (1, ALL_IN_SYNC):
        return None
    if len(request.topic_data) != 1 or len(request.topic_data[0].partition_data) != 1:
        return None
    topic = request.topic_data[0]
    partition, _ = context.broker.partitions.find_leader(
        topic.name, topic.topic_id, topic.partition_data[0].index
    )
    if partition is None or is_internal(partition.topic_partition.topic):
        return None
    if partition.log.config.flush_messages != FOREVER:
        return None
    transactional_id = request.transactional_id
    if transactional_id is not None and not context.authorize(
        Operation.WRITE, Resource(ResourceType.TRANSACTIONAL_ID, transactional_id)
    ):
        return None
    if not context.authorize_topic(Operation.WRITE, partition.topic_partition.topic):
        return None
    return RepeatedProduce(frame, request, context, partition)


def _prefix_end(frame: memoryview, context: RequestContext) -> int:
    """Return the position after the partition index, in a request for one partition.

    The size of the decoded records can't be used to compute the position, because the handler may have
    recompressed the records.
    """
    source = Reader(frame, context.header.body_at)
    if context.version >= _FLEXIBLE_FROM:
        read_string = source.compact_nullable_string
        read_count = source.unsigned_varint
    else:
        read_string = source.nullable_string
        read_count = source.int32
    read_string()  # the transactional id
    source.take(_ACKS_AND_TIMEOUT_BYTES)
    read_count()
    read_topic = source.uuid if context.version >= _TOPIC_IDS_FROM else read_string
    read_topic()
    read_count()
    return source.at + _INDEX_BYTES
