"""A partition's leader for one leader epoch: decides which records are committed, and proposes ISR changes.

The controller may elect any in-sync replica, so all in-sync replicas must hold every committed record. But
the controller owns the ISR, and the leader only learns about a change after it has happened. The leader
therefore waits for the *maximal* ISR: the last confirmed ISR, plus any follower that the leader has proposed
to add or that is about to join (KIP-497).

Invariants:

- The high watermark advances to the smallest log end offset in the maximal ISR. It never decreases, and stays
  put while fewer than `min.insync.replicas` replicas are in sync (KIP-966).
- A follower joins the ISR once it has reached both the high watermark and this epoch's first offset. Reaching
  the high watermark alone isn't enough, because a new leader's high watermark may be out of date.
- A follower that lags for `replica.lag.time.max.ms` is removed from the ISR, but the high watermark still
  waits for it until the controller agrees.
- Only one proposal is in flight. It stays in force until a response or the metadata reveals its outcome.

For example, the ISR is {1, 2}, and leader 1 proposes adding broker 3, which is at offset 100. Brokers 1 and 2
then reach 110, but the high watermark stays at 100 until broker 3 fetches more.

Counting only the confirmed ISR, or forgetting the proposal after a timeout, would commit up to 110. If the
controller had already added broker 3, the controller could now elect a leader that lacks ten acknowledged
records.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Final, NamedTuple, assert_never

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import BrokerId, LeaderEpoch, Offset
from ottla.server.core.metadata.brokers import BrokersImage
from ottla.server.core.metadata.partitions import PartitionRegistration
from ottla.server.core.replication.ack_waiters import Committed, Ticked
from ottla.server.core.replication.follower_state import NEVER_MS, UNKNOWN, FollowerState
from ottla.server.core.state_machine.now import Now

_ANY_EPOCH: Final = -1
_RECENT_FETCH_MS: Final = 2_000
_NOT_APPLIED: Final = frozenset({ErrorCode.INELIGIBLE_REPLICA, ErrorCode.OPERATION_NOT_ATTEMPTED})
_OVERTAKEN: Final = frozenset(
    {
        ErrorCode.UNKNOWN_TOPIC_ID,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.INVALID_UPDATE_VERSION,
        ErrorCode.INVALID_REQUEST,
        ErrorCode.NEW_LEADER_ELECTED,
    }
)
"""Errors that indicate that the partition has changed. Its new state will arrive in the metadata."""


class Fetched(NamedTuple):
    """A valid follower fetched from `offset`, and its log doesn't diverge from the leader's."""

    follower: int
    broker_epoch: int
    offset: int
    log_start: int


class StateChanged(NamedTuple):
    """The partition's state in the metadata has changed within the same leader epoch."""

    state: PartitionRegistration


class ProposeIsr(NamedTuple):
    """Effect: propose this ISR to the controller (AlterPartition).

    `members` are (broker id, broker epoch) pairs.
    """

    members: tuple[tuple[int, int], ...]
    partition_epoch: int

    @property
    def isr(self) -> frozenset[int]:
        return frozenset(broker for broker, _ in self.members)


class IsrResponse(NamedTuple):
    """The controller's response to `proposal`. The epochs and `isr` are only valid on success."""

    proposal: ProposeIsr
    error: ErrorCode
    leader_epoch: int = UNKNOWN
    partition_epoch: int = UNKNOWN
    isr: Iterable[int] = ()


class LowWatermarkMoved(NamedTuple):
    """Effect: the lowest log start offset among the replicas may have changed."""


Event = Fetched | StateChanged | IsrResponse | Ticked
Effect = Committed | ProposeIsr | LowWatermarkMoved


