"""Maintains a consumer's group membership by exchanging requests with the coordinator."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from contextlib import nullcontext, suppress

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.fetch_sender import FetchSender
from ottla.client.consuming.processing_state import ProcessingState
from ottla.client.consuming.rebalance_listener import RebalanceListener
from ottla.client.consuming.record_queue import Positions
from ottla.client.consuming.user_code import Exit, call_in_loop
from ottla.client.core.admin.committed_offsets import commit_offsets, fetch_offsets
from ottla.client.core.admin.groups import describe_consumer_group
from ottla.client.core.call import COORDINATOR_RETRIABLE, Coordinator, RetriableError, error_code
from ottla.client.core.consumer.classic_member import ClassicMember
from ottla.client.core.consumer.consumer_member import ConsumerMember
from ottla.client.core.consumer.membership_events import (
    Assigned,
    AssignmentDue,
    CoordinatorLost,
    Lost,
    MemberEvent,
    Revoked,
)
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.client.runtime.ports import current_ports
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import format_uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest
from ottla.protocol.wire.messages.sync_group_request import SyncGroupRequest
from ottla.protocol.wire.primitives import UnsupportedVersion

_JOIN_EXTRA_MS = 5_000
"""Extra time that a JoinGroup request is allowed beyond the rebalance timeout, as in Kafka's clients."""
_LEAVE_TIMEOUT_MS = 5_000
_POSITIONS_TIMEOUT_S = 1
"""How long to delay a listener while looking up positions for new partitions, whose leaders may be down."""
_NOT_JOINED = 0
"""A generation in which no member has partitions."""
_ListenerMethod = Callable[[Sequence[TopicPartition]], Awaitable[None]]
_log = logging.getLogger("ottla.client")


