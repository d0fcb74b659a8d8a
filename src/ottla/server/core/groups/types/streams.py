"""Streams groups, in which the coordinator assigns a Kafka Streams application's tasks (KIP-1071)."""

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.streams_topology import Topology
from ottla.protocol.wire.messages.streams_group_current_member_assignment_key import (
    StreamsGroupCurrentMemberAssignmentKey,
)
from ottla.protocol.wire.messages.streams_group_member_metadata_key import StreamsGroupMemberMetadataKey
from ottla.protocol.wire.messages.streams_group_metadata_key import StreamsGroupMetadataKey
from ottla.protocol.wire.messages.streams_group_target_assignment_member_key import (
    StreamsGroupTargetAssignmentMemberKey,
)
from ottla.protocol.wire.messages.streams_group_target_assignment_metadata_key import (
    StreamsGroupTargetAssignmentMetadataKey,
)
from ottla.protocol.wire.messages.streams_group_topology_key import StreamsGroupTopologyKey
from ottla.server.core.groups.records import GroupRecord, tombstone
from ottla.server.core.groups.tasks.task import NO_TASKS, NOT_ASSIGNED, TaskAssignment, TaskId, Tasks
from ottla.server.core.state_machine.maps import PersistentMap

if TYPE_CHECKING:
    from ottla.server.core.groups.offsets.commit import CommitOffsets
    from ottla.server.core.groups.offsets.fetch import FetchOffsets

_EMPTY: PersistentMap[Any, Any] = PersistentMap()
_COMMIT_BY_EPOCH_FROM = 9
NO_EPOCH = -1


class StreamsMember(NamedTuple):
    """A member's metadata, as sent in its heartbeats."""

    instance_id: str | None = None
    """The instance id if this is a static member (KIP-345), otherwise None."""
    rack_id: str | None = None
    client_id: str = ""
    client_host: str = ""
    rebalance_timeout_ms: int = -1
    topology_epoch: int = NO_EPOCH
    process_id: str = ""
    endpoint: tuple[str, int] | None = None
    """The host and port on which the member serves interactive queries from other members."""
    client_tags: tuple[tuple[str, str], ...] = ()


class Epochs(NamedTuple):
    """The fields stored in the group's metadata record, apart from the group epoch."""

    topic_hash: int = 0
    """The hash of the topics when the group epoch was last incremented. See `modern/topic_hash.py`."""
    validated_topology: int = NO_EPOCH
    """The topology epoch whose topics have all been confirmed to exist, or -1."""
    assignment_configs: tuple[tuple[str, str], ...] = ()
    """The settings that were used to compute the target assignment."""
    stored_description: int = NO_EPOCH
    failed_description: int = NO_EPOCH
    """The topology epochs of the last stored and failed descriptions. Only Apache Kafka sets these two fields
    (KIP-1331)."""


NO_EPOCHS: Final = Epochs()


