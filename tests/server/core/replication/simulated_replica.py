"""A simulated broker that hosts one replica of the partition, using the real leader and follower cores.

Metadata reaches the broker after a delay, and its requests can be delayed or lost.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import BrokerId, LeaderEpoch, Offset, Ticket
from ottla.server.core.metadata.partitions import PartitionRegistration
from ottla.server.core.replication import follower, leader
from ottla.server.core.replication.ack_waiters import AckWaiters, Committed, Deposed, Respond, Ticked, Wait
from ottla.server.core.replication.follower import (
    AdvanceLogStart,
    Append,
    FollowerReplica,
    LeaderResponse,
    Locate,
    Located,
    OffsetSpec,
    Position,
    TruncateFullyAndStartAt,
    TruncateTo,
)
from ottla.server.core.replication.leader import Fetched, IsrResponse, LeaderReplica, ProposeIsr, StateChanged
from ottla.server.core.state_machine.now import Now
from tests.server.core.log.a_log import at
from tests.server.core.replication.log_in_memory import Entry, LogInMemory
from tests.server.core.replication.simulated_controller import NO_LEADER, Metadata
from tests.support.seeded import must

if TYPE_CHECKING:
    from tests.server.core.replication.partition_history import World

_LAG_MAX_MS, _BACKOFF_MS, _ACK_TIMEOUT_MS = 300, 50, 1_000
_RESTS_MAX_MS, _ENTRIES_MAX = 40, 30


class FollowerFetch(NamedTuple):
    """The fetch request of a follower, with its broker epoch and the leader epoch that it knows."""

    broker: int
    broker_epoch: int
    leader_epoch: int
    position: Position


class Replica:
    """A broker. After a restart it has its log and an older high watermark."""

    def __init__(self, world: "World", broker: int) -> None:
        self.world, self.broker, self.log = world, broker, LogInMemory()
        self.verified = 0
        """Committed records before this offset are already compared with those of other replicas."""
        self._checkpoint = 0
        self.alive = False
        self.is_cut_off_from_controller = self.is_cut_off_from_brokers = False
        self.start()

    # Life

    def start(self) -> None:
        """Start a new incarnation, which has read the metadata up to its own registration."""
        self.alive, self.epoch = True, self.world.controller.epoch_of(self.broker)
        self._read = len(self.world.controller.history) - 1
        committed = Offset(min(max(self._checkpoint, self.log.log_start_offset), self.log.log_end_offset))
        self.role: LeaderReplica | FollowerReplica = self._follower(NO_LEADER, -1, committed)
        self._acks, self._waiting = AckWaiters(committed), dict[Ticket, int]()
        self._last_fetch_ms: dict[int, int] = {}
        self._asked: FollowerReplica | None = None
        epoch = self.epoch
        self.world.after_a_while(lambda: self._act(epoch))

    def stop(self) -> None:
        self.alive = False
        self._checkpoint = self.world.random.randint(0, self.role.high_watermark)

    @property
    def leads(self) -> bool:
        """Whether this broker considers itself the leader."""
        return self.alive and isinstance(self.role, LeaderReplica)

    @property
    def _now(self) -> Now:
        return at(self.world.schedule.now_ms)

    @property
    def _metadata(self) -> Metadata:
        return self.world.controller.history[self._read]

    def _act(self, epoch: int) -> None:
        """Read metadata, and fetch or check the ISR, repeatedly until this incarnation ends."""
        if not self.alive or epoch != self.epoch:
            return
        if not self.is_cut_off_from_controller:
            self._read = self.world.random.randint(self._read, len(self.world.controller.history) - 1)
            self._apply_state(self._metadata.partition)
        if isinstance(self.role, FollowerReplica):
            self._fetch(self.role)
        else:
            self._tick(self.role)
        self.world.schedule.soon(_RESTS_MAX_MS, lambda: self._act(epoch))

    def _apply_state(self, state: PartitionRegistration) -> None:
        if state.leader_epoch == self.role.epoch:
            if isinstance(self.role, LeaderReplica):
                self._carry_out(self.role, self.role.step(StateChanged(state), self._now))
        elif state.leader == self.broker:
            self._lead(state)
        else:
            committed = self.role.high_watermark
            self.role = self._follower(state.leader, state.leader_epoch, committed)
            self._settle(self._acks.step(Deposed(), self._now))

    # Leading

    def _lead(self, state: PartitionRegistration) -> None:
        committed = self.role.high_watermark
        if isinstance(self.role, FollowerReplica):
            self._acks = AckWaiters(committed)
        self.role = LeaderReplica(
            BrokerId(self.broker),
            state,
            high_watermark=committed,
            log_end=self.log.log_end_offset,
            min_insync_replicas=self.world.min_isr,
            lag_max_ms=_LAG_MAX_MS,
            brokers=lambda: self._metadata.brokers,
            last_fetch_ms=self._last_fetch_ms,
            now=self._now,
        )
        self.log.epochs.assign(self.role.epoch, self.log.log_end_offset)
        self.world.check_isr()
        self._appended(self.role)

    def produce(self, value: int) -> None:
        """Append a record with acks=all."""
        role = self.role
        assert isinstance(role, LeaderReplica), "only leaders are asked"
        if not role.has_enough_in_sync_replicas:
            return
        self.log.append(Entry(role.epoch, value))
        self._appended(role)
        end = self.log.log_end_offset
        if role.high_watermark >= end:
            self.world.acknowledge(end - 1, value)
            return
        ticket = Ticket(value)
        self._waiting[ticket] = end - 1
        self._settle(self._acks.step(Wait(ticket, end, self._now.mono_ms + _ACK_TIMEOUT_MS), self._now))

    def delete_records(self) -> None:
        """Delete records before a random committed offset."""
        self.log.advance_log_start(self.world.random.randint(0, self.role.high_watermark))

    def _appended(self, role: LeaderReplica) -> None:
        if role.appended(self.log.log_end_offset, self._now):
            self._committed()

    def _committed(self) -> None:
        self.world.check_committed(self)
        self._settle(self._acks.step(Committed(self.role.high_watermark), self._now))

    def _settle(self, replies: list[Respond]) -> None:
        for ticket, error in replies:
            offset = self._waiting.pop(ticket)
            if error is ErrorCode.NONE:
                self.world.acknowledge(offset, ticket)

    def _tick(self, role: LeaderReplica) -> None:
        self._settle(self._acks.step(Ticked(), self._now))
        if (role.next_deadline() or 0) <= self._now.mono_ms:
            self._carry_out(role, role.step(Ticked(), self._now))

    def _carry_out(self, role: LeaderReplica, effects: list[leader.Effect]) -> None:
        for effect in effects:
            if isinstance(effect, Committed):
                self._committed()
            elif isinstance(effect, ProposeIsr):
                self._propose(role, effect)

    def _propose(self, role: LeaderReplica, proposal: ProposeIsr) -> None:
        def decide() -> None:
            response = IsrResponse(proposal, ErrorCode.UNKNOWN_SERVER_ERROR)
            if not self.is_cut_off_from_controller:
                decided = self.world.controller.respond(self.broker, role.epoch, proposal)
                self.world.check_isr()
                response = response if self.world.is_lost() else decided
            self.world.after_a_while(lambda: take(response))

        def take(response: IsrResponse) -> None:
            if self.alive and self.role is role:
                self._carry_out(role, role.step(response, self._now))

        self.world.after_a_while(decide)

    def serve(self, fetch: FollowerFetch) -> LeaderResponse:
        """Handle the fetch of a follower. It updates the progress only if the logs don't diverge."""
        role, log, (offset, last_epoch, log_start) = self.role, self.log, fetch.position
        if not isinstance(role, LeaderReplica) or fetch.leader_epoch != role.epoch:
            return LeaderResponse(offset, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        refusal = role.follower_error(fetch.broker, fetch.broker_epoch, fetch.leader_epoch)
        if refusal is not ErrorCode.NONE:
            return LeaderResponse(offset, refusal)
        self._last_fetch_ms[fetch.broker] = self._now.mono_ms
        if last_epoch >= 0:
            epoch, end = log.end_offset_for_epoch(LeaderEpoch(last_epoch))
            if end < 0:
                return LeaderResponse(offset, ErrorCode.OFFSET_OUT_OF_RANGE)
            if epoch < last_epoch or end < offset:
                return LeaderResponse(offset, diverging=(epoch, end))
        if not log.log_start_offset <= offset <= log.log_end_offset:
            return LeaderResponse(offset, ErrorCode.OFFSET_OUT_OF_RANGE)
        fetched = Fetched(fetch.broker, fetch.broker_epoch, offset, log_start)
        self._carry_out(role, role.step(fetched, self._now))
        records = log.read(offset, offset + self.world.random.randint(0, _ENTRIES_MAX))
        return LeaderResponse(offset, ErrorCode.NONE, records, role.high_watermark, log.log_start_offset)

    # Following

    def _follower(self, leader: int, epoch: int, committed: Offset) -> FollowerReplica:
        return FollowerReplica(leader, epoch, self.log, high_watermark=committed, backoff_ms=_BACKOFF_MS)

    def _fetch(self, role: FollowerReplica) -> None:
        position = role.position(self._now)
        if position is not None and role.leader != NO_LEADER and self._asked is not role:
            self._asked = role
            question = FollowerFetch(self.broker, self.epoch, role.epoch, position)
            self._ask(role, lambda leader: leader.serve(question), otherwise=None)

    def _ask(
        self,
        role: FollowerReplica,
        question: Callable[["Replica"], follower.Event],
        otherwise: follower.Event | None,
    ) -> None:
        """Send a request to the leader. It gets a response or a network error."""
        leader = self.world.replicas[role.leader]
        found = otherwise

        def arrive() -> None:
            nonlocal found
            if leader.alive and not (
                leader.is_cut_off_from_brokers or self.is_cut_off_from_brokers or self.world.is_lost()
            ):
                found = question(leader)
            self.world.after_a_while(take)

        def take() -> None:
            if self._asked is role:
                self._asked = None
            if self.role is role and self.alive and found is not None:
                self._copy(role, role.step(found, self._now))

        self.world.after_a_while(arrive)

    def _copy(self, role: FollowerReplica, effects: list[follower.Effect]) -> None:
        for effect in effects:
            match effect:
                case Append(records):
                    self.log.append_copied(bytes(records))
                case TruncateTo(offset):
                    must(offset >= self.verified, "committed records are not truncated", self.broker, offset)
                    self.log.truncate_to(offset)
                case TruncateFullyAndStartAt(offset):
                    self.log.begin_anew_at(offset)
                case AdvanceLogStart(offset):
                    self.log.advance_log_start(min(offset, role.high_watermark))
                case Locate(end):
                    self._locate(role, end)
        self.world.check_committed(self)

    def _locate(self, role: FollowerReplica, end: OffsetSpec) -> None:
        self._asked = role
        unknown = Located(end, -1, ErrorCode.NETWORK_EXCEPTION)
        self._ask(role, lambda leader: leader.locate(end), otherwise=unknown)

    def locate(self, end: OffsetSpec) -> Located:
        """Return the response to ListOffsets."""
        if not self.leads:
            return Located(end, -1, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        latest = end is OffsetSpec.LATEST
        return Located(end, self.log.log_end_offset if latest else self.log.log_start_offset)
