"""A fast path for produce requests that match the previous one on their connection, apart from the batch.

A producer that writes to one partition sends the same bytes before every batch: the version, client id, acks,
topic and partition. The connection remembers these bytes, along with the partition and a response template,
so a repeat costs a single comparison, with no decoding or encoding. Repeats that arrive together are appended
in one write. A repeat may also be for another partition in the same topic, because librdkafka sends a
separate request for each partition.

Every other request takes the general path in `apis/data/produce.py`. That includes requests that predate
version 7 (and zstd), cover several partitions, use acks other than 1 or -1, have to wait for a transaction
coordinator, are rejected by the partition, or contain records that are slow to validate.
"""

from collections.abc import Sequence
from functools import partial
from struct import Struct
from typing import Final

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
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.origin import Origin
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

_CLIENT: Final = Origin.CLIENT  # an enum member lookup costs as much as a function call
_ZSTD_FROM: Final = 7
_FLEXIBLE_FROM: Final = 9
_TOPIC_IDS_FROM: Final = 13
_ATTRIBUTES_LOW_BYTE: Final = 22
_INT32: Final = Struct(">i").unpack_from
_BASE_OFFSET: Final = Struct(">q").unpack_from
"""Reads a batch's base offset, which must be 0 on this path.

After a rejection, `append` resets the base offset to 0, which would hide an invalid value.
"""
_ACKS_AND_TIMEOUT_BYTES: Final = 6
_INDEX_BYTES: Final = 4
_NO_ERROR: Final = b"\0\0"
_TAGS: Final = b"\0\0\0"
"""The last bytes of a flexible request: empty tag lists for the partition, the topic and the request."""

RUN_MAX: Final = 64
"""The maximum number of repeated requests in one write.

The number is limited because, when one request is rejected, all the requests after it have to be parsed
again.
"""

Repeat = tuple[bytes, memoryview, int]
"""A repeated request: its correlation id, its batch, and the position after its frame."""


class RepeatedProduce:
    """A connection's last simple produce request, valid while this broker leads the partition."""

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
        """The response template. It isn't created until the first repeat, because many requests are never
        repeated."""

    def handle(self, data: memoryview, start: int) -> tuple[int, ResponseFrame | Deferred[ResponseFrame]]:
        """Append all the repeats from `start` onwards in one write.

        Return the position of the next request, along with the response.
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
        """Switch to the partition that the request at `start` is for, and return the request as a repeat.

        This only works if the request matches the cached one in everything but its partition and batch.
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

        The response is sent once offset `last` is committed.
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
            set_base_offset(batch, 0)  # the log may have set the offset before rejecting the batch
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
        """Return `first` and the repeats that follow it, up to `RUN_MAX` in total."""
        repeats = [first]
        repeat = self.repeat(data, first[2])
        while repeat is not None and len(repeats) < RUN_MAX:
            repeats.append(repeat)
            repeat = self.repeat(data, repeat[2])
        return repeats

    def repeat(self, data: memoryview, start: int) -> Repeat | None:
        """Return the repeat at `start`, or None if it is incomplete or must take the general path."""
        if self.partition.leader is None:
            return None
        if self._authorizer is not None and self._authorizer.version != self._acl_version:
            return None

        records_start = start + self._records_at
        if records_start >= len(data):
            return None
        size, api, correlation, prefix = self._parts(data, start)
        end = frame_end = start + SIZE_BYTES + size
        if prefix != self._prefix or api != self._api or end > len(data) or size > self._frame_bytes_max:
            return None

        if self._flexible:
            end -= len(_TAGS)
            if end - records_start <= HEADER_SIZE or data[end] or data[end + 1] or data[end + 2]:
                return None
            begin, length = _read_compact_length(data, records_start)
        elif end - records_start > HEADER_SIZE:
            begin = records_start + 4
            length = _INT32(data, records_start)[0]
        else:
            return None

        if length != end - begin or length < HEADER_SIZE or _BASE_OFFSET(data, begin)[0]:
            return None
        batch = data[begin:end]
        if data[begin + _ATTRIBUTES_LOW_BYTE] & TRANSACTIONAL_FLAG and not self._is_in_transaction(batch):
            return None
        return correlation, batch, frame_end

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
    """Read the compact length at `at`, and return the position after it and the decoded length.

    At most four bytes are read. If the varint is longer, the length is -1.
    """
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
    """Append batches, stopping at the first one that must take the general path.

    Return the first offset of each batch that was appended.
    """
    batches = [batch for _, batch, _ in repeats]
    try:
        return partition.append_run(batches, now, required_acks)
    except (AppendRefused, OSError):
        for batch in batches:
            set_base_offset(batch, 0)
        return []


def remember(frame: memoryview, request: ProduceRequest, context: RequestContext) -> RepeatedProduce | None:
    """Remember a handled request for the fast path. Return None if the request isn't eligible."""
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

    transactional_id = request.transactional_id
    if transactional_id is not None and not context.authorize(
        Operation.WRITE, Resource(ResourceType.TRANSACTIONAL_ID, transactional_id)
    ):
        return None
    if not context.authorize_topic(Operation.WRITE, partition.topic_partition.topic):
        return None
    return RepeatedProduce(frame, request, context, partition)


def _prefix_end(frame: memoryview, context: RequestContext) -> int:
    """Return the position just after the partition index, in a single-partition request.

    We can't work this out from the size of the decoded records, because the handler may have recompressed
    them.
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
