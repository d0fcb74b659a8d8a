"""Drives the group coordinator's core without an event loop, and checks invariants after each batch.

As in `runtime/coordinators`, a batch's decisions are applied immediately, then appended and answered
together. If the append fails, the state is rolled back and every command in the batch fails with the error.
"""

from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, field
from typing import Any

from ottla.protocol.ids import Ticket
from ottla.server.core.groups.apply import apply
from ottla.server.core.groups.classic.join import JoinGroup
from ottla.server.core.groups.classic.leave import LeaveGroup
from ottla.server.core.groups.classic.rebalance import session_timer
from ottla.server.core.groups.classic.sync import SyncGroup
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.machine import GroupMachine
from ottla.server.core.groups.records import GroupRecord, decode_record, encode_record
from ottla.server.core.groups.state import GroupsState, SoftState
from ottla.server.core.groups.types.classic import ClassicGroup, ClassicGroupState, GroupMetadata
from ottla.server.core.metadata.image import EMPTY, MetadataImage
from ottla.server.core.state_machine.decision import NO_TICKET, Command, Event, Timer
from ottla.server.core.state_machine.now import Now

AnyCommand = Command[GroupsContext, Any]
AnyEvent = Event[GroupsContext]
FAILED = "the append failed"
START = Now(1_000_000, 1_700_000_000_000)


@dataclass
class Coordinator:
    config: GroupsConfig = field(default_factory=GroupsConfig)
    now: Now = START
    state: GroupsState = field(default_factory=GroupsState)
    soft: SoftState = field(default_factory=SoftState)
    log: list[tuple[bytes, bytes | None]] = field(default_factory=list)
    timers: dict[Hashable, Timer] = field(default_factory=dict)
    responses: dict[Ticket, Any] = field(default_factory=dict)
    log_lines: list[str] = field(default_factory=list)
    batches: list[int] = field(default_factory=list)
    """Number of records in each batch."""
    asked: set[Ticket] = field(default_factory=set)
    durable: GroupsState = field(default_factory=GroupsState)
    """The state that the log replays to."""
    image: MetadataImage = EMPTY
    """The cluster metadata."""

    def submit(self, command: AnyCommand) -> Ticket:
        """Submit a command in a batch of its own."""
        return self.submit_batch([command])[0]

    def ask(self, command: AnyCommand) -> Any:
        """Submit a command and return its response."""
        return self.responses[self.submit(command)]

    def submit_batch(self, commands: list[AnyCommand], fails: bool = False) -> list[Ticket]:
        tickets = [Ticket(len(self.asked) + 1 + at) for at in range(len(commands))]
        self.asked.update(tickets)
        self._run_batch(list(commands), tickets, fails)
        return tickets

    def post(self, event: AnyEvent) -> None:
        """Decide on an event in a batch of its own."""
        self._run_batch([event], [NO_TICKET], False)

    def advance(self, ms: int, fails: Callable[[], bool] = lambda: False) -> None:
        """Let time pass. Each timer fires in a batch of its own."""
        end_ms = self.now.mono_ms + ms
        while due := sorted(
            (timer.deadline_ms, str(key), key)
            for key, timer in self.timers.items()
            if timer.deadline_ms <= end_ms
        ):
            deadline_ms, _, key = due[0]
            self._pass(deadline_ms - self.now.mono_ms)
            self._run_batch([self.timers.pop(key).event], [NO_TICKET], fails(), key)
        self._pass(end_ms - self.now.mono_ms)

    def _pass(self, ms: int) -> None:
        if ms > 0:
            self.now = Now(self.now.mono_ms + ms, self.now.wall_ms + ms)

    def reload(self, config: GroupsConfig | None = None) -> "Coordinator":
        """Return another coordinator that has loaded the same log."""
        other = Coordinator(config or self.config, self.now, log=list(self.log), image=self.image)
        for key, value in other.log:
            other.state = apply(other.state, decode_record(key, value))
        other.durable = other.state
        started = GroupMachine(other.config, self.image).start(other.state, other.now)
        other.soft = started.soft
        other.timers = {key: timer for key, timer in started.timers.items() if timer is not None}
        other._check()
        return other

    def group(self, group_id: str = "g") -> ClassicGroup:
        group = self.find_group(group_id)
        assert isinstance(group, ClassicGroup)
        return group

    def find_group(self, group_id: str = "g") -> Any:
        context = GroupsContext(self.state, self.soft, NO_TICKET, self.now, self.image, self.config)
        return context.find_group(group_id)

    # One batch

    def _run_batch(
        self,
        commands: Sequence[AnyCommand | AnyEvent],
        tickets: list[Ticket],
        fails: bool,
        fired: Hashable = None,
    ) -> None:
        state, soft = self.state, self.soft
        decisions = [self._decide(*asked) for asked in zip(commands, tickets, strict=True)]
        responses = {each.ticket: each.response for decision in decisions for each in decision.responses}
        assert sum(len(decision.responses) for decision in decisions) == len(responses), (
            "no command is answered twice"
        )
        records = [
            encode_record(record)
            for decision in decisions
            for record in decision.records
            if isinstance(record, GroupRecord)
        ]
        if fails and records:
            self.state = state
            lost = (frozenset(responses) | frozenset(tickets)) - {NO_TICKET}
            self.soft = soft.forget(lost)
            self._store_responses(dict.fromkeys(lost, FAILED))
            if fired is not None:
                # A timer fires again if the append has failed.
                self.timers[fired] = Timer(self.now.mono_ms + 500, commands[0])
            self._check()
            return
        self.log += records
        self.batches.append(len(records))
        for key, value in records:
            self.durable = apply(self.durable, decode_record(key, value))
        for decision in decisions:
            for timer_key, timer in decision.timers.items():
                self.timers.pop(timer_key, None)
                if timer is not None:
                    self.timers[timer_key] = timer
        self._store_responses(responses)
        self._check()

    def _decide(self, command: AnyCommand | AnyEvent, ticket: Ticket) -> GroupsContext:
        machine = GroupMachine(self.config, self.image)
        decision = machine.decide(self.state, self.soft, command, ticket, self.now)
        for record in decision.records:
            self.state = apply(self.state, record)
        self.soft = decision.soft
        self.log_lines += decision.log_lines
        return decision

    def _store_responses(self, responses: dict[Ticket, Any]) -> None:
        for ticket, response in responses.items():
            assert ticket not in self.responses, "no command is answered twice"
            self.responses[ticket] = response

    # Invariants

    @property
    def waiting(self) -> set[Ticket]:
        return self.asked - set(self.responses)

    def _check(self) -> None:
        assert self.state == self.durable, "the live state is what the log replays to"
        in_groups: list[Ticket] = []
        for group_id, group in self.soft.groups.sorted_items():
            check_group(group)
            assert group_id == group.id
            in_groups += [ticket for _, ticket in group.joining.sorted_items()]
            in_groups += [ticket for _, ticket in group.syncing.sorted_items()]
            self._check_timers(group)
            self._check_written(group)
        assert sorted(in_groups) == sorted(self.waiting), "each unanswered command waits in one group"
        for group_id, durable in self.state.groups.sorted_items():
            if isinstance(durable, GroupMetadata) and group_id not in self.soft.groups:
                assert not durable.members, "a group with members is in memory"

    def _check_timers(self, group: ClassicGroup) -> None:
        for member in group.all_members():
            assert session_timer(group.id, member.id) in self.timers, "every member has a session"
        for member_id, _ in group.pending_join.sorted_items():
            assert session_timer(group.id, member_id) in self.timers, "every pending member has a session"
        if group.is_in(ClassicGroupState.PREPARING_REBALANCE):
            assert ("join", group.id) in self.timers, "a rebalance has a timer"
        if len(group.pending_sync):
            assert ("sync", group.id) in self.timers, "waiting for SyncGroup has a timer"

    def _check_written(self, group: ClassicGroup) -> None:
        """Check that the record of a stable group matches it."""
        durable = self.state.groups.get(group.id)
        assert isinstance(durable, GroupMetadata), "a group in memory is in the log"
        if group.is_in(ClassicGroupState.STABLE):
            assert durable.generation == group.generation
            assert {m.id: m.assignment for m in durable.members} == {
                m.id: m.assignment for m in group.all_members()
            }


