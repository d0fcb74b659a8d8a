"""The state machine for a member of a classic consumer group. It performs no I/O.

The caller sends each request from `next_request` to the group coordinator, one at a time, and passes the
response to `handle_response`, which returns events such as a new assignment.
"""

from collections.abc import Iterable, Mapping
from enum import Enum, auto
from typing import Any

from ottla.client.core.call import error_code
from ottla.client.core.consumer.assignors import ASSIGNORS, COOPERATIVE
from ottla.client.core.consumer.assignors.member import Member
from ottla.client.core.consumer.assignors.sticky_user_data import encode_owned
from ottla.client.core.consumer.membership_events import (
    Assigned,
    AssignmentDue,
    CoordinatorLost,
    Lost,
    MemberEvent,
    Revoked,
)
from ottla.client.core.consumer.protocol import (
    NO_GENERATION,
    Subscription,
    decode_assignment,
    decode_subscription,
    encode_assignment,
    encode_subscription,
)
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest, JoinGroupRequestProtocol
from ottla.protocol.wire.messages.join_group_response import JoinGroupResponse
from ottla.protocol.wire.messages.leave_group_request import LeaveGroupRequest, MemberIdentity
from ottla.protocol.wire.messages.sync_group_request import SyncGroupRequest, SyncGroupRequestAssignment
from ottla.protocol.wire.messages.sync_group_response import SyncGroupResponse

_PROTOCOL_TYPE = "consumer"
_SESSION_TIMEOUT_MS = 45_000
_COORDINATOR_LOST = frozenset(
    {
        ErrorCode.NOT_COORDINATOR,
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    }
)
_MEMBERSHIP_LOST = frozenset({ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.ILLEGAL_GENERATION})


class _State(Enum):
    UNJOINED = auto()
    LEADING = auto()
    """Joined as the leader, but the assignment hasn't been computed yet."""
    JOINED = auto()
    STABLE = auto()


