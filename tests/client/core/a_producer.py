"""A test producer with a fake clock and canned broker responses."""

from typing import Any, NamedTuple

from ottla.client.core.producer.batch import record_size
from ottla.client.core.producer.producer import Failed, Outcome, ProducerCore, Send
from ottla.client.core.producer.settings import ProducerSettings
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import BatchHeader, batches
from ottla.protocol.records.compression import Codec
from ottla.protocol.wire.messages.produce_response import (
    PartitionProduceResponse,
    ProduceResponse,
    TopicProduceResponse,
)
from tests.client.core.clusters import a_view, topic_id
from tests.support.fixed_jitter import FixedJitter

T0, T1, T2 = (TopicPartition("t", index) for index in range(3))


class Delivered(NamedTuple):
    """A record was written."""

    ticket: int
    partition: TopicPartition
    offset: int


class NotDelivered(NamedTuple):
    """A record failed."""

    ticket: int
    partition: TopicPartition
    code: ErrorCode
    message: str


Result = Delivered | NotDelivered


class AProducer:
    """A producer in a cluster where node 1 leads t-0 and t-1, and node 2 leads t-2."""

    def __init__(self, *, idempotent: bool = False, linger_ms: int = 5, **settings: Any) -> None:
        self.view = a_view({"t": [1, 1, 2]})
        self.settings = ProducerSettings(enable_idempotence=idempotent, linger_ms=linger_ms, **settings)
        self.core = ProducerCore(self.settings, self.view, FixedJitter())
        self.now_ms = 1_000
        self._tickets = 0

    def append(self, partition: TopicPartition = T0, value: bytes = b"value") -> int:
        """Add a record and return its ticket."""
        queue, size = self.core.queue(partition), record_size(None, value, ())
        batch = queue.open if size <= queue.open.room else self.core.add_batch(queue, self.now_ms)
        batch.append(0, None, value, (), size)
        self._tickets += 1
        batch.tickets.append((batch.count - 1, self._tickets))
        return self._tickets

    def ready(self, *, flush: bool = False) -> list[Send]:
        return self.core.ready(self.now_ms, flush=flush)

    def sent(self) -> Send:
        """Return the only request to send."""
        (send,) = self.ready(flush=True)
        return send

    def respond(
        self,
        send: Send,
        code: ErrorCode = ErrorCode.NONE,
        base_offset: int = 0,
        message: str | None = None,
    ) -> list[Result]:
        """Handle a response with the same result for all partitions of `send`."""
        responses = [
            PartitionProduceResponse(
                index=each.partition.partition,
                error_code=code,
                base_offset=base_offset,
                error_message=message,
            )
            for each in send.batches
        ]
        topic = TopicProduceResponse(name="", topic_id=topic_id("t"), partition_responses=responses)
        return self.receive(send, ProduceResponse(responses=[topic]))

    def receive(self, send: Send, response: ProduceResponse | None) -> list[Result]:
        return _by_record(self.core.handle_response(send, response, self.now_ms))

    def disconnect(self, send: Send) -> list[Result]:
        return _by_record(self.core.handle_disconnect(send, self.now_ms))

    def expire(self) -> list[Result]:
        return _by_record(self.core.expire(self.now_ms))


def _by_record(outcomes: list[Outcome]) -> list[Result]:
    """Return the result of each record instead of each batch."""
    found: list[Result] = []
    for outcome in outcomes:
        partition = outcome.batch.partition
        for index, ticket in outcome.batch.tickets:
            assert isinstance(ticket, int)
            if isinstance(outcome, Failed):
                found.append(NotDelivered(ticket, partition, outcome.error.code, str(outcome.error)))
            else:
                base = outcome.base_offset
                found.append(Delivered(ticket, partition, base if base < 0 else base + index))
    return found


def header(producer: AProducer, send: Send) -> BatchHeader:
    """Return the header of the only batch in `send`."""
    for batch in send.batches:
        batch.compress(Codec.NONE, None)
    (topic,) = producer.core.request(send).topic_data
    (data,) = topic.partition_data
    assert data.records is not None
    ((_, found),) = batches(data.records)
    return found
