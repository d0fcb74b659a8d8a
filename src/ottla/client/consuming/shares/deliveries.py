"""Fetches a share consumer's records, and sends their acknowledgements."""

import asyncio
import logging
import math
from collections import defaultdict
from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from typing import Any, NamedTuple

from ottla.client.configuring.arguments import check_ranges
from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.loop_yielder import LoopYielder
from ottla.client.consuming.record_queue import partition_of
from ottla.client.consuming.shares.membership import ShareMembership
from ottla.client.consuming.shares.queue import Delivery, Lock, Place, ReplaySession, ShareQueue
from ottla.client.core.call import Node, RetriableError, error_code, topic_error
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.consumer.share_session import Acknowledgement, ShareSession
from ottla.client.core.consumer.share_settings import ShareConsumerSettings
from ottla.client.runtime.background import Background
from ottla.client.topic import UndecodableRecord
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicIdPartition, TopicPartition
from ottla.protocol.wire.messages.share_acknowledge_response import ShareAcknowledgeTopicResponse

_log = logging.getLogger("ottla.client")
_ACKNOWLEDGE_INTERVAL_S = 1
_CLOSED = "The consumer is closed. Create another one."
_SESSION_LOST = frozenset(
    {
        ErrorCode.SHARE_SESSION_NOT_FOUND,
        ErrorCode.INVALID_SHARE_SESSION_EPOCH,
        ErrorCode.SHARE_SESSION_LIMIT_REACHED,
    }
)


class AcknowledgedOffsets(NamedTuple):
    """The outcome of the acknowledgements that were sent for one partition."""

    partition: TopicPartition
    offsets: Sequence[int]
    error: ApiError | None
    """The error, if the acknowledgements failed. In that case the records may be redelivered."""


class Interceptor(NamedTuple):
    """Takes records as they arrive, so that the application doesn't see them."""

    claims: Callable[[RawRecord], bool]
    """Called with each record, possibly without its content."""
    receive: Callable[[RawRecord], None]


