"""The producer's I/O-free core, which batches records, builds requests and handles responses.

Each partition has at most one batch in flight, so retries can never reorder records. Meanwhile the next batch
keeps growing, which means that batches get larger as the load rises or the connection slows. An idempotent
producer's batches keep their sequence numbers across retries (KIP-98).
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ottla.client.core.call import error_code, topic_error
from ottla.client.core.cluster_view import NO_LEADER, ClusterView
from ottla.client.core.producer.batch import Batch, ProducerIdentity
from ottla.client.core.producer.partition_queue import PartitionQueue
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.core.producer.transactions import Transactions
from ottla.host.ports import Entropy
from ottla.net.backoff import Backoff
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import add_to_sequence
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.protocol.wire.messages.produce_response import PartitionProduceResponse, ProduceResponse

_STALE_METADATA = frozenset(
    {
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.LEADER_NOT_AVAILABLE,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.UNKNOWN_TOPIC_ID,
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.KAFKA_STORAGE_ERROR,
    }
)
_IDENTITY_LOST = frozenset(
    {
        ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
        ErrorCode.UNKNOWN_PRODUCER_ID,
        ErrorCode.INVALID_PRODUCER_EPOCH,
    }
)
_EPOCH_MAX = 0x7FFF
_MISSING = PartitionProduceResponse(error_code=ErrorCode.UNKNOWN_SERVER_ERROR)
"""Stands in for a partition that a response doesn't mention."""


class Written(NamedTuple):
    """A batch was written. `base_offset` is -1 if the broker didn't return one (acks=0 or a duplicate)."""

    batch: Batch
    base_offset: int


class Failed(NamedTuple):
    """A batch failed and will not be retried."""

    batch: Batch
    error: ApiError


Outcome = Written | Failed


class Send(NamedTuple):
    """The batches to send to a node in a single request."""

    node: int
    batches: tuple[Batch, ...]
    topic_ids: Mapping[str, bytes]
    """The topic ids at the time of the request, by name, since the metadata may change before the response
    arrives."""
    version_max: int | None = None
    """The highest Produce version to use."""