class ClassicMember:
    """A classic group member's protocol state. All times are in milliseconds on a monotonic clock."""

    def __init__(self, settings: ConsumerSettings, topics: Iterable[str]) -> None:
        assert settings.group_id is not None, "only consumers with a group id are members"
        self._settings = settings
        self.group_id = settings.group_id
        self._topics = tuple(sorted(topics))

        self._state = _State.UNJOINED
        self.member_id = ""
        self.generation = NO_GENERATION
        self._protocol = ""
        self._members: list[Member] = []
        self._led_partitions: dict[str, int] | None = None
        self._assignments: dict[str, bytes] = {}
        self.owned: tuple[TopicPartition, ...] = ()
        self._heartbeat_ms = 0
        self._not_before_ms = 0
        self._owned_before: tuple[TopicPartition, ...] = ()
        """The partitions that were owned before an eager rebalance, which the `sticky` assignor needs."""

    @property
    def is_stable(self) -> bool:
        return self._state is _State.STABLE

    @property
    def _cooperates(self) -> bool:
        """Whether all configured assignors are cooperative.

        If not, all partitions are revoked before each join.
        """
        return all(name in COOPERATIVE for name in self._settings.assignors)

    def subscribe(self, topics: Iterable[str]) -> list[MemberEvent]:
        """Set the subscribed topics, and rejoin the group if they have changed."""
        wanted = tuple(sorted(topics))
        if wanted == self._topics:
            return []
        self._topics = wanted
        return self._rejoin()

    def partitions_changed(self, partitions: Mapping[str, int]) -> list[MemberEvent]:
        """Report the partition count of each topic. The group leader rejoins if any have changed."""
        known = self._led_partitions
        if known is None or not self.is_stable:
            return []
        same = all(partitions.get(topic, 0) == count for topic, count in known.items())
        return [] if same else self._rejoin()

    def next_request(self, now_ms: int) -> Message | None:
        """Return the request to send now, or None before `next_deadline`."""
        if now_ms < self._not_before_ms:
            return None
        match self._state:
            case _State.UNJOINED:
                return self._join()
            case _State.JOINED:
                return self._sync()
            case _State.STABLE if now_ms >= self._heartbeat_ms:
                return self.heartbeat()
            case _:
                return None

    def heartbeat(self) -> HeartbeatRequest:
        """Return a heartbeat that keeps the membership alive while the application delays a rebalance."""
        return HeartbeatRequest(
            group_id=self.group_id,
            generation_id=self.generation,
            member_id=self.member_id,
            group_instance_id=self._settings.group_instance_id,
        )

    def next_deadline(self) -> int | None:
        """Return when `next_request` will next have a request, unless something else happens first."""
        if self._state is _State.LEADING:
            return None
        return max(self._not_before_ms, self._heartbeat_ms if self.is_stable else 0)

    def handle_response(self, request: Message, response: Any, now_ms: int) -> list[MemberEvent]:
        """Handle a response. Raises ApiError for fatal errors."""
        if isinstance(request, JoinGroupRequest):
            return self._handle_join(response, now_ms)
        if isinstance(request, SyncGroupRequest):
            return self._handle_sync(response, now_ms)
        assert isinstance(request, HeartbeatRequest), "there are no other requests"
        self._heartbeat_ms = now_ms + self._settings.heartbeat_ms
        return self._handle_error(error_code(response.error_code), now_ms)

    def handle_disconnect(self, now_ms: int) -> list[MemberEvent]:
        """Handle a failed request."""
        self._pause(now_ms)
        if self._state is _State.JOINED:
            self._state = _State.UNJOINED
        return [CoordinatorLost()]

    def assign(self, partitions: Mapping[str, int]) -> None:
        """Compute the assignment as the group's leader.

        `partitions` maps each topic to its partition count.
        """
        assert self._state is _State.LEADING, "only the group leader assigns partitions"
        self._led_partitions = dict(partitions)
        assignment = ASSIGNORS[self._protocol](self._members, partitions)
        self._assignments = {
            id_: encode_assignment(topic_partitions) for id_, topic_partitions in assignment.items()
        }
        self._state = _State.JOINED

    def leave(self, reason: str = "the consumer is being closed") -> Message | None:
        """Return the LeaveGroup request.

        Returns None for a static member, which remains in the group until its session expires (KIP-345).
        """
        self._state = _State.UNJOINED
        self.owned = ()
        if not self.member_id or self._settings.group_instance_id is not None:
            return None

        identity = MemberIdentity(member_id=self.member_id, group_instance_id=None, reason=reason)
        self.member_id = ""
        self.generation = NO_GENERATION
        return LeaveGroupRequest(group_id=self.group_id, members=[identity])

    # --- joining ---------------------------------------------------------------------------------

    def _rejoin(self) -> list[MemberEvent]:
        """Start rejoining the group. With an eager assignor, all partitions are revoked first."""
        self._state = _State.UNJOINED
        self._led_partitions = None
        if self._cooperates or not self.owned:
            return []

        self._owned_before = self.owned
        self.owned = ()
        return [Revoked(self._owned_before)]

    def _join(self) -> JoinGroupRequest:
        timeout_ms = self._settings.session_timeout_ms
        return JoinGroupRequest(
            group_id=self.group_id,
            session_timeout_ms=_SESSION_TIMEOUT_MS if timeout_ms is None else timeout_ms,
            rebalance_timeout_ms=self._settings.max_poll_interval_ms,
            member_id=self.member_id,
            group_instance_id=self._settings.group_instance_id,
            protocol_type=_PROTOCOL_TYPE,
            protocols=[
                JoinGroupRequestProtocol(name=name, metadata=encode_subscription(self._subscription(name)))
                for name in self._settings.assignors
            ],
            reason="",
        )

    def _subscription(self, assignor: str) -> Subscription:
        user_data = (
            encode_owned(self._owned_before or self.owned, self.generation) if assignor == "sticky" else None
        )
        return Subscription(
            self._topics, self.owned, self.generation, self._settings.client_rack or None, user_data
        )

    def _handle_join(self, response: JoinGroupResponse, now_ms: int) -> list[MemberEvent]:
        code = error_code(response.error_code)
        if code is ErrorCode.MEMBER_ID_REQUIRED:
            self.member_id = response.member_id
            return []
        if code is not ErrorCode.NONE:
            return self._handle_error(code, now_ms)

        self.member_id = response.member_id
        self.generation = response.generation_id
        self._protocol = response.protocol_name or ""
        self._assignments = {}
        if response.leader != response.member_id or response.skip_assignment:
            self._state = _State.JOINED
            return []

        self._members = [
            Member(member.member_id, decode_subscription(member.metadata), member.group_instance_id)
            for member in response.members
        ]
        self._state = _State.LEADING
        topics = {topic for member in self._members for topic in member.subscription.topics}
        return [AssignmentDue(tuple(sorted(topics)))]

    def _sync(self) -> SyncGroupRequest:
        return SyncGroupRequest(
            group_id=self.group_id,
            generation_id=self.generation,
            member_id=self.member_id,
            group_instance_id=self._settings.group_instance_id,
            protocol_type=_PROTOCOL_TYPE,
            protocol_name=self._protocol,
            assignments=[
                SyncGroupRequestAssignment(member_id=id_, assignment=assignment)
                for id_, assignment in self._assignments.items()
            ],
        )

    def _handle_sync(self, response: SyncGroupResponse, now_ms: int) -> list[MemberEvent]:
        code = error_code(response.error_code)
        if code is not ErrorCode.NONE:
            self._state = _State.UNJOINED
            return self._handle_error(code, now_ms)

        assigned = tuple(sorted(decode_assignment(response.assignment)))
        if any(partition.topic not in self._topics for partition in assigned):
            # A restarted static member receives its old assignment, even if its subscription has changed.
            self._state = _State.UNJOINED
            self._pause(now_ms)
            return []

        self._state = _State.STABLE
        self._heartbeat_ms = now_ms + self._settings.heartbeat_ms
        before = self.owned
        self.owned = assigned
        self._owned_before = ()

        events: list[MemberEvent] = []
        given_up = tuple(topic_partition for topic_partition in before if topic_partition not in assigned)
        if given_up:
            # Rejoin to report that these partitions are free, so that they can go to other members.
            events.append(Revoked(given_up))
            self._state = _State.UNJOINED
        added = tuple(topic_partition for topic_partition in assigned if topic_partition not in before)
        return [*events, Assigned(added)]

    # --- errors ----------------------------------------------------------------------------------

    def _handle_error(self, code: ErrorCode, now_ms: int) -> list[MemberEvent]:
        if code is ErrorCode.NONE:
            return []
        if code is ErrorCode.REBALANCE_IN_PROGRESS:
            return self._rejoin()
        if code in _COORDINATOR_LOST:
            self._pause(now_ms)
            return [CoordinatorLost()]
        if code in _MEMBERSHIP_LOST:
            lost = self.owned
            self.owned = ()
            if code is ErrorCode.UNKNOWN_MEMBER_ID:
                self.member_id = ""
            self.generation = NO_GENERATION
            self._state = _State.UNJOINED
            self._led_partitions = None
            return [Lost(lost)] if lost else []
        raise ApiError(code)

    def _pause(self, now_ms: int) -> None:
        self._not_before_ms = now_ms + self._settings.retry_backoff_ms