class ShareDeliveries:
    """Manages the undecoded records that the brokers have locked for this consumer.

    The asyncio API and the blocking API share this queue.
    """

    def __init__(
        self, cluster: Cluster, settings: ShareConsumerSettings, membership: ShareMembership
    ) -> None:
        self._cluster = cluster
        self._settings = settings
        self._membership = membership
        self._background = Background(self.fail)
        self._changed = membership.changed

        self._sessions: dict[int, ShareSession] = {}
        """Share sessions by node id."""
        self._request_locks: defaultdict[int, asyncio.Lock] = defaultdict(asyncio.Lock)
        """A FIFO lock per node id, because a session allows only one request at a time.

        Fetches and acknowledgements wait in the same queue, so neither can starve the other.
        """
        self._fetching_nodes: set[int] = set()
        """Nodes with a fetch that is queued or in flight."""
        self._working_nodes: set[int] = set()
        """Nodes whose last fetch succeeded for every partition. A new group's start offset is set by its
        first fetch."""

        self._arrived = ShareQueue()
        self._yielder = LoopYielder()
        self._lock_ms = 0
        """The acquisition lock timeout, as reported by the last fetch response."""
        self._extending: set[Place] = set()
        """Records whose locks are being renewed automatically, rather than at the application's request."""
        self._acknowledge_due_s = 0.0
        self.delivered_records = 0
        self._delivered: dict[TopicPartition, dict[int, Delivery]] = {}
        """Records that the application has received but not yet acknowledged, by partition and offset."""
        self._renewed: dict[Place, Delivery] = {}
        """Records to redeliver to the application once the broker has renewed their locks."""

        self.on_acknowledged: Callable[[Sequence[AcknowledgedOffsets]], None] | None = None
        """Called after a broker accepts or rejects acknowledgements."""
        self.interceptor: Interceptor | None = None
        self.intercepted_count = 0
        """The number of records that `interceptor` has claimed but not yet finished."""
        self._pending: Exception | None = None
        cluster.on_refused_credentials = self.raise_once
        self.failure: Exception | None = RuntimeError(
            "The consumer is not started. Use `async with ShareConsumer(...) as consumer:`"
        )

    @property
    def obstacle(self) -> str:
        """The reason that records can't be fetched right now, or "" if they can."""
        if obstacle := self._membership.obstacle:
            return obstacle
        nodes = self._membership.by_leader().keys() - self._working_nodes.copy()
        return f"The consumer is waiting for a fetch from node {min(nodes)} to succeed." if nodes else ""

    def start(self, watch: Coroutine[Any, Any, None]) -> None:
        """Join the group, and run `watch` until `close`."""
        self.failure = None
        self._background.start(watch)
        self._membership.start(self._background)

    def fail(self, error: Exception) -> None:
        """Raise `error` whenever the application waits for a record."""
        self.failure = error
        self._changed.set()

    def raise_once(self, error: Exception) -> None:
        """Raise `error` in the application's next call, unless an earlier error is pending."""
        self._pending = self._pending or error
        self._changed.set()

    def raise_pending(self) -> None:
        error = self._pending
        self._pending = None
        if error is not None:
            raise error

    async def poll(self, max_records: int, timeout_ms: int | None) -> list[RawRecord]:
        """Accept the records already delivered, and return the next ones, or [] after `timeout_ms`."""
        check_ranges(max_records=max_records, timeout_ms=timeout_ms)

        self.acknowledge_all(Acknowledgement.ACCEPT)
        if self._renewed:
            await self.send_acknowledgements()

        await self._prepare_delivery(max_records)
        now_s = asyncio.get_running_loop().time()
        if self._arrived and now_s >= self._acknowledge_due_s:  # locks may expire before the next fetch
            self._acknowledge_due_s = now_s + _ACKNOWLEDGE_INTERVAL_S
            self._background.start(self._try_to_acknowledge())

        with suppress(TimeoutError):
            async with asyncio.timeout(None if timeout_ms is None else timeout_ms / 1000):
                while not self._arrived:
                    await self._fetch()

        records: list[RawRecord] = []
        while self._arrived and len(records) < max_records and (not records or self._arrived[0].is_in_memory):
            records.append(self._deliver())
        return records

    def add_replay(self, record: RawRecord) -> "asyncio.Future[Acknowledgement]":
        """Queue a replayed dead letter, and return a future for its acknowledgement."""
        session = ReplaySession()
        partition = TopicIdPartition(self._cluster.view.topic_id(record.topic), record.partition)
        self._arrived.append(Delivery(record, session, partition, Lock(math.inf, math.inf)))
        self._changed.set()
        return session.acknowledged

    def requeue(self, records: Sequence[RawRecord]) -> None:
        """Requeue these records for the next `poll`, because they never reached the application."""
        for record in reversed(records):
            delivery = self._delivered.get(partition_of(record), {}).pop(record.offset, None)
            if delivery is not None:
                self._arrived.appendleft(delivery)

    def handle_decode_error(
        self, records: Sequence[RawRecord], decoded_count: int, error: BaseException
    ) -> bool:
        """Handle an error from decoding a polled record, and return whether the caller should raise it.

        If earlier records were decoded successfully, the application receives those first, and the next
        `poll` raises the error.
        """
        if not isinstance(error, Exception):  # a cancellation
            self.requeue(records)
            return True

        is_rejected = not decoded_count and isinstance(error, UndecodableRecord)
        if is_rejected:
            self.acknowledge(records[0], Acknowledgement.REJECT)
        self.requeue(records[decoded_count + is_rejected :])
        return not decoded_count

    async def wait(self) -> None:
        """Wait until `take` can return a record. Raises the consumer's errors."""
        await self._prepare_delivery(1)
        while not self._arrived:
            await self._fetch()

    def take(self) -> Iterator[RawRecord]:
        """Yield the records that are ready, without accepting earlier ones. Then the caller must `wait`."""
        now_s = asyncio.get_running_loop().time()
        # `wait` resolves each of these conditions.
        while self._arrived and self._pending is None and not self._arrived.needs_renewal(1, now_s):
            self._arrived[0] = self._arrived[0]._replace(has_handler=True)
            yield self._deliver()

    def owns(self, record: RawRecord) -> bool:
        """Return whether this delivery of the record is still unacknowledged."""
        delivery = self._delivered.get(partition_of(record), {}).get(record.offset)
        return delivery is not None and delivery.record is record

    def unhandled_offsets(self) -> dict[TopicPartition, int]:
        """Return the first delivered or queued offset in each partition."""
        delivered = (delivery for by_offset in self._delivered.values() for delivery in by_offset.values())
        records = [delivery.record for delivery in (*delivered, *self._arrived)]
        return {partition_of(record): record.offset for record in reversed(records)}

    def may_start(self, record: RawRecord) -> bool:
        """Return False while records on their last delivery are being saved as dead letters.

        A handler that crashed in the meantime would lose those records.
        """
        return not self.intercepted_count

    def working(self, record: RawRecord | None = None) -> AbstractContextManager[None]:
        """Do nothing, because share group rebalances don't wait for handlers."""
        return nullcontext()

    def finish(self, records: Sequence[RawRecord], error: Exception | None = None) -> None:
        """Accept records, or reject them because of `error`."""
        for record in filter(self.owns, records):  # the handler may have acknowledged some already
            # Don't reject a replay, or the brokers might write a second dead letter to their own queue.
            is_accepted = error is None or record.is_replay
            self.acknowledge(record, Acknowledgement.ACCEPT if is_accepted else Acknowledgement.REJECT)

    async def acknowledge_periodically(self, pending_records: Callable[[], list[RawRecord]]) -> None:
        """Send acknowledgements periodically, until cancelled.

        Acknowledgements can't wait for the next fetch, because the locks may have expired by then. This
        method also renews the locks on any records that the processor hasn't finished.
        """
        while True:
            await asyncio.sleep(min(_ACKNOWLEDGE_INTERVAL_S, self._lock_ms / 4000 or math.inf))
            self._background.start(self._acknowledge_and_renew(pending_records))

    async def _acknowledge_and_renew(self, pending_records: Callable[[], list[RawRecord]]) -> None:
        # With nothing to acknowledge, this call would only delay the renewals until the current fetch ends.
        if any(session.has_acknowledgements for session in self._sessions.values()):
            await self._try_to_acknowledge()  # sent separately, because the group may forbid renewals

        now_s = asyncio.get_running_loop().time()
        has_renewals = False
        for record in pending_records():
            delivered = self._delivered.get(partition_of(record), {})
            delivery = delivered.get(record.offset)
            if delivery and delivery.lock.renew_s <= now_s < delivery.lock.end_s:
                delivered[record.offset] = delivery._replace(lock=Lock(math.inf, delivery.lock.end_s))
                self._renew(delivery)
                has_renewals = True

        if has_renewals:
            await self._try_to_acknowledge()

    def _renew(self, delivery: Delivery) -> None:
        self._extending.add(delivery.place)
        delivery.session.acknowledge(*delivery.place, Acknowledgement.RENEW)

    async def _prepare_delivery(self, count: int) -> None:
        """Renew the locks on queued records, and drop any records whose locks have expired.

        This runs only when the application asks for records, so a hung application does not keep its locks.
        """
        await self._yielder.yield_if_due()
        self.raise_pending()
        now_s = asyncio.get_running_loop().time
        if not self._arrived.needs_renewal(count, now_s()):
            return

        await self._try_to_acknowledge()  # sent separately, because the group may forbid renewals
        self._arrived.start_renewal(now_s())
        for delivery in self._arrived:
            self._renew(delivery)
        await self._try_to_acknowledge()
        self._arrived.keep(lambda delivery: now_s() < delivery.lock.end_s)

    async def _try_to_acknowledge(self) -> None:
        try:
            await self.send_acknowledgements()
        except ApiError as error:
            _log.warning("Records may be delivered again, because their acknowledgement failed: %s", error)

    async def close(self) -> None:
        """Release all unacknowledged records, and leave the group."""
        self.fail(RuntimeError(_CLOSED))
        await self._background.stop()

        self.acknowledge_all(Acknowledgement.RELEASE)
        for delivery in (*self._arrived, *self._renewed.values()):
            delivery.session.acknowledge(delivery.partition, delivery.record.offset, Acknowledgement.RELEASE)
        self._arrived.clear()
        self._renewed.clear()

        for node in self._sessions:
            with suppress(ApiError):  # already reported to `on_acknowledged`
                await self._acknowledge_at(node, close=True)
        with suppress(Disconnected, RetriableError):
            await self._membership.leave()
        self.raise_pending()

    def acknowledge(self, record: ConsumerRecord[Any, Any], kind: Acknowledgement) -> None:
        """Add an acknowledgement to the next request. Raises ValueError."""
        kind = Acknowledgement(kind)
        waiting = self._delivered.get(TopicPartition(record.topic, record.partition), {})
        delivery = waiting.pop(record.offset, None)
        if delivery is None:
            raise ValueError("This record was already acknowledged, or is not from the last poll.")

        if kind is Acknowledgement.RENEW and delivery.has_handler:
            waiting[record.offset] = delivery
        elif kind is Acknowledgement.RENEW and delivery.record.is_replay:
            self._arrived.appendleft(delivery)
        elif kind is Acknowledgement.RENEW:
            self._renewed[delivery.partition, record.offset] = delivery

        self._extending.discard(delivery.place)
        delivery.session.acknowledge(delivery.partition, record.offset, kind)

    def acknowledge_all(self, kind: Acknowledgement) -> None:
        for waiting in self._delivered.values():
            for offset, delivery in waiting.items():
                delivery.session.acknowledge(delivery.partition, offset, kind)
        self._delivered.clear()

    async def send_acknowledgements(self) -> None:
        """Send acknowledgements to all nodes without fetching. Raises ApiError if any of them fail.

        The requests run in background tasks, because cancelling one would break its session.
        """
        errors: list[Exception] = []
        sending = [
            self._background.start(self._acknowledge_when_free(node, errors))
            for node, session in self._sessions.items()
            if session.has_acknowledgements or self._request_locks[node].locked()
        ]
        if sending:
            await asyncio.wait(sending)

        for error in errors:
            raise error
        if any(task.cancelled() for task in sending):
            raise RuntimeError(_CLOSED)

    async def _acknowledge_when_free(self, node: int, errors: list[Exception]) -> None:
        async with self._request_locks[node]:
            if not self._sessions[node].has_acknowledgements:
                return
            try:
                await self._acknowledge_at(node)
            except Exception as error:  # noqa: BLE001  # re-raised by the waiting caller
                errors.append(error)
            finally:
                self._changed.set()

    async def _acknowledge_at(self, node: int, *, close: bool = False) -> None:
        """Send one session's acknowledgements, and report the outcome. Raises ApiError."""
        session = self._sessions[node]
        request = session.acknowledge_request(close=close)
        if request is None:
            lost = ApiError(ErrorCode.SHARE_SESSION_NOT_FOUND)
            self._finish_acknowledgements(session, lambda partition: lost)
            raise lost

        try:
            response = await self._cluster.request(Node(node), request)
        except (Disconnected, RetriableError):
            self._lose_session(session)
            raise ApiError(ErrorCode.NETWORK_EXCEPTION) from None

        if not self._check(session, response.error_code, response.error_message):
            raise ApiError(error_code(response.error_code), response.error_message)
        errors = _errors(response.responses)
        self._finish_acknowledgements(session, errors.get)
        for error in errors.values():
            raise error

    def _finish_acknowledgements(
        self, session: ShareSession, error_of: Callable[[TopicIdPartition], ApiError | None]
    ) -> None:
        """Report the outcome of the last request, and redeliver any renewed records."""
        outcomes: list[AcknowledgedOffsets] = []
        for partition, kinds in session.pop_sent().items():
            error = error_of(partition)
            places = [(partition, offset) for offset, kind in kinds.items() if kind is Acknowledgement.RENEW]
            renewed = [self._renewed.pop(place) for place in places if place in self._renewed]
            if error is None and places:
                self._arrived.extendleft(reversed(renewed))
                self._set_locks(set(places))

            auto_renewed = {offset for _, offset in self._extending.intersection(places)}
            self._extending.difference_update(places)
            offsets = [
                at for at, kind in kinds.items() if kind is not Acknowledgement.GAP and at not in auto_renewed
            ]
            if offsets:
                topic_partition = TopicPartition(
                    self._cluster.view.name_of(partition.topic_id) or "", partition.partition
                )
                outcomes.append(AcknowledgedOffsets(topic_partition, offsets, error))

        if outcomes and self.on_acknowledged is not None:
            try:
                self.on_acknowledged(outcomes)
            except Exception as error:  # noqa: BLE001  # passed on to the application
                self.raise_once(error)

    def _set_locks(self, renewed: set[Place]) -> None:
        lock = self._new_lock()
        self._arrived.set_lock(renewed, lock)
        for delivered in self._delivered.values():
            delivered |= {
                offset: delivery._replace(lock=lock)
                for offset, delivery in delivered.items()
                if delivery.place in renewed
            }

    def _new_lock(self) -> Lock:
        return Lock.granted(asyncio.get_running_loop().time(), self._lock_ms)

    def _lose_session(self, session: ShareSession, error: ApiError | None = None) -> None:
        """Reset the session so the next request opens a new one. Recent acknowledgements may be lost.

        The broker will redeliver the old session's records, so we drop any of those records that are still
        queued.
        """
        session.reset()
        self._arrived.keep(lambda delivery: delivery.session is not session)
        failure = ApiError(ErrorCode.NETWORK_EXCEPTION) if error is None else error
        self._finish_acknowledgements(session, lambda partition: failure)

    async def _fetch(self) -> None:
        """Fetch from all nodes that lead assigned partitions, and wait for the first response."""
        self._changed.clear()
        if self.failure is not None:
            raise self.failure
        self.raise_pending()
        self._raise_damage()

        for node, partitions in self._membership.by_leader().items():
            if node not in self._fetching_nodes:
                self._fetching_nodes.add(node)
                self._background.start(self._fetch_when_free(node, partitions))
        await self._changed.wait()

    def _raise_damage(self) -> None:
        """Raise the error for a corrupt batch, once the partition's other records have been acknowledged."""
        for session in self._sessions.values():
            for partition in session.damage:
                if not self._delivered.get(partition):
                    raise session.damage.pop(partition)

    async def _fetch_when_free(self, node: int, partitions: set[TopicIdPartition]) -> None:
        try:
            async with self._request_locks[node]:
                await self._fetch_from(node, partitions)
        finally:
            self._fetching_nodes.discard(node)
            self._changed.set()

    async def _fetch_from(self, node: int, partitions: set[TopicIdPartition]) -> None:
        session = self._sessions.setdefault(node, ShareSession(self._settings, self._membership.member_id))

        try:
            while session.has_renewals:
                with suppress(ApiError):  # already reported to `on_acknowledged`
                    await self._acknowledge_at(node)
            response = await self._cluster.request(Node(node), session.fetch(partitions))
        except (Disconnected, RetriableError):
            self._working_nodes.discard(node)
            self._lose_session(session)
            await self._membership.refresh()
        else:
            codes = (data.error_code for topic in response.responses for data in topic.partitions)
            if response.error_code or any(codes):
                self._working_nodes.discard(node)
            else:
                self._working_nodes.add(node)

            if self._check(session, response.error_code, response.error_message):
                self._lock_ms = response.acquisition_lock_timeout_ms or self._lock_ms
                await self._handle_fetched(session, response.responses)

    def _check(self, session: ShareSession, code: int, message: str | None) -> bool:
        """Return whether the request succeeded. Raises ApiError unless the error is retriable."""
        error = error_code(code)
        if error is ErrorCode.NONE:
            session.succeeded()
            return True

        self._lose_session(session, ApiError(error, message))
        if error not in _SESSION_LOST and not error.retriable:
            raise ApiError(error, message)
        return False

    async def _handle_fetched(self, session: ShareSession, responses: Sequence[Any]) -> None:
        is_stale = is_damaged = False
        rejected = dict[TopicIdPartition, ApiError]()
        lock = self._new_lock()

        for topic in responses:
            name = self._cluster.view.name_of(topic.topic_id) or ""
            for data in topic.partitions:
                id_ = TopicIdPartition(topic.topic_id, data.partition_index)
                if data.acknowledge_error_code:
                    code = error_code(data.acknowledge_error_code)
                    rejected[id_] = ApiError(code, data.acknowledge_error_message)
                error = error_code(data.error_code)
                partition = TopicPartition(name, data.partition_index)
                if error is ErrorCode.NONE:
                    delivered = self._delivered.setdefault(partition, {})
                    for record, batch in session.acquired(partition, id_, data):
                        self._receive(session, Delivery(record, session, id_, lock, batch=batch), delivered)
                elif error is ErrorCode.CORRUPT_MESSAGE:
                    session.note_reported_damage(partition, data.error_message)
                    is_damaged = True
                elif error.retriable:
                    is_stale = True
                else:
                    raise topic_error(error, name, data.error_message)

        self._acknowledge_due_s = asyncio.get_running_loop().time() + _ACKNOWLEDGE_INTERVAL_S
        self._finish_acknowledgements(session, rejected.get)
        if is_stale:
            await self._membership.refresh()
        if is_damaged and not self._arrived:  # the broker would answer the next fetch at once, too
            await self._cluster.back_off(1)

    def _receive(self, session: ShareSession, delivery: Delivery, delivered: dict[int, Delivery]) -> None:
        """Queue a delivery. `delivered` holds the records that the application has from the same partition.

        If `process` already has the record, the record just takes over the new lock, and keeps its attempt
        count.
        """
        offset = delivery.record.offset
        earlier = delivered.get(offset)

        if earlier is not None and earlier.has_handler and earlier.place == delivery.place:
            delivered[offset] = earlier._replace(session=delivery.session, lock=delivery.lock)
        elif session.will_finish(delivery.partition, offset):
            # After a session was lost, the application acknowledged this record while it was being fetched
            # again. The broker would reject a second acknowledgement, along with all the others for the
            # partition.
            return
        elif self.interceptor is not None and self.interceptor.claims(delivery.record):
            self._arrived.appendleft(delivery._replace(has_handler=True))
            self.interceptor.receive(self._deliver())
        else:
            self._arrived.append(delivery)

    def _deliver(self) -> RawRecord:
        delivery = self._arrived.popleft()
        if delivery.batch is not None:
            delivery = delivery._replace(record=delivery.batch.with_content(delivery.record), batch=None)
        self.delivered_records += 1
        self._delivered.setdefault(partition_of(delivery.record), {})[delivery.record.offset] = delivery
        return delivery.record


def _errors(topics: Iterable[ShareAcknowledgeTopicResponse]) -> dict[TopicIdPartition, ApiError]:
    """Return the error for each partition whose acknowledgements were rejected."""
    return {
        TopicIdPartition(topic.topic_id, partition.partition_index): ApiError(
            error_code(partition.error_code), partition.error_message
        )
        for topic in topics
        for partition in topic.partitions
        if partition.error_code
    }
