"""The consumer for share groups: work queues on Kafka's topics (KIP-932)."""

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any, Generic, NamedTuple, Self

from ottla.client.attempt import CallTimedOut
from ottla.client.background import Background
from ottla.client.cluster import Cluster
from ottla.client.configured_by import reading_configured_by
from ottla.client.connecting import connect
from ottla.client.core.call import Coordinator, Node, RetriableError, error_code
from ottla.client.core.cluster_view import NO_LEADER
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.consumer.share_member import ShareMember
from ottla.client.core.consumer.share_session import Acknowledgement, ShareSession
from ottla.client.core.consumer.share_settings import ShareConsumerSettings
from ottla.client.ports import current_ports
from ottla.client.telemetry import Telemetry
from ottla.client.topic import Key, Topic, UndecodableRecord, Value
from ottla.net.channel import Disconnected
from ottla.ottla_command import tool_command
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicIdPartition, TopicPartition
from ottla.protocol.uuid import uuid_text
from ottla.protocol.wire.messages.share_acknowledge_response import ShareAcknowledgeTopicResponse
from ottla.protocol.wire.primitives import UnsupportedVersion

_log = logging.getLogger("ottla.client")
Topics = str | Topic[Key, Value] | Sequence[str]
_UNSUPPORTED = (
    "The cluster has no share groups. They need Ottla or Apache Kafka 4.2 or newer, and this feature: "
    "{} upgrade --feature share.version=1"
)
_SESSION_LOST = frozenset(
    {
        ErrorCode.SHARE_SESSION_NOT_FOUND,
        ErrorCode.INVALID_SHARE_SESSION_EPOCH,
        ErrorCode.SHARE_SESSION_LIMIT_REACHED,
    }
)


class AcknowledgedOffsets(NamedTuple):
    """The outcome of acknowledgements of one partition."""

    partition: TopicPartition
    offsets: Sequence[int]
    error: ApiError | None
    """Why the broker did not accept them. The records may be delivered again."""


class _Delivery(NamedTuple):
    """A record of which the broker expects an acknowledgement."""

    record: RawRecord
    session: ShareSession
    partition: TopicIdPartition