@dataclass(frozen=True, slots=True)
class StreamsGroup:
    """An immutable streams group. Methods that change it return an updated copy."""

    epoch: int = 1
    """The group epoch, which is incremented by any change that requires a new target assignment."""
    epochs: Epochs = NO_EPOCHS
    target_epoch: int = 1
    """The group epoch for which the target assignments were computed."""
    target_since_ms: int = 0
    """Wall-clock time of the last target assignment, or 0 if the next assignment need not wait."""
    loaded_change_ms: int = field(default=0, compare=False)
    """When the group epoch had last changed at the time of loading. This is the timestamp of its record."""
    topology: Topology | None = None
    members: PersistentMap[str, StreamsMember] = _EMPTY
    targets: PersistentMap[str, Tasks] = _EMPTY
    assignments: PersistentMap[str, TaskAssignment] = _EMPTY
    static_members: PersistentMap[str, str] = _EMPTY
    """Member ids by instance id."""
    holders: PersistentMap[TaskId, frozenset[str]] = _EMPTY
    """The members that hold each task in any role, including members that have yet to release the task."""
    target_owners: PersistentMap[TaskId, str] = _EMPTY
    """For each task, the member whose target assignment lists the task as active."""
    warming_members: frozenset[str] = frozenset()
    """The ids of the members that have warm-up tasks."""

    def target(self, member_id: str) -> Tasks:
        return self.targets.get(member_id, NO_TASKS)

    def assignment(self, member_id: str) -> TaskAssignment:
        return self.assignments.get(member_id, NOT_ASSIGNED)

    def member(self, group_id: str, member_id: str) -> StreamsMember:
        """Look up a member. Raises ApiError if it doesn't exist."""
        member = self.members.get(member_id)
        if member is None:
            raise ApiError(
                ErrorCode.UNKNOWN_MEMBER_ID, f"Member {member_id} is not a member of group {group_id}."
            )
        return member

    def owner(self, task: TaskId) -> str | None:
        """Return the member that runs a task, or None if the task is unassigned or being revoked."""
        holders = self.holders.get(task, frozenset())
        return next(
            (member_id for member_id in holders if task in self.assignment(member_id).assigned.active), None
        )

    def are_in_same_process(self, member_id: str, other_id: str) -> bool:
        """Return whether two members run in the same process, and therefore share a state directory."""
        return self.members[member_id].process_id == self.members[other_id].process_id

    @property
    def warmup_count(self) -> int:
        """The number of warm-up tasks, excluding permanent ones that another assignor put in the targets."""
        return sum(
            len(self.assignment(member_id).assigned.warmup - self.target(member_id).warmup)
            for member_id in self.warming_members
        )

    # Changes

    def with_epoch(self, epoch: int, epochs: Epochs) -> Self:
        return replace(self, epoch=epoch, epochs=epochs)

    def with_target_epoch(self, epoch: int, since_ms: int) -> Self:
        return replace(self, target_epoch=epoch, target_since_ms=since_ms)

    def with_topology(self, topology: Topology | None) -> Self:
        return replace(self, topology=topology)

    def with_target(self, member_id: str, target: Tasks | None) -> Self:
        """Set a member's target assignment, or remove it if `target` is None."""
        targets = self.targets.remove(member_id) if target is None else self.targets.set(member_id, target)

        before = self.target(member_id).active
        after = (target or NO_TASKS).active
        owners = self.target_owners
        for task in before - after:
            if owners.get(task) == member_id:  # the next owner's target may already have been set
                owners = owners.remove(task)
        for task in after:
            owners = owners.set(task, member_id)

        return replace(self, targets=targets, target_owners=owners)

    def with_member(self, member_id: str, member: StreamsMember | None) -> Self:
        """Set a member's metadata, or remove the member if `member` is None."""
        static = self.static_members
        before = self.members.get(member_id)
        if before is not None and before.instance_id and static.get(before.instance_id) == member_id:
            static = static.remove(before.instance_id)

        if member is None:
            return replace(self, members=self.members.remove(member_id), static_members=static)
        if member.instance_id:
            static = static.set(member.instance_id, member_id)
        return replace(self, members=self.members.set(member_id, member), static_members=static)

    def with_assignment(self, member_id: str, assignment: TaskAssignment | None) -> Self:
        """Set a member's current tasks, or remove them if `assignment` is None."""
        before = _held(self.assignment(member_id))
        after = _held(assignment or NOT_ASSIGNED)

        holders = self.holders
        for task in before - after:
            others = holders[task] - {member_id}
            holders = holders.set(task, others) if others else holders.remove(task)
        for task in after - before:
            holders = holders.set(task, holders.get(task, frozenset()) | {member_id})

        assignments = self.assignments.remove(member_id)
        warming = self.warming_members - {member_id}
        if assignment is not None:
            assignments = assignments.set(member_id, assignment)
            if assignment.assigned.warmup:
                warming |= {member_id}

        return replace(self, assignments=assignments, holders=holders, warming_members=warming)

    # The `Group` interface

    @property
    def type(self) -> str:
        return "streams"

    @property
    def protocol_type(self) -> str:
        return "streams"

    @property
    def is_empty(self) -> bool:
        return not len(self.members)

    @property
    def state_name(self) -> str:
        if self.is_empty:
            return "Empty"
        if self.topology is None or self.topology.epoch != self.epochs.validated_topology:
            return "NotReady"
        if self.epoch > self.target_epoch:
            return "Assigning"
        members = self.members.sorted_items()
        is_stable = all(
            self.assignment(member_id).is_reconciled(self.target_epoch) for member_id, _ in members
        )
        return "Stable" if is_stable else "Reconciling"

    @property
    def can_become_classic(self) -> bool:
        return self.is_empty

    @property
    def has_offsets(self) -> bool:
        return True

    @property
    def has_expiring_offsets(self) -> bool:
        return True

    @property
    def empty_since_ms(self) -> int | None:
        return None

    def is_subscribed_to(self, topic: str) -> bool:
        return (
            not self.is_empty
            and self.topology is not None
            and any(topic in subtopology.sources for subtopology in self.topology.subtopologies)
        )

    def session_after_commit(self, member_id: str) -> int | None:
        """Return None, because only heartbeats renew sessions."""

    def check_commit(self, command: "CommitOffsets") -> None:
        """Check that the member owned the tasks in the epoch that it is committing with.

        A client that is not a member may commit only while the group is empty.
        """
        if command.generation < 0 and self.is_empty:
            return
        if command.is_transactional and command.generation < 0 and not command.member_id:
            return  # older producers don't send the member id

        self.member(command.group_id, command.member_id)
        if not command.is_transactional and command.version < _COMMIT_BY_EPOCH_FROM:
            raise ApiError(
                ErrorCode.UNSUPPORTED_VERSION,
                "OffsetCommit version 9 or above must be used by members using the streams group protocol",
            )

        assignment = self.assignment(command.member_id)
        if command.generation == assignment.epoch:
            return
        for offset in command.offsets:
            assigned_in = assignment.epochs.get(TaskId(self._reader_of(offset.topic), offset.partition))
            if (
                command.generation > assignment.epoch
                or assigned_in is None
                or command.generation < assigned_in
            ):
                raise ApiError(ErrorCode.STALE_MEMBER_EPOCH)

    def _reader_of(self, topic: str) -> str:
        """Return the id of the subtopology that reads a topic, or an empty string."""
        subtopologies = () if self.topology is None else self.topology.subtopologies
        return next((subtopology.id for subtopology in subtopologies if topic in subtopology.sources), "")

    def check_fetch(self, command: "FetchOffsets") -> None:
        """Check the member epoch if the OffsetFetch request includes a member id."""
        if command.member_id is None and command.member_epoch < 0:
            return

        member_id = command.member_id or ""
        self.member(command.group_id, member_id)
        if command.member_epoch != self.assignment(member_id).epoch:
            raise ApiError(ErrorCode.STALE_MEMBER_EPOCH)

    def check_offset_delete(self, group_id: str) -> None:
        """Accept the request, because offsets for topics outside the topology can always be deleted."""

    def check_delete(self) -> None:
        if not self.is_empty:
            raise ApiError(ErrorCode.NON_EMPTY_GROUP)

    def tombstones(self, group_id: str) -> list[GroupRecord]:
        """Return the group's tombstones, in the order in which Kafka needs to replay them."""
        members = [member_id for member_id, _ in self.members.sorted_items()]
        return [
            *[
                tombstone(group_id, StreamsGroupCurrentMemberAssignmentKey.KEY, member_id)
                for member_id in members
            ],
            *[
                tombstone(group_id, StreamsGroupTargetAssignmentMemberKey.KEY, member_id)
                for member_id in members
            ],
            tombstone(group_id, StreamsGroupTargetAssignmentMetadataKey.KEY),
            *[tombstone(group_id, StreamsGroupMemberMetadataKey.KEY, member_id) for member_id in members],
            tombstone(group_id, StreamsGroupMetadataKey.KEY),
            tombstone(group_id, StreamsGroupTopologyKey.KEY),
        ]


def _held(assignment: TaskAssignment) -> frozenset[TaskId]:
    return frozenset[TaskId]().union(*assignment.assigned, *assignment.revoking)
