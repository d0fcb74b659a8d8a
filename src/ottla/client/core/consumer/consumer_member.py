"""The state machine for a member of a consumer group (KIP-848). It performs no I/O.

The coordinator assigns the partitions, and sends the assignment in its heartbeat responses. The member stops
reading any revoked partitions, and then confirms the assignment in its next heartbeat. `ClassicMember` offers
the same interface.
"""

from collections.abc import Callable, Iterable, Mapping

from ottla.client.core.call import error_code
from ottla.client.core.consumer.classic_member import ClassicMember
from ottla.client.core.consumer.membership_events import Assigned, CoordinatorLost, Lost, MemberEvent, Revoked
from ottla.client.core.consumer.protocol import by_topic
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.member_epochs import JOINING, LEAVING, LEAVING_FOR_RESTART
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import consumer_group_heartbeat_request as requests
from ottla.protocol.wire.messages.consumer_group_heartbeat_request import ConsumerGroupHeartbeatRequest
from ottla.protocol.wire.messages.consumer_group_heartbeat_response import ConsumerGroupHeartbeatResponse
from ottla.protocol.wire.messages.leave_group_request import LeaveGroupRequest, MemberIdentity

_COORDINATOR_LOST = frozenset(
    {
        ErrorCode.NOT_COORDINATOR,
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    }
)
_MEMBERSHIP_LOST = frozenset({ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH})
_NOT_OFFERED = (ErrorCode.UNSUPPORTED_VERSION, ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNSUPPORTED_ASSIGNOR)
"""Errors that mean the brokers don't support the protocol, can't upgrade the group, or lack the `range`
assignor."""