def check_group(group: ClassicGroup) -> None:
    ids = {member.id for member in group.all_members()}
    assert group.leader in ids if ids else group.leader is None, "the leader is a member"
    assert not ids & {member_id for member_id, _ in group.pending_join.sorted_items()}
    assert {member_id for member_id, _ in group.joining.sorted_items()} <= ids
    assert {member_id for member_id, _ in group.syncing.sorted_items()} <= ids
    assert {member_id for member_id, _ in group.pending_sync.sorted_items()} <= ids
    static = {m.instance_id: m.id for m in group.all_members() if m.instance_id is not None}
    assert dict(group.static_members.sorted_items()) == static
    supporters: dict[str, int] = {}
    for member in group.all_members():
        for name, _ in member.protocols:
            supporters[name] = supporters.get(name, 0) + 1
    assert dict(group.supporters.sorted_items()) == supporters

    if len(group.joining):
        assert group.is_in(ClassicGroupState.PREPARING_REBALANCE), "members join only during a rebalance"
    if len(group.syncing):
        assert group.is_in(ClassicGroupState.COMPLETING_REBALANCE), (
            "members wait for assignments only before they are sent"
        )
    assert group.is_in(ClassicGroupState.EMPTY) == (not ids) or group.is_in(
        ClassicGroupState.PREPARING_REBALANCE
    )


__all__ = ["FAILED", "Coordinator", "JoinGroup", "LeaveGroup", "SyncGroup", "check_group"]