class Membership:
    """A member of a classic group or a consumer group, driven by the background task `run`.

    With `joins=False`, the application assigns the partitions, and the group only stores their offsets.
    """

    def __init__(
        self,
        cluster: Cluster,
        settings: ConsumerSettings,
        fetch_sender: FetchSender,
        listener: RebalanceListener,
        state: ProcessingState,
        *,
        joins: bool,
    ) -> None:
        self._cluster = cluster
        self._settings = settings
        self._fetch_sender = fetch_sender
        self._stream = fetch_sender.stream
        self._listener = listener
        self._state = state
        self._joins = joins
        self._has_listener = type(listener) is not RebalanceListener
        self._instance_id = settings.group_instance_id if joins else None

        self._member: ClassicMember | ConsumerMember = ClassicMember(settings, ())
        if joins and settings.first_protocol == "consumer":
            view = cluster.view
            member_id = format_uuid(current_ports().entropy.uuid())
            self._member = ConsumerMember(settings, member_id, view.topic_id, view.name_of)
        self._coordinator = Coordinator(self._member.group_id)

        self._topics: tuple[str, ...] | None = None
        """The subscribed topics from the last metadata refresh, or None once the member has received them."""
        self._changed = asyncio.Event()
        self.commits_automatically = settings.enable_auto_commit
        self.commits_in_transactions = False
        """Whether a producer may commit on this member's behalf. If so, an offset renewal could undo the
        producer's commit."""
        self.committing = asyncio.Lock()
        """Keeps a manual commit from running after an offset renewal has fetched the offsets, but before the
        renewal has committed them."""

        self._commit_due_ms = 0
        self._joining_since_ms: int | None = None
        self._awaits_rebalance = False
        """Whether the coordinator connection is blocked by a request that is waiting for other members."""
        self._has_coordinator = True
        """Whether the last request reached the coordinator."""
        self._awaits_offsets = False
        self.has_left = False
        """Whether the member has left the group, either after a fatal error or because the application is too
        slow."""
        self.offsets_in_doubt: Positions = {}
        """The last transaction's offsets, for as long as its outcome is unknown."""

    @property
    def identity(self) -> ConsumerGroupMetadata:
        """This member's identity, which a transaction needs to commit the member's offsets."""
        member = self._member
        # A consumer that joins its group must not send generation -1, because coordinators accept it
        # unchecked, even if the partitions have moved.
        generation = max(member.generation, _NOT_JOINED) if self._joins else member.generation
        return ConsumerGroupMetadata(member.group_id, generation, member.member_id, self._instance_id)

    @property
    def obstacle(self) -> str:
        """The reason that this member can't read its partitions right now, or "" if it can."""
        group_id = self._member.group_id
        if not self._has_coordinator:
            return "The group coordinator is unavailable."
        if self.has_left:
            return f"The consumer left the group {group_id} because it exceeded max_poll_interval_ms."
        if self._joins and not self._member.is_stable:
            return f"The group {group_id} is rebalancing."
        if self._awaits_offsets:
            return (
                "The offsets for newly assigned partitions are not loaded yet. An open transaction may be "
                "blocking them."
            )
        return ""

    @property
    def _free_connection(self) -> str:
        """The name of a coordinator connection that isn't blocked by a pending request."""
        return "during rebalance" if self._awaits_rebalance else ""

    def on_topics_refreshed(self, topics: tuple[str, ...]) -> None:
        """Called with the subscribed topics after a metadata refresh. Their partitions may have changed."""
        self._topics = topics
        self._changed.set()

    async def run(self) -> None:
        """Join the group and remain a member until cancelled. Raises ApiError for fatal errors."""
        try:
            await (self._run() if self._joins else self._commit_regularly())
        except ApiError as error:
            self.has_left = True
            if error.code is not ErrorCode.GROUP_AUTHORIZATION_FAILED:
                raise
            raise self._not_authorized() from None

    async def _commit_regularly(self) -> None:
        while self.commits_automatically:
            await asyncio.sleep(max(self._settings.auto_commit_interval_ms, 1) / 1000)
            if self.commits_automatically:
                await self._try_commit()

    async def _run(self) -> None:
        self._commit_due_ms = self._now_ms() + self._settings.auto_commit_interval_ms
        while self._topics is None:
            await self._changed.wait()
        _log.info("Joining the group %s.", self._member.group_id)

        progress = self._stream.in_progress
        progress_ms = self._now_ms()
        while True:
            self._changed.clear()
            if self._stream.in_progress is not progress:
                progress = self._stream.in_progress
                progress_ms = self._now_ms()
            elif progress is not None and self._now_ms() >= progress_ms + self._settings.max_poll_interval_ms:
                await self._leave_temporarily()

            if self.has_left:
                await self._lose_all_when_ready()
            await self._handle_events(self._check_metadata())
            if self.has_left:
                continue

            request = self._member.next_request(self._now_ms())
            if request is not None:
                self._awaits_rebalance = isinstance(request, JoinGroupRequest | SyncGroupRequest)
                events = await self._send(request)
                self._awaits_rebalance = False  # skipped on cancellation, when the request is still pending
                await self._handle_events(events)
            elif not await self._commit_if_due():
                await self._wait()

    async def commit(self, positions: Positions) -> None:
        """Commit offsets as this member. Raises ApiError, CallTimedOut."""
        if positions:
            topic_ids = self._fetch_sender.topic_ids(positions)
            async with nullcontext() if self.commits_automatically else self.committing:
                await self._commit(positions, topic_ids)

    async def _commit(self, positions: Positions, topic_ids: dict[str, bytes]) -> None:
        generation = self.identity.generation
        started_ms = self._now_ms()
        call = commit_offsets(
            self._member.group_id,
            positions,
            generation=generation,
            member_id=self._member.member_id,
            instance_id=self._instance_id,
            topic_ids=topic_ids,
        )

        committed = await self._cluster.call(call, connection_name=self._free_connection)
        self._cluster.metrics.measure("coordinator.commit.latency", self._now_ms() - started_ms)
        for code in committed.values():
            if code is ErrorCode.STALE_MEMBER_EPOCH and self._member.generation != generation:
                await self._commit(positions, topic_ids)
                return
            if code is ErrorCode.OFFSET_METADATA_TOO_LARGE and any(
                position.metadata for position in positions.values()
            ):
                await self._commit(
                    {key: position._replace(metadata="") for key, position in positions.items()}, topic_ids
                )
                return
            if code is ErrorCode.GROUP_AUTHORIZATION_FAILED:
                raise self._not_authorized()
            if code is not ErrorCode.NONE:
                raise ApiError(code)

    def handled_positions(self) -> Positions:
        """Return the first unhandled position of each partition whose topic still exists."""
        return self._fetch_sender.without_deleted(self._stream.queue.handled())

    async def resolve_in_doubt_commit(self) -> None:
        """Check whether `offsets_in_doubt` were committed, and if so, resume reading from them.

        Raises ApiError, CallTimedOut.
        """
        if doubted := self.offsets_in_doubt:
            call = fetch_offsets(self._member.group_id, list(doubted), require_stable=True)
            committed = await self._cluster.call(call)
            self._stream.rewind_to(
                {
                    key: position
                    for key, position in committed.items()
                    if position.offset == doubted[key].offset
                }
            )
            self.offsets_in_doubt = {}

    def _not_authorized(self) -> ApiError:
        text = f"Not authorized to access group: {self._member.group_id}"
        return ApiError(ErrorCode.GROUP_AUTHORIZATION_FAILED, text)

    async def leave(self) -> None:
        """Call the listener, commit handled records if `enable_auto_commit` is on, and leave the group.

        Any error from the listener is raised.
        """
        try:
            if self._joins and (partitions := tuple(self._fetch_sender.partitions)):
                listener = self._listener
                method = listener.on_partitions_lost if self.has_left else listener.on_partitions_revoked
                await self._start_listener(method, partitions)
        finally:
            # Errors are harmless here: the coordinator removes the member when its session times out.
            with suppress(ApiError, Disconnected, RetriableError, TimeoutError, UnsupportedVersion):
                async with asyncio.timeout(_LEAVE_TIMEOUT_MS / 1000):
                    if self.commits_automatically:
                        await self._try_commit()
                    if (request := self._member.leave()) is not None:
                        _log.info("Leaving the group %s.", self._member.group_id)
                        await self._cluster.request(
                            self._coordinator, request, connection_name=self._free_connection
                        )

    def _check_metadata(self) -> list[MemberEvent]:
        if self._topics is None:
            return []
        topics = self._topics
        self._topics = None

        view = self._cluster.view
        counts = {topic: len(description.partitions) for topic, description in view.topics.items()}
        return [*self._member.subscribe(topics), *self._member.partitions_changed(counts)]

    async def _send(self, request: Message) -> list[MemberEvent]:
        timeout_ms = 0
        if isinstance(request, JoinGroupRequest):
            timeout_ms = self._settings.max_poll_interval_ms + _JOIN_EXTRA_MS
            self._joining_since_ms = self._joining_since_ms or self._now_ms()

        try:
            response = await self._cluster.request(self._coordinator, request, timeout_ms=timeout_ms)
            events = self._member.handle_response(request, response, self._now_ms())
        except (Disconnected, RetriableError):
            events = self._member.handle_disconnect(self._now_ms())
        except (ApiError, UnsupportedVersion) as error:
            code = error.code if isinstance(error, ApiError) else ErrorCode.UNSUPPORTED_VERSION
            classic = isinstance(self._member, ConsumerMember) and self._member.classic_member_after(code)
            if not classic:
                raise
            _log.info("Joining the group %s with the classic protocol: %s", classic.group_id, error)
            self._member = classic
            return []

        self._has_coordinator = not any(isinstance(event, CoordinatorLost) for event in events)
        if isinstance(self._member, ConsumerMember):
            if self._member.needs_metadata:
                self._fetch_sender.metadata_is_stale.set()
            elif self._member.needs_description and not events:
                await self._describe_group(self._member)
        return events

    async def _describe_group(self, member: ConsumerMember) -> None:
        call = describe_consumer_group(member.group_id)
        try:
            group = call.read(await self._cluster.request(call.to, call.request))
        except (Disconnected, RetriableError):
            return  # the next heartbeat will retry
        except (ApiError, UnsupportedVersion):  # e.g. another member reads a topic that we can't access
            member.mark_spare()
            return

        has_target = any(entry.target for entry in group.members if entry.id == member.member_id)
        if group.target_epoch == group.epoch and not has_target:
            member.mark_spare()

    async def _handle_events(self, events: list[MemberEvent]) -> None:
        started_ms = self._joining_since_ms or self._now_ms()
        group_id = self._member.group_id
        for event in events:
            match event:
                case AssignmentDue(topics):
                    await self._assign(topics)
                case Assigned(partitions) if not self.has_left:
                    generation = self._member.generation
                    _log.info(
                        "Group %s, generation %d: assigned %s",
                        group_id,
                        generation,
                        _format_partitions(partitions),
                    )
                    await self._start_reading(partitions)
                    self._joining_since_ms = None
                    self._cluster.metrics.measure(
                        "coordinator.rebalance.latency", self._now_ms() - started_ms
                    )
                case Revoked(partitions):
                    _log.info("Group %s is rebalancing: revoked %s", group_id, _format_partitions(partitions))
                    await self._pause_application(partitions)
                    if self.commits_automatically:
                        await self._try_commit()
                    if not self.has_left:
                        await self._call_listener(self._listener.on_partitions_revoked, partitions)
                        self._stop_reading(partitions)
                case Lost(partitions):
                    _log.warning(
                        "Group %s removed this consumer: lost %s",
                        group_id,
                        _format_partitions(partitions),
                    )
                    self._stop_reading(partitions)
                    await self._call_listener(self._listener.on_partitions_lost, partitions)
                case CoordinatorLost():
                    self._cluster.forget_coordinator(self._coordinator)

        if events and not self.has_left:
            self._stream.set_paused(is_paused=False)

    # --- waiting for the application -------------------------------------------------------------

    async def _pause_application(self, partitions: Sequence[TopicPartition] | None = None) -> None:
        """Stop delivering records, and wait for the application to finish the ones that it already has.

        If `partitions` is given, `process` keeps working on the other partitions in the meantime.
        """
        if self._stream.queue.is_idle:
            self._stream.set_paused(is_paused=True)
        else:
            await self._stay_member_during(asyncio.create_task(self._stream.pause_when_idle(partitions)))

    async def _call_listener(self, method: _ListenerMethod, partitions: Sequence[TopicPartition]) -> None:
        """Call the listener between records. As in Java, any error is raised by the next poll."""
        if not self._has_listener:
            return

        await self._pause_application()
        task = self._start_listener(method, partitions)
        with self._state.calling("The rebalance listener"):
            await self._stay_member_during(task)

        try:
            await call_in_loop(lambda: task)
        except Exit as carrier:
            self._stream.raise_once(carrier.error)
        except Exception as error:  # noqa: BLE001  # passed on to the application
            self._stream.raise_once(error)

    def _start_listener(
        self, method: _ListenerMethod, partitions: Sequence[TopicPartition]
    ) -> "asyncio.Task[None]":
        self._stream.listener_task = asyncio.create_task(call_in_loop(method, partitions))
        return self._stream.listener_task

    async def _stay_member_during(self, task: "asyncio.Task[object]") -> None:
        """Send heartbeats until `task` finishes. Leave the group after `max_poll_interval_ms`."""
        deadline_ms = self._now_ms() + self._settings.max_poll_interval_ms
        try:
            while not (await asyncio.wait([task], timeout=self._settings.heartbeat_ms / 1000))[0]:
                if not self.has_left and self._member.generation > _NOT_JOINED:
                    await (
                        self._send_heartbeat() if self._now_ms() < deadline_ms else self._leave_temporarily()
                    )
                    await self._commit_if_due()
        finally:
            task.cancel()  # has no effect on a finished task

    async def _send_heartbeat(self) -> None:
        with suppress(Disconnected, RetriableError):
            response = await self._cluster.request(self._coordinator, self._member.heartbeat())
            if isinstance(self._member, ConsumerMember):
                self._member.handle_delayed(response)
            if error_code(response.error_code) not in COORDINATOR_RETRIABLE:
                return  # any other error will recur on the next regular request
        self._cluster.forget_coordinator(self._coordinator)

    async def _leave_temporarily(self) -> None:
        """Leave the group temporarily, because the application has exceeded `max_poll_interval_ms`."""
        _log.warning(
            "The application has been processing the same records for more than max_poll_interval_ms=%d. "
            "Its partitions will be reassigned to other consumers in the group %s.",
            self._settings.max_poll_interval_ms,
            self._member.group_id,
        )

        self.has_left = True
        self._stream.set_paused(is_paused=True)
        request = self._member.leave("the application takes too long")
        if request is not None:
            with suppress(Disconnected, RetriableError):
                await self._cluster.request(self._coordinator, request)

    async def _lose_all_when_ready(self) -> None:
        """Wait until the slow application polls again, then give up all partitions."""
        await self._stream.wait_until_reading()
        partitions = tuple(self._fetch_sender.partitions)
        self._stop_reading(partitions)
        await self._call_listener(self._listener.on_partitions_lost, partitions)
        self.has_left = False
        self._stream.set_paused(is_paused=False)

    # --- partitions ------------------------------------------------------------------------------

    async def _assign(self, topics: tuple[str, ...]) -> None:
        view = self._cluster.view
        while not all(topic in view.topics for topic in topics):
            try:
                await self._cluster.refresh(topics, create=self._settings.allow_auto_create_topics)
            except CallTimedOut:
                continue
        self._member.assign({topic: len(view.partitions_of(topic)) for topic in topics})

    async def _start_reading(self, partitions: tuple[TopicPartition, ...]) -> None:
        """Start reading new partitions at their committed offsets.

        This blocks for as long as an open transaction has pending offsets for these partitions.
        """
        self._awaits_offsets = True
        if self._fetch_sender.load_positions is not None:  # a running handler may still store an offset
            await self._pause_application(partitions)

        loading = asyncio.create_task(self._fetch_sender.start_positions(partitions))
        await self._stay_member_during(loading)
        committed, topic_ids = loading.result()

        self._fetch_sender.add(partitions)
        self._awaits_offsets = False
        self._fetch_sender.seek_to_committed(committed, topic_ids)
        self._cluster.metrics.gauges["coordinator.assigned.partitions"] = len(self._member.owned)

        if self._has_listener:
            self._stream.set_paused(is_paused=True)
            await self._fetch_sender.wait_for_positions(_POSITIONS_TIMEOUT_S)
        await self._call_listener(self._listener.on_partitions_assigned, partitions)

    def _stop_reading(self, partitions: tuple[TopicPartition, ...]) -> None:
        self._fetch_sender.remove(partitions)
        self._cluster.metrics.gauges["coordinator.assigned.partitions"] = len(self._member.owned)

    async def _commit_if_due(self) -> bool:
        is_due = self.commits_automatically and self._now_ms() >= self._commit_due_ms
        if is_due:
            self._commit_due_ms = self._now_ms() + self._settings.auto_commit_interval_ms
            await self._try_commit()
        return is_due

    async def _try_commit(self) -> None:
        """Commit, but only log a failure, since the next automatic commit will include these offsets."""
        if self.has_left:
            return
        try:
            await self.commit(self.handled_positions())
        except (ApiError, CallTimedOut) as error:
            _log.warning("Auto-commit of offsets for the group %s failed: %s", self._member.group_id, error)

    async def _wait(self) -> None:
        deadlines = [self._member.next_deadline()]
        if self.commits_automatically:
            deadlines.append(self._commit_due_ms)
        due = min((deadline for deadline in deadlines if deadline is not None), default=None)

        try:
            async with asyncio.timeout(None if due is None else max(due - self._now_ms(), 1) / 1000):
                await self._changed.wait()
        except TimeoutError:
            return

    def _now_ms(self) -> int:
        return int(asyncio.get_running_loop().time() * 1000)


def _format_partitions(partitions: Sequence[TopicPartition]) -> str:
    return f"[{', '.join(map(str, partitions))}]"