class ConsumerMember:
    """A consumer group member's protocol state. All times are in milliseconds on a monotonic clock."""

    def __init__(
        self,
        settings: ConsumerSettings,
        member_id: str,
        topic_id: Callable[[str], bytes],
        topic_name: Callable[[bytes], str | None],
    ) -> None:
        """`topic_id` and `topic_name` look up topics in the metadata."""
        assert settings.group_id is not None, "only consumers with a group id are members"
        self._settings = settings
        self.group_id = settings.group_id
        self._topic_id = topic_id
        self._topic_name = topic_name

        self.member_id = member_id
        self.generation = JOINING
        """The member epoch."""
        self.owned: tuple[TopicPartition, ...] = ()
        self._topics: tuple[str, ...] = ()
        self._target: Mapping[bytes, list[int]] | None = None
        """The target assignment by topic id, or None once `owned` matches it."""

        self._sends_all = True
        """Whether the next heartbeat must include the subscription, because the coordinator may not know
        it."""
        self._confirms = False
        """Whether the next heartbeat must include the owned partitions, because they have changed."""
        self._heartbeat_ms = self._not_before_ms = 0
        self._is_starting = True
        """Whether the member has yet to join for the first time.

        In this phase, a static member may make one attempt to replace a process with the same instance id.
        """
        self._replacement: LeaveGroupRequest | None = None
        self._spare_epoch: int | None = None
        """An epoch in which the group is known to have no partitions for this member."""

    @property
    def is_stable(self) -> bool:
        """Whether the member has its partitions, or knows that it won't be assigned any."""
        return self._target is None and (bool(self.owned) or self._spare_epoch == self.generation)

    @property
    def needs_description(self) -> bool:
        """Whether the caller should describe the group.

        Heartbeats don't show whether this member will still be assigned partitions.
        """
        return self.generation != JOINING and not self.owned and self._spare_epoch != self.generation

    def mark_spare(self) -> None:
        """Note that, according to the group's description, this member won't receive any partitions."""
        self._spare_epoch = self.generation

    @property
    def needs_metadata(self) -> bool:
        """Whether the assignment includes a topic id missing from the metadata, as with a recreated topic."""
        return self._target is not None and None in map(self._topic_name, self._target)

    @property
    def _is_needed(self) -> bool:
        """Whether to send heartbeats.

        A member with no matching topics doesn't join the group. If it has already joined, it stays.
        """
        return bool(self._topics) or self.generation != JOINING

    def classic_member_after(self, code: ErrorCode) -> ClassicMember | None:
        """Return a classic member to fall back to after a fatal error, or None if that wouldn't help."""
        settings = self._settings
        is_wrong_name = code is ErrorCode.UNSUPPORTED_ASSIGNOR and settings.group_remote_assignor is not None
        if settings.group_protocol is None and code in _NOT_OFFERED and not (is_wrong_name or self.owned):
            return ClassicMember(settings, self._topics)
        return None

    def subscribe(self, topics: Iterable[str]) -> list[MemberEvent]:
        """Set the subscribed topics. Call this after each metadata refresh, to resolve new assignments."""
        wanted = tuple(sorted(topics))
        if wanted != self._topics:
            self._topics = wanted
            self._sends_all = True
        return self._reconcile()

    def partitions_changed(self, partitions: Mapping[str, int]) -> list[MemberEvent]:
        """Do nothing, because the coordinator detects new partitions itself."""
        return []

    def assign(self, partitions: Mapping[str, int]) -> None:
        raise AssertionError("the coordinator assigns")

    def next_request(self, now_ms: int) -> Message | None:
        """Return the request to send now, or None before `next_deadline`."""
        is_due = self._sends_all or self._confirms or now_ms >= self._heartbeat_ms
        if not self._is_needed or not is_due or now_ms < self._not_before_ms:
            return None
        if self._replacement is not None:
            return self._replacement

        request = self.heartbeat()
        if self._sends_all:
            request.instance_id = self._settings.group_instance_id
            request.rack_id = self._settings.client_rack or None
            request.rebalance_timeout_ms = self._settings.max_poll_interval_ms
            request.subscribed_topic_names = list(self._topics)
            joins_topics = len(self._topics) > 1 and self._settings.group_protocol is None
            request.server_assignor = self._settings.group_remote_assignor or (
                "range" if joins_topics else None
            )

        if self._sends_all or self._confirms:
            request.topic_partitions = [
                requests.TopicPartitions(topic_id=self._topic_id(topic), partitions=partitions)
                for topic, partitions in by_topic(self.owned).items()
            ]
        return request

    def heartbeat(self) -> ConsumerGroupHeartbeatRequest:
        """Return a heartbeat that keeps the membership alive while the application delays a rebalance."""
        return ConsumerGroupHeartbeatRequest(
            group_id=self.group_id,
            member_id=self.member_id,
            member_epoch=self.generation,
            instance_id=self._settings.group_instance_id,
        )

    def next_deadline(self) -> int | None:
        """Return when `next_request` will next have a request, unless something else happens first."""
        return max(self._not_before_ms, self._heartbeat_ms) if self._is_needed else None

    def handle_response(
        self, request: Message, response: ConsumerGroupHeartbeatResponse, now_ms: int
    ) -> list[MemberEvent]:
        """Handle a response. Raises ApiError for fatal errors."""
        code = error_code(response.error_code)
        if request is self._replacement:
            if code in _COORDINATOR_LOST:
                return self.handle_disconnect(now_ms)
            self._replacement = None  # after a failure, the next heartbeat gets the fatal error
            return []
        if code is not ErrorCode.NONE:
            return self._handle_error(code, response.error_message, now_ms)

        self._is_starting = False
        assert isinstance(request, ConsumerGroupHeartbeatRequest), "there are no other requests"
        self._sends_all = self._sends_all and request.subscribed_topic_names is None
        self._confirms = self._confirms and request.topic_partitions is None
        self.member_id = response.member_id or self.member_id
        self.generation = response.member_epoch
        self._heartbeat_ms = now_ms + response.heartbeat_interval_ms

        if response.assignment is not None:
            self._target = {
                topic.topic_id: topic.partitions for topic in response.assignment.topic_partitions
            }
        return self._reconcile()

    def handle_delayed(self, response: ConsumerGroupHeartbeatResponse) -> None:
        """Handle a `heartbeat` response during a rebalance, deferring any new assignment until afterwards."""
        if not response.error_code:
            self.generation = response.member_epoch
            if response.assignment is not None:
                self._target = {
                    topic.topic_id: topic.partitions for topic in response.assignment.topic_partitions
                }

    def handle_disconnect(self, now_ms: int) -> list[MemberEvent]:
        """Handle a failed request."""
        self._not_before_ms = now_ms + self._settings.retry_backoff_ms
        self._sends_all = True
        return [CoordinatorLost()]

    def leave(self, reason: str = "") -> Message | None:
        """Return the final heartbeat, which leaves the group."""
        request = self.heartbeat()
        request.member_epoch = LEAVING if self._settings.group_instance_id is None else LEAVING_FOR_RESTART
        self.owned = ()
        self.generation = JOINING
        self._sends_all = True
        self._target = None
        return request

    def _reconcile(self) -> list[MemberEvent]:
        """Adopt the target assignment, as soon as the names of all its topics are known."""
        if self._target is None:
            return []

        names = {id_: self._topic_name(id_) for id_ in self._target}
        target = {
            TopicPartition(name, partition)
            for id_, name in names.items()
            if name is not None
            for partition in self._target[id_]
        }
        if None in names.values():
            return []

        revoked = tuple(partition for partition in self.owned if partition not in target)
        added = tuple(sorted(target.difference(self.owned)))
        self.owned = tuple(sorted(target))
        self._target = None
        self._confirms = True
        return [*([Revoked(revoked)] if revoked else []), *([Assigned(added)] if added else [])]

    def _handle_error(self, code: ErrorCode, message: str | None, now_ms: int) -> list[MemberEvent]:
        if code in _COORDINATOR_LOST:
            return self.handle_disconnect(now_ms)
        if code is ErrorCode.UNRELEASED_INSTANCE_ID and self._is_starting:
            # The previous process was probably killed. Replace it, as a classic group does.
            previous = MemberIdentity(group_instance_id=self._settings.group_instance_id, reason="replaced")
            self._replacement = LeaveGroupRequest(group_id=self.group_id, members=[previous])
            self._is_starting = False
            return []

        # While this member was out, the group may have been deleted or converted back to a classic group.
        is_group_gone = code is ErrorCode.GROUP_ID_NOT_FOUND and self.generation != JOINING
        if code not in _MEMBERSHIP_LOST and not is_group_gone:
            raise ApiError(code, message)

        lost = self.owned
        self.owned = ()
        self.generation = JOINING
        self._sends_all = True
        self._target = None
        return [Lost(lost)] if lost else []