class ShareConsumer(Generic[Key, Value]):
    """Reads records that no other consumer of the group gets at the same time.

    Use it with `async with` and `async for`. A record counts as accepted when your code asks for the next
    one, unless you call `acknowledge` before. After an exception, the record is delivered again.
    """

    @reading_configured_by(ShareConsumerSettings)
    def __init__(self, topics: Topics[Key, Value], settings: ShareConsumerSettings) -> None:
        self._settings = settings
        self.cluster = Cluster(settings.addresses, settings)
        self._topic = topics if isinstance(topics, Topic) else None
        self._names = [topics.name] if isinstance(topics, Topic) else topics
        if isinstance(self._names, str):
            self._names = [self._names]
        member_id = uuid_text(current_ports().entropy.uuid())
        self._member = ShareMember(settings.group_id, member_id, settings.client_rack)
        self._coordinator = Coordinator(settings.group_id)
        self._sessions: dict[int, ShareSession] = {}
        """By node id."""
        self._busy_nodes: set[int] = set()
        """Nodes that have not responded to a fetch yet."""
        self._arrived: deque[_Delivery] = deque()
        self._delivered: dict[TopicPartition, dict[int, _Delivery]] = {}
        """Records that the application has, but has not acknowledged yet, by offset."""
        self._renewed: dict[tuple[TopicIdPartition, int], _Delivery] = {}
        """Records that the application gets again when the broker has granted more time."""
        self.on_acknowledged: Callable[[Sequence[AcknowledgedOffsets]], None] | None = None
        """Called after a broker has accepted or refused acknowledgements."""
        self._lacks_leaders = asyncio.Event()
        """Set while a partition has no known leader."""
        self._changed = asyncio.Event()
        self._failure: Exception | None = RuntimeError(
            "The consumer is not started. Use `async with ShareConsumer(...) as consumer:`"
        )
        self._background = Background(self._on_error)
        self._telemetry = Telemetry(self.cluster, "consumer", lambda: member_id)

    async def start(self) -> None:
        """Connect, and join the group. Raises ApiError with the reason if that is impossible."""
        await connect(self.cluster)
        self._failure = None
        self._member.subscribe(self._names)
        self._background.start(self._send_heartbeats())
        self._background.start(self._watch_topics())
        self._telemetry.start()

    async def close(self) -> None:
        """Accept the records that the application got, and leave the group."""
        self._acknowledge_all(Acknowledgement.ACCEPT)
        await self._close()

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, error_type: type[BaseException] | None, *error: object) -> None:
        """After an exception, the current records are delivered again."""
        kind = Acknowledgement.ACCEPT if error_type is None else Acknowledgement.RELEASE
        self._acknowledge_all(kind)
        await self._close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> ConsumerRecord[Key, Value]:
        return (await self.poll(1))[0]

    @property
    def is_connected(self) -> bool:
        """Whether a broker is connected, for health checks. If not, the consumer tries again and again."""
        return self.cluster.is_connected

    async def poll(
        self, max_records: int = 500, timeout_ms: int | None = None
    ) -> list[ConsumerRecord[Key, Value]]:
        """Return the next records. Waits until there is one, or returns [] after `timeout_ms`."""
        self._acknowledge_all(Acknowledgement.ACCEPT)
        if self._renewed:
            await self._send_acknowledgements()
        with suppress(TimeoutError):
            async with asyncio.timeout(None if timeout_ms is None else timeout_ms / 1000):
                while not self._arrived:
                    await self._fetch()
        return await self._deliver_arrived(max_records)

    @property
    def assignment(self) -> list[TopicPartition]:
        """The partitions that this consumer reads. Others may read them too."""
        found = [(self.cluster.view.name_of(each.topic_id), each.partition) for each in self._member.assigned]
        return [TopicPartition(name, partition) for name, partition in found if name is not None]

    def acknowledge(
        self, record: ConsumerRecord[Any, Any], kind: Acknowledgement = Acknowledgement.ACCEPT
    ) -> None:
        """Accept, release, reject or renew a record. Sent with the next `poll`, `commit` or `close`.

        If you renew a record, `poll` returns it again, and you have more time to process it.
        """
        kind = Acknowledgement(kind)
        waiting = self._delivered.get(TopicPartition(record.topic, record.partition), {})
        delivery = waiting.pop(record.offset, None)
        if delivery is None:
            raise ValueError("This record was acknowledged already, or is not from the last poll.")
        if kind is Acknowledgement.RENEW:
            self._renewed[delivery.partition, record.offset] = delivery
        delivery.session.acknowledge(delivery.partition, record.offset, kind)

    async def commit(self) -> None:
        """Accept the records that the application got, and send all acknowledgements. Raises ApiError."""
        self._acknowledge_all(Acknowledgement.ACCEPT)
        await self._send_acknowledgements()

    # --- records ---------------------------------------------------------------------------------

    async def _deliver_arrived(self, max_records: int) -> list[ConsumerRecord[Key, Value]]:
        """Return the next records that can be decoded. Raises the error if the first one can't."""
        records: list[ConsumerRecord[Key, Value]] = []
        while self._arrived and len(records) < max_records:
            delivery = self._arrived.popleft()
            try:
                records.append(await self._deliver(delivery))
            except Exception as error:
                if records:  # the next poll accepts them, so the application must get them first
                    self._arrived.appendleft(delivery)
                    break
                if isinstance(error, UndecodableRecord):
                    delivery.session.acknowledge(
                        delivery.partition, delivery.record.offset, Acknowledgement.REJECT
                    )
                raise
        return records

    async def _deliver(self, delivery: _Delivery) -> ConsumerRecord[Key, Value]:
        record = delivery.record
        if self._topic is not None:
            decoded = await self._topic.look_up_and_deserialize(record)
        else:
            decoded = record  # type: ignore[assignment]  # without types, keys and values are bytes
        place = TopicPartition(record.topic, record.partition)
        self._delivered.setdefault(place, {})[record.offset] = delivery
        return decoded

    def _acknowledge_all(self, kind: Acknowledgement) -> None:
        for waiting in self._delivered.values():
            for offset, delivery in waiting.items():
                delivery.session.acknowledge(delivery.partition, offset, kind)
        self._delivered.clear()

    async def _send_acknowledgements(self) -> None:
        """Send acknowledgements without fetching records. Raises ApiError if one was refused."""
        for node, session in list(self._sessions.items()):
            while node in self._busy_nodes:  # a session has one request at a time
                self._changed.clear()
                await self._changed.wait()
            request = session.acknowledge_request()
            if request is None:
                continue
            try:
                response = await self.cluster.request(Node(node), request)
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
        """Report the outcome of the last request, and deliver renewed records again."""
        outcomes: list[AcknowledgedOffsets] = []
        for partition, kinds in session.take_sent().items():
            error = error_of(partition)
            renewed = [
                self._renewed.pop((partition, offset))
                for offset, kind in kinds.items()
                if kind is Acknowledgement.RENEW
            ]
            if error is None:
                self._arrived.extendleft(reversed(renewed))
            offsets = [offset for offset, kind in kinds.items() if kind is not Acknowledgement.GAP]
            if offsets:
                topic_partition = TopicPartition(
                    self.cluster.view.name_of(partition.topic_id) or "", partition.partition
                )
                outcomes.append(AcknowledgedOffsets(topic_partition, offsets, error))
        if outcomes and self.on_acknowledged is not None:
            self.on_acknowledged(outcomes)

    def _lose_session(self, session: ShareSession, error: ApiError | None = None) -> None:
        """Open a new session with the next request. The last acknowledgements may be lost."""
        failure = ApiError(ErrorCode.NETWORK_EXCEPTION) if error is None else error
        self._finish_acknowledgements(session, lambda partition: failure)
        self._renewed = {at: each for at, each in self._renewed.items() if each.session is not session}
        session.reset()

    async def _fetch(self) -> None:
        """Fetch from all nodes that lead assigned partitions, and wait for the first response."""
        self._changed.clear()
        if self._failure is not None:
            raise self._failure
        for node, partitions in self._by_leader().items():
            if node not in self._busy_nodes:
                self._busy_nodes.add(node)
                self._background.start(self._fetch_from(node, partitions))
        await self._changed.wait()

    def _by_leader(self) -> dict[int, set[TopicIdPartition]]:
        view, found = self.cluster.view, dict[int, set[TopicIdPartition]]()
        for each in self._member.assigned:
            name = view.name_of(each.topic_id)
            leader = NO_LEADER if name is None else view.leader(TopicPartition(name, each.partition))
            if leader != NO_LEADER:
                found.setdefault(leader, set()).add(each)
        return found

    async def _fetch_from(self, node: int, partitions: set[TopicIdPartition]) -> None:
        session = self._sessions.setdefault(
            node, ShareSession(self._settings, self._member.member_id, _log.warning)
        )
        request = session.fetch(partitions)
        try:
            response = await self.cluster.request(Node(node), request)
        except (Disconnected, RetriableError):
            self._lose_session(session)
            await self._refresh()
        else:
            if self._check(session, response.error_code, response.error_message):
                await self._take(session, response.responses)
        finally:
            self._busy_nodes.discard(node)
            self._changed.set()

    def _check(self, session: ShareSession, code: int, message: str | None) -> bool:
        """Return whether the request succeeded. Raises ApiError if it never will."""
        error = error_code(code)
        if error is ErrorCode.NONE:
            session.succeeded()
            return True
        self._lose_session(session, ApiError(error, message))
        if error not in _SESSION_LOST and not error.retriable:
            raise ApiError(error, message)
        return False

    async def _take(self, session: ShareSession, responses: Sequence[Any]) -> None:
        is_stale, refused = False, dict[TopicIdPartition, ApiError]()
        for topic in responses:
            name = self.cluster.view.name_of(topic.topic_id) or ""
            for data in topic.partitions:
                id_ = TopicIdPartition(topic.topic_id, data.partition_index)
                if data.acknowledge_error_code:
                    code = error_code(data.acknowledge_error_code)
                    refused[id_] = ApiError(code, data.acknowledge_error_message)
                error = error_code(data.error_code)
                if error is ErrorCode.NONE:
                    records = session.acquired(TopicPartition(name, data.partition_index), id_, data)
                    self._arrived.extend([_Delivery(record, session, id_) for record in records])
                elif error.retriable:
                    is_stale = True
                else:
                    raise ApiError(error, data.error_message)
        self._finish_acknowledgements(session, refused.get)
        if is_stale:
            await self._refresh()

    async def _refresh(self) -> None:
        with suppress(CallTimedOut):
            await self.cluster.refresh(self._names, create=True)
        if self._all_have_leaders():
            self._lacks_leaders.clear()
        else:
            self._lacks_leaders.set()
        self._changed.set()

    def _all_have_leaders(self) -> bool:
        view = self.cluster.view
        return all(
            (numbers := view.partitions_of(name))
            and all(view.leader(TopicPartition(name, number)) != NO_LEADER for number in numbers)
            for name in self._names
        )

    async def _watch_topics(self) -> None:
        """Refresh the metadata regularly, and more often while a partition has no leader."""
        settings = self._settings
        while True:
            await self._refresh()
            if self._lacks_leaders.is_set():
                await asyncio.sleep(settings.retry_backoff_ms / 1000)
                continue
            with suppress(TimeoutError):
                async with asyncio.timeout(settings.metadata_max_age_ms / 1000):
                    await self._lacks_leaders.wait()

    # --- membership ------------------------------------------------------------------------------

    async def _send_heartbeats(self) -> None:
        while True:
            pause_ms = self._settings.retry_backoff_ms
            try:
                response = await self.cluster.request(self._coordinator, self._member.heartbeat())
                is_coordinator = self._member.handle_response(response)
            except (Disconnected, RetriableError):
                is_coordinator = False
            except UnsupportedVersion:
                raise self._unsupported() from None
            except ApiError as error:
                raise self._unsupported() if error.code is ErrorCode.UNSUPPORTED_VERSION else error from None
            if is_coordinator:
                pause_ms = self._member.heartbeat_interval_ms
            else:
                self.cluster.forget_coordinator(self._coordinator)
            self._changed.set()
            await asyncio.sleep(pause_ms / 1000)

    def _unsupported(self) -> ApiError:
        command = tool_command("features", "--bootstrap-server", self.cluster.address)
        return ApiError(ErrorCode.UNSUPPORTED_VERSION, _UNSUPPORTED.format(command))

    def _on_error(self, error: Exception) -> None:
        self._failure = error
        self._changed.set()

    async def _close(self) -> None:
        """Release the records that the application did not get, and leave the group."""
        self._on_error(RuntimeError("The consumer is closed. Create another one."))
        await self._background.stop()
        for record, session, partition in (*self._arrived, *self._renewed.values()):
            session.acknowledge(partition, record.offset, Acknowledgement.RELEASE)
        self._renewed.clear()
        with suppress(Disconnected, RetriableError):
            for node, session in self._sessions.items():
                request = session.acknowledge_request(close=True)
                if request is not None:
                    response = await self.cluster.request(Node(node), request)
                    self._finish_acknowledgements(session, _errors(response.responses).get)
            await self.cluster.request(self._coordinator, self._member.leave())
        await self._telemetry.close()
        await self.cluster.close()


def _errors(topics: Iterable[ShareAcknowledgeTopicResponse]) -> dict[TopicIdPartition, ApiError]:
    """Return the errors of partitions whose acknowledgements were refused."""
    return {
        TopicIdPartition(topic.topic_id, each.partition_index): ApiError(
            error_code(each.error_code), each.error_message
        )
        for topic in topics
        for each in topic.partitions
        if each.error_code
    }