class LeaderReplica:
    """A leader's replication state. A new instance is created for each leader epoch."""

    __slots__ = (
        "_brokers",
        "_check_ms",
        "_followers",
        "_lag_max_ms",
        "_last_fetch_ms",
        "_min_insync",
        "_proposal",
        "_state",
        "broker",
        "epoch",
        "epoch_start",
        "high_watermark",
        "isr",
        "log_end",
        "min_isr",
        "partition_epoch",
    )

    def __init__(
        self,
        broker: BrokerId,
        state: PartitionRegistration,
        *,
        high_watermark: Offset,
        log_end: Offset,
        min_insync_replicas: int,
        lag_max_ms: int,
        brokers: Callable[[], BrokersImage],
        last_fetch_ms: Mapping[int, int],
        now: Now,
    ) -> None:
        """Take over as leader, starting from the log's current state.

        Args:
            broker: This broker's id.
            state: The partition's state in the metadata.
            high_watermark: The latest high watermark known to this broker.
            log_end: This broker's log end offset.
            min_insync_replicas: `min.insync.replicas`.
            lag_max_ms: `replica.lag.time.max.ms`.
            brokers: A function that returns the brokers in the current metadata.
            last_fetch_ms: The monotonic time of each broker's last fetch, for any partition.
            now: The current time.
        """
        self.broker = broker
        self.epoch = LeaderEpoch(state.leader_epoch)
        self.isr = frozenset(state.isr)
        self.partition_epoch = state.partition_epoch
        self.high_watermark = high_watermark
        self.log_end = log_end
        self.epoch_start = log_end

        self._lag_max_ms = lag_max_ms
        self._brokers = brokers
        self._state = state
        self._last_fetch_ms = last_fetch_ms
        self._proposal: ProposeIsr | None = None

        self._check_ms = now.mono_ms + lag_max_ms // 2
        self._followers = {
            replica: FollowerState(replica, now.mono_ms if replica in self.isr else NEVER_MS)
            for replica in state.replicas
            if replica != broker
        }
        self.set_min_insync_replicas(min_insync_replicas)

    def set_min_insync_replicas(self, min_insync_replicas: int) -> None:
        """Set `min.insync.replicas`, capped at the number of replicas."""
        assert min_insync_replicas >= 1, "the leader itself is in sync"
        self._min_insync = min_insync_replicas
        self.min_isr = min(min_insync_replicas, len(self._followers) + 1)

    @property
    def has_enough_in_sync_replicas(self) -> bool:
        """Whether records with acks=all can be appended."""
        return len(self.isr) >= self.min_isr

    @property
    def has_reached_epoch_start(self) -> bool:
        """Whether the high watermark has reached the first offset of this leader epoch.

        Until then, this leader may not know which records are committed. It finds out once every ISR member
        has fetched.
        """
        return self.high_watermark >= self.epoch_start

    def has_stable_isr_member(self, follower: int) -> bool:
        """Return whether the follower is in the ISR, with no ISR change pending."""
        return follower in self.isr and self._proposal is None

    def followers_are_ahead(self, recovery_point: Offset, now: Now) -> bool:
        """Return whether in-sync followers exist, and all are actively fetching past `recovery_point`."""
        in_sync = [follower for follower in self._followers.values() if follower.broker_id in self.isr]
        return bool(in_sync) and all(
            follower.log_end_offset > recovery_point
            and now.mono_ms - self._last_fetch_ms.get(follower.broker_id, NEVER_MS) <= _RECENT_FETCH_MS
            for follower in in_sync
        )

    def appended(self, log_end: Offset, now: Now) -> bool:
        """Record that the leader's log now ends at `log_end`. Return whether the high watermark moved.

        This is called for every produce request.
        """
        assert log_end >= self.log_end, "a leader never truncates"
        if self._followers:
            for follower in self._followers.values():
                # Do this before moving `log_end`: a follower at the old end still counts as caught up.
                follower.before_append(self.log_end, self._last_fetch_ms.get(follower.broker_id, NEVER_MS))
            self.log_end = log_end
            return self._advance(now.mono_ms)

        self.log_end = log_end
        has_advanced = log_end > self.high_watermark
        if has_advanced:
            self.high_watermark = log_end
        return has_advanced

    def follower_error(self, follower: int, broker_epoch: int, leader_epoch: int) -> ErrorCode:
        """Return the error for a fetch from a broker that isn't a replica, or has since restarted.

        If the request includes a `leader_epoch`, the broker may know about a newer assignment, so the error
        is retriable.
        """
        if follower not in self._followers:
            has_epoch = leader_epoch != _ANY_EPOCH
            return ErrorCode.UNKNOWN_LEADER_EPOCH if has_epoch else ErrorCode.NOT_LEADER_OR_FOLLOWER

        registration = self._brokers().get(follower)
        if (
            broker_epoch != _ANY_EPOCH
            and registration
            and not registration.fenced
            and registration.epoch > broker_epoch
        ):
            return ErrorCode.NOT_LEADER_OR_FOLLOWER
        return ErrorCode.NONE

    def step(self, event: Event, now: Now) -> list[Effect]:
        match event:
            case Fetched(broker, broker_epoch, offset, log_start):
                follower = self._followers[broker]
                moved = [LowWatermarkMoved()] if log_start != follower.log_start_offset else []
                follower.record_fetch(offset, log_start, broker_epoch, self.log_end, now.mono_ms)
                return [*self._add(follower), *self._commit(now), *moved]
            case StateChanged(state):
                return self._apply_state(state, now)
            case IsrResponse():
                return self._handle_response(event, now)
            case Ticked():
                return [*self._remove_lagging(now.mono_ms), *self._commit(now)]
            case _:
                assert_never(event)

    def next_deadline(self) -> int | None:
        """Return the monotonic time of the next check for lagging followers.

        Return None if the partition has no followers.
        """
        return self._check_ms if self._followers else None

    def preferred_read_replica(self, rack: str, offset: int) -> int | None:
        """Return the follower in `rack` that has the most records after `offset` (KIP-392).

        Return None if the leader is in that rack too, or if no in-sync follower in the rack covers `offset`.
        """
        if self._is_in_rack(self.broker, rack):
            return None

        candidates = [
            follower
            for follower in self._followers.values()
            if follower.broker_id in self.isr
            and follower.log_start_offset <= offset <= follower.log_end_offset
            and self._is_in_rack(follower.broker_id, rack)
        ]
        best = max(
            candidates,
            key=lambda follower: (follower.log_end_offset, follower.last_caught_up_ms, follower.broker_id),
            default=None,
        )
        return None if best is None else best.broker_id

    def _is_in_rack(self, broker: int, rack: str) -> bool:
        registration = self._brokers().get(broker)
        return registration is not None and not registration.fenced and registration.rack == rack

    def low_watermark(self, log_start: Offset) -> int:
        """Return the lowest log start offset among the leader (`log_start`) and its live followers."""
        brokers = self._brokers()
        starts = [
            follower.log_start_offset
            for follower in self._followers.values()
            if (registration := brokers.get(follower.broker_id)) is not None and not registration.fenced
        ]
        return min([log_start, *starts])

    # The high watermark

    def _commit(self, now: Now) -> list[Committed]:
        return [Committed(self.high_watermark)] if self._advance(now.mono_ms) else []

    def _advance(self, now_ms: int) -> bool:
        assert self.high_watermark <= self.log_end, "only records of the log are committed"
        if len(self.isr) < self.min_isr:
            return False

        lowest: int = self.log_end
        for follower in self._followers.values():
            if follower.log_end_offset < lowest and self._is_in_maximal_isr(follower, now_ms):
                lowest = follower.log_end_offset

        if lowest <= self.high_watermark:
            return False
        self.high_watermark = Offset(lowest)
        return True

    def _is_in_maximal_isr(self, follower: FollowerState, now_ms: int) -> bool:
        """Return whether the follower is in the maximal ISR, or is about to join it."""
        if follower.broker_id in self.isr or (self._proposal and follower.broker_id in self._proposal.isr):
            return True
        return follower.is_in_sync(self.log_end, now_ms, self._lag_max_ms) and self._is_eligible(follower)

    # The ISR

    def _add(self, follower: FollowerState) -> list[ProposeIsr]:
        """Propose adding the follower to the ISR if it has caught up."""
        if (
            follower.broker_id in self.isr
            or self._proposal is not None
            or follower.log_end_offset < max(self.high_watermark, self.epoch_start)
            or not self._is_eligible(follower)
        ):
            return []
        return self._propose(self.isr | {follower.broker_id})

    def _remove_lagging(self, now_ms: int) -> list[ProposeIsr]:
        self._check_ms = now_ms + self._lag_max_ms // 2
        lagging = {
            follower.broker_id
            for follower in self._followers.values()
            if follower.broker_id in self.isr
            and not follower.is_in_sync(self.log_end, now_ms, self._lag_max_ms)
        }
        assert self.broker not in lagging, "a leader never removes itself from the ISR"
        return self._propose(self.isr - lagging) if lagging and self._proposal is None else []

    def _is_eligible(self, follower: FollowerState) -> bool:
        """Return whether the controller would accept the follower into the ISR.

        The follower must be eligible, and must not have restarted.
        """
        registration = self._brokers().get(follower.broker_id)
        is_current = registration is not None and follower.broker_epoch in (_ANY_EPOCH, registration.epoch)
        return is_current and self._brokers().is_eligible(follower.broker_id, self._state)

    def _propose(self, isr: frozenset[int]) -> list[ProposeIsr]:
        assert self._proposal is None, "the controller decides one change of the ISR at a time"
        assert self.broker in isr, "the leader is always in sync"
        members = tuple((member, self._epoch_of(member)) for member in sorted(isr))
        self._proposal = ProposeIsr(members, self.partition_epoch)
        return [self._proposal]

    def _epoch_of(self, member: int) -> int:
        """Return an in-sync broker's epoch, or -1 if it hasn't fetched from this leader yet."""
        if member == self.broker:
            registration = self._brokers().get(member)
            return _ANY_EPOCH if registration is None else registration.epoch
        epoch = self._followers[member].broker_epoch
        return _ANY_EPOCH if epoch is None else epoch

    def _handle_response(self, response: IsrResponse, now: Now) -> list[Effect]:
        if response.proposal != self._proposal or response.error in _OVERTAKEN:
            return []
        if response.error in _NOT_APPLIED:
            self._proposal = None
            return []
        if response.error is not ErrorCode.NONE:
            # Retry, since we don't know whether the controller applied the proposal.
            return [response.proposal]
        if response.leader_epoch != self.epoch:
            return []

        self._proposal = None
        assert response.partition_epoch >= self.partition_epoch, "an older ISR never replaces a newer one"
        self.isr = frozenset(response.isr)
        self.partition_epoch = response.partition_epoch
        return [*self._commit(now)]

    def _apply_state(self, state: PartitionRegistration, now: Now) -> list[Effect]:
        """Apply the state from the metadata, if it is newer than the controller's last response."""
        assert state.leader_epoch == self.epoch, "each leader epoch has its own leader"
        self._state = state
        if state.partition_epoch <= self.partition_epoch:
            return []

        self.isr = frozenset(state.isr)
        self.partition_epoch = state.partition_epoch
        self._proposal = None
        self._followers = {
            replica: self._followers.get(replica) or FollowerState(replica, NEVER_MS)
            for replica in state.replicas
            if replica != self.broker
        }
        self.set_min_insync_replicas(self._min_insync)

        return [*self._commit(now), LowWatermarkMoved()]