class ProducerCore:
    """Manages the batches that are being filled or sent. `now_ms` is always a monotonic time."""

    def __init__(
        self,
        settings: ProducerSettings,
        view: ClusterView,
        entropy: Entropy,
        transactions: Transactions | None = None,
    ) -> None:
        self._settings = settings
        self._view = view
        self._transactions = transactions
        self._entropy = entropy

        self._all_queues: dict[TopicPartition, PartitionQueue] = {}
        self._queues: dict[TopicPartition, PartitionQueue] = {}
        """The queues that currently contain batches."""
        self._identity: ProducerIdentity | None = None
        self._batch_size_max: dict[str, int] = {}
        """The batch size limit for each topic, as learned from batches that the brokers rejected as too
        large."""
        self._refusals: dict[TopicPartition, tuple[int, str]] = {}
        """The time and message of each partition's last error response, used to explain a timeout."""
        self._halted: dict[TopicPartition, ApiError] = {}
        """Partitions that accept no more records, each mapped to the error that its batches fail with."""
        self.last_batch_number = 0
        self.topics_to_refresh: set[str] = set()
        """Topics whose metadata needs refreshing. The caller is responsible for clearing the set."""

    @property
    def is_idle(self) -> bool:
        return not self._queues

    @property
    def buffered_bytes(self) -> int:
        """The total size of the records that haven't been written yet."""
        return sum(batch.size for queue in self._queues.values() for batch in queue.batches)

    @property
    def needs_identity(self) -> bool:
        """Whether InitProducerId must be sent before any records."""
        is_due = self._identity is None and self._transactions is None and bool(self._queues)
        return is_due and self._settings.is_idempotent

    def is_complete_up_to(self, batch_number: int) -> bool:
        """Return whether this batch and all earlier ones have been written or have failed."""
        return all(queue.batches[0].number > batch_number for queue in self._queues.values())

    def set_producer_id(self, producer_id: int, epoch: int) -> None:
        """Set the producer id and epoch from the InitProducerId response."""
        is_sending = self._transactions is not None and self._transactions.is_started and not self.is_idle
        assert not is_sending, "all batches in a transaction must have the same epoch"
        self._identity = ProducerIdentity(producer_id, epoch)

    def partitions_to_add(self) -> set[TopicPartition]:
        """Return the partitions that must be added to the transaction before their records are sent."""
        if self._transactions is None:
            return set()
        return {partition for partition in self._queues if not self._transactions.may_send(partition)}

    def queue(self, partition: TopicPartition) -> PartitionQueue:
        """Return a partition's queue, which stays the same object until `forget` is called.

        Append records to the queue's open batch, calling `add_batch` first if that batch is full.
        """
        queue = self._all_queues.get(partition)
        if queue is None:
            queue = self._all_queues[partition] = PartitionQueue(partition)
        return queue

    def forget(self, queues: Sequence[PartitionQueue]) -> None:
        """Release a deleted topic's empty queues.

        The sequence numbers are kept, because stale metadata can report an existing topic as deleted. If a
        number were then reused, the leader would drop the batch as a duplicate.
        """
        for queue in queues:
            assert not queue.batches, "only empty queues are released"
            del self._all_queues[queue.partition]
            self._batch_size_max.pop(queue.partition.topic, None)

    def add_batch(self, queue: PartitionQueue, now_ms: int) -> Batch:
        """Add an open batch.

        The batch may only grow beyond `batch.size` if the queue already has a batch in flight.
        """
        # Another thread may have chosen `queue` before `forget` ran, and a partition must never have two
        # queues.
        queue = self._all_queues.setdefault(queue.partition, queue)
        size_max = self._settings.batch_size
        if queue.in_flight:
            size_max = self._batch_size_max.get(queue.partition.topic, self._settings.max_request_size)

        self._queues[queue.partition] = queue
        batch = queue.add_batch(now_ms, size_max)
        batch.number = self.last_batch_number = self.last_batch_number + 1
        return batch

    def ready(self, now_ms: int, *, flush: bool = False) -> list[Send]:
        """Return the requests to send now, and mark their batches as in flight.

        A batch is sent if it is full, awaited or older than `linger.ms`. With `flush`, every batch is due.
        """
        if self.needs_identity:
            return []

        by_node: dict[int, list[PartitionQueue]] = {}
        for partition, queue in self._queues.items():
            if queue.in_flight or not self._is_due(queue, now_ms, flush=flush):
                continue
            if self._transactions is not None and not self._transactions.may_send(partition):
                continue

            leader = self._view.leader(partition)
            if leader == NO_LEADER:
                self.topics_to_refresh.add(partition.topic)
                queue.batches[0].not_before_ms = now_ms + self._settings.retry_backoff_ms
                continue
            by_node.setdefault(leader, []).append(queue)
        return [self._send(node, part) for node, queues in by_node.items() for part in self._divide(queues)]

    def request(self, send: Send) -> ProduceRequest:
        """Encode the request for `send`, whose batches must already be compressed."""
        settings = self._settings
        transactions = self._transactions
        topics: dict[str, list[PartitionProduceData]] = {}
        for batch in send.batches:
            data = batch.encode(settings.codec, transactional=transactions is not None)
            topics.setdefault(batch.partition.topic, []).append(
                PartitionProduceData(index=batch.partition.partition, records=data)
            )

        return ProduceRequest(
            transactional_id=None if transactions is None else transactions.transactional_id,
            acks=settings.required_acks,
            timeout_ms=settings.request_timeout_ms,
            topic_data=[
                TopicProduceData(name=name, topic_id=send.topic_ids[name], partition_data=partitions)
                for name, partitions in topics.items()
            ],
        )

    def next_deadline(self, now_ms: int) -> int | None:
        """Return the time at which `ready` or `expire` must be called next, or None."""
        timeout_ms = self._settings.delivery_timeout_ms
        times = [
            min(self._due_at(queue, now_ms), queue.batches[0].created_ms + timeout_ms)
            for queue in self._queues.values()
            if not queue.in_flight
        ]
        return min(times, default=None)

    def handle_response(self, send: Send, response: ProduceResponse | None, now_ms: int) -> list[Outcome]:
        """Handle a response (None if acks=0), and return the outcomes of its batches."""
        if response is None:
            return [self._written(batch, -1) for batch in send.batches]

        names = {id_: name for name, id_ in send.topic_ids.items()}
        results = {
            TopicPartition(topic.name or names.get(topic.topic_id, ""), result.index): result
            for topic in response.responses
            for result in topic.partition_responses
        }
        return [
            outcome
            for batch in send.batches
            for outcome in self._handle_result(batch, results.get(batch.partition, _MISSING), now_ms)
        ]

    def handle_disconnect(self, send: Send, now_ms: int) -> list[Outcome]:
        """Handle a connection that was lost before the response. The records may have been written."""
        self.topics_to_refresh.update(batch.partition.topic for batch in send.batches)
        return [
            outcome
            for batch in send.batches
            for outcome in self._retry_or_fail(batch, ErrorCode.NETWORK_EXCEPTION, None, now_ms)
        ]

    def handle_error(self, send: Send, error: ApiError, now_ms: int) -> list[Outcome]:
        """Handle an error that prevented the request from being sent."""
        return [
            outcome
            for batch in send.batches
            for outcome in self._retry_or_fail(batch, error.code, error.message, now_ms)
        ]

    def expire(self, now_ms: int) -> list[Outcome]:
        """Fail all records older than `delivery.timeout.ms`, including any that are in flight."""
        outcomes: list[Outcome] = []
        timeout = self._settings.delivery_timeout_ms
        for queue in list(self._queues.values()):
            while queue.batches and queue.batches[0].created_ms + timeout <= now_ms:
                batch = queue.batches[0]

                message = (
                    f"Expiring {batch.count} record(s) for {batch.partition}:"
                    f"{now_ms - batch.created_ms} ms has passed since batch creation"
                )
                refused_ms, reason = self._refusals.get(batch.partition, (-1, ""))
                if refused_ms >= batch.created_ms:
                    message += f". The last error was {reason}"
                outcomes.append(self._fail(batch, ErrorCode.REQUEST_TIMED_OUT, message))
        return outcomes

    def next_expiry(self) -> int | None:
        """Return the time at which the oldest batch expires, or None if there is none."""
        oldest_ms = min((queue.batches[0].created_ms for queue in self._queues.values()), default=None)
        return None if oldest_ms is None else oldest_ms + self._settings.delivery_timeout_ms

    def without_expired(self, send: Send) -> Send:
        """Return `send` without the batches that expired in flight.

        Call this before handling the request's result.
        """
        batches = tuple(batch for batch in send.batches if batch in self.queue(batch.partition).batches)
        return send._replace(batches=batches) if len(batches) < len(send.batches) else send

    def fail_all(self, error: ApiError) -> list[Outcome]:
        """Fail all records, including any that are in flight."""
        batches = [batch for queue in self._queues.values() for batch in queue.batches]
        return [self._fail(batch, error.code, str(error)) for batch in batches]

    def fail_waiting(self, error: ApiError) -> list[Outcome]:
        """Fail the records that are not in flight."""
        waiting = [
            batch for queue in self._queues.values() for batch in list(queue.batches)[queue.in_flight :]
        ]
        for batch in waiting:
            self._note_failure(batch, error)
            self._remove(batch)
        return [Failed(batch, error) for batch in waiting]

    def halt(self, failure: Failed) -> None:
        """Stop sending to a failed batch's partition, so that no later record overtakes that batch."""
        self._halted.setdefault(failure.batch.partition, failure.error)

    def fail_halted(self) -> list[Outcome]:
        """Fail any records that are queued for halted partitions. Call this before `ready`."""
        outcomes: list[Outcome] = []
        for partition, error in self._halted.items():
            queue = self.queue(partition)
            while queue.batches and not queue.in_flight:
                outcomes.append(self._fail(queue.batches[0], error.code, str(error)))
        return outcomes

    # --- sending a batch -------------------------------------------------------------------------

    def _is_due(self, queue: PartitionQueue, now_ms: int, *, flush: bool) -> bool:
        if queue.batches[0].not_before_ms > now_ms:
            return False
        return flush or self._due_at(queue, now_ms) <= now_ms

    def _due_at(self, queue: PartitionQueue, now_ms: int) -> int:
        batch = queue.batches[0]
        is_full = len(queue.batches) > 1 or batch.size >= self._settings.batch_size
        if batch.attempts or batch.awaited or is_full:
            return max(now_ms, batch.not_before_ms)
        return max(batch.created_ms + self._settings.linger_ms, batch.not_before_ms)

    def _divide(self, queues: list[PartitionQueue]) -> Iterator[list[PartitionQueue]]:
        """Split these queues' first batches into requests no larger than `max.request.size`."""
        part: list[PartitionQueue] = []
        size = 0
        for queue in queues:
            size += queue.batches[0].size
            if part and size > self._settings.max_request_size:
                yield part
                part = []
                size = queue.batches[0].size
            part.append(queue)
        yield part

    def _send(self, node: int, queues: list[PartitionQueue]) -> Send:
        assert all(queue.batches[0].count for queue in queues), "no empty batch is sent"
        for queue in queues:
            self._set_sequence(queue.batches[0])
            queue.mark_first_sent()

        batches = tuple(queue.batches[0] for queue in queues)
        topic_ids = {batch.partition.topic: self._view.topic_id(batch.partition.topic) for batch in batches}
        if self._transactions is None:
            return Send(node, batches, topic_ids)
        self._transactions.mark_started()
        return Send(node, batches, topic_ids, self._transactions.produce_version_max)

    def _set_sequence(self, batch: Batch) -> None:
        """Assign a sequence number for a batch's first attempt.

        Retries keep that number, even if the producer id has changed.
        """
        if self._identity is None or batch.identity is not None:
            return
        batch.identity = self._identity
        batch.sequence = self._identity.sequences.get(batch.partition, 0)

    # --- results ---------------------------------------------------------------------------------

    def _handle_result(self, batch: Batch, result: PartitionProduceResponse, now_ms: int) -> list[Outcome]:
        if not result.error_code:
            return [self._written(batch, result.base_offset)]

        code = error_code(result.error_code)
        if code is ErrorCode.DUPLICATE_SEQUENCE_NUMBER:
            return [self._written(batch, -1)]
        if code is ErrorCode.MESSAGE_TOO_LARGE and batch.count > 1:
            self._split(batch)
            return []

        self._refusals[batch.partition] = now_ms, f"{code.name}: {result.error_message or code.text}"
        return self._retry_or_fail(batch, code, result.error_message, now_ms)

    def _written(self, batch: Batch, base_offset: int) -> Outcome:
        if batch.identity is not None:
            assert batch.sequence == batch.identity.sequences.get(batch.partition, 0), "no gap in sequences"
            following = add_to_sequence(batch.sequence, batch.count)
            batch.identity.sequences[batch.partition] = following
        assert batch.attempts, "a written batch was sent"
        self._remove_first(batch)
        return Written(batch, base_offset)

    def _retry_or_fail(
        self, batch: Batch, code: ErrorCode, message: str | None, now_ms: int
    ) -> list[Outcome]:
        if code in _STALE_METADATA:
            self.topics_to_refresh.add(batch.partition.topic)

        settings = self._settings
        lost = settings.is_idempotent and self._transactions is None and code in _IDENTITY_LOST
        in_time = batch.created_ms + settings.delivery_timeout_ms > now_ms
        if (code.retriable or lost) and batch.attempts <= settings.retries and in_time:
            if lost:
                self._retire(batch.identity)
                batch.identity = None
            backoff = Backoff(settings.retry_backoff_ms, settings.retry_backoff_max_ms)
            batch.not_before_ms = now_ms + backoff.delay_ms(batch.attempts, self._entropy)
            self._queues[batch.partition].in_flight = False
            return []

        return [self._fail(batch, code, code.text if message is None else message)]

    def _fail(self, batch: Batch, code: ErrorCode, message: str) -> Outcome:
        error = topic_error(code, batch.partition.topic, message)
        self._note_failure(batch, error)
        self._remove_first(batch)
        return Failed(batch, error)

    def _note_failure(self, batch: Batch, error: ApiError) -> None:
        if self._transactions is not None:
            self._transactions.failure = ApiError(error.code, f"{batch.partition}: {error}")
        elif batch.attempts:
            # The broker may or may not have written this batch, so its sequence numbers can't be reused.
            self._retire(batch.identity)

    def _retire(self, identity: ProducerIdentity | None) -> None:
        """Bump the producer epoch, so that the broker rejects an abandoned request that arrives late."""
        if identity is not None and identity is self._identity:
            has_next = identity.epoch < _EPOCH_MAX
            self._identity = ProducerIdentity(identity.id, identity.epoch + 1) if has_next else None

    def _split(self, batch: Batch) -> None:
        queue = self._queues[batch.partition]
        queue.split_first()
        queue.in_flight = False
        self._batch_size_max[batch.partition.topic] = max(batch.size // 2, self._settings.batch_size)

    def _remove_first(self, batch: Batch) -> None:
        queue = self._queues[batch.partition]
        assert queue.batches[0] is batch, "batches complete in order"
        queue.in_flight = False
        self._remove(batch)

    def _remove(self, batch: Batch) -> None:
        queue = self._queues[batch.partition]
        queue.remove(batch)
        if not queue.batches:
            del self._queues[batch.partition]
