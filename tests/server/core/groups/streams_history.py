"""Random histories of a streams group (KIP-1071).

Members join, run tasks, commit, crash and leave. Topics grow, the topology changes, appends fail, responses
are lost, and the coordinator moves. After each step, the history checks that only one member processes and
commits a task at a time, that members of the same process never share a task, that epochs never decrease, and
that stateful tasks warm up, a few at a time, before they move. At the end, every task must be assigned and no
commit may be lost.
"""

from dataclasses import dataclass, field
from random import Random
from typing import Any

from ottla.protocol.errors import ErrorCode
from ottla.protocol.member_epochs import JOINING, LEAVING, LEAVING_FOR_RESTART
from ottla.protocol.streams_topology import Topology
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.delete_group import DeleteGroup
from ottla.server.core.groups.offsets.commit import CommitOffsets
from ottla.server.core.groups.records import encode_record
from ottla.server.core.groups.streams.heartbeat import HeartbeatResponse, StreamsHeartbeat
from ottla.server.core.groups.tasks.task import NO_TASKS, TaskId, Tasks
from ottla.server.core.groups.types.streams import StreamsGroup
from ottla.server.core.groups.types.streams_records import epoch_record, target_epoch_record, target_record
from ottla.server.core.state_machine.decision import CommandRefused
from tests.server.core.groups.applications import heartbeat, internal, join, override, subtopology
from tests.server.core.groups.consumers import with_topics
from tests.server.core.groups.coordinator import FAILED, Coordinator
from tests.server.core.groups.members import commits, fetches
from tests.support.seeded import must

_REPARTITION = subtopology("0", "t", repartition_sink_topics=("words",))
_COUNT = subtopology(
    "1", repartition_source_topics=(internal("words"),), state_changelog_topics=(internal("counts"),)
)
_LATEST = subtopology("2", "t", state_changelog_topics=(internal("latest"),))
VERSIONS = ((_REPARTITION, _COUNT), (_LATEST,))
"""The topology of the application alternates between these."""
SOURCES = {"0": "t", "1": "words", "2": "t"}
"""The topic that each subtopology reads."""
_END = 100_000
"""The end offset of all changelogs."""


def topology_of(version: int) -> Topology:
    return Topology(version, VERSIONS[version % 2])


@dataclass
class Member:
    """A member with the behaviour of the Java client."""

    name: str
    process: str
    instance: str | None
    """Set for static members."""
    reports_offsets: bool
    knows_ends: bool
    lives: int = 0
    member_id: str = ""
    epoch: int = JOINING
    assigned: Tasks = NO_TASKS
    """The tasks of the last response."""
    running: Tasks = NO_TASKS
    """The member takes time to stop and start tasks."""
    restored: dict[TaskId, int] = field(default_factory=dict)
    """The offsets of its copies of state."""
    paused_until_ms: int = 0
    is_removed: bool = False
    """Whether the coordinator has removed the member, which notices this later."""

    def restart(self) -> None:
        self.lives += 1
        self.member_id = f"{self.name}-{self.lives}"
        self.abandon_tasks()

    def abandon_tasks(self) -> None:
        """Join again with the same id."""
        self.epoch, self.is_removed = JOINING, False
        self.assigned = self.running = NO_TASKS
        self.restored = {}

    def restore(self) -> None:
        """Read more of the changelogs."""
        self.restored = {
            task: min(_END, self.restored.get(task, 0) + _END // 4) for task in self.running.copied
        }

    def with_offsets(self, request: StreamsHeartbeat) -> StreamsHeartbeat:
        if not self.reports_offsets:
            return request
        ends = dict.fromkeys(self.restored, _END) if self.knows_ends else {}
        return request._replace(restored_offsets=self.restored, end_offsets=ends)


@dataclass
class StreamsHistory:
    seed: int
    chance: Random = field(init=False)
    coordinator: Coordinator = field(init=False)
    members: list[Member] = field(init=False)
    replicas: int = field(init=False)
    warmup_replicas: int = field(init=False)
    partitions: int = 3
    version: int = 0
    """Epoch of the application's topology."""
    processors: dict[TaskId, str] = field(default_factory=dict)
    """The member that started each task last."""
    committed: dict[TaskId, int] = field(default_factory=dict)
    """The last accepted commit by task."""
    late_commits: list[tuple[TaskId, CommitOffsets]] = field(default_factory=list)
    """Commits on connections that their members have given up."""
    epochs: tuple[int, int] = (0, 0)
    """The last seen epochs of the group and of its targets."""
    failing: bool = True
    started: int = 0
    """How many active tasks were started."""
    warmups: int = 0
    """How many of them were warm-up tasks before."""

    def __post_init__(self) -> None:
        self.chance = Random(self.seed)
        self.replicas = self.chance.randint(0, 2)
        self.coordinator = Coordinator(GroupsConfig(), image=with_topics(t=self.partitions))
        self.warmup_replicas = self.chance.randint(0, 3)
        override(self.coordinator, "num.warmup.replicas", self.warmup_replicas)
        override(self.coordinator, "num.standby.replicas", self.replicas)
        override(self.coordinator, "assignment.interval.ms", self.chance.choice((0, 1_000)))
        self.members = [
            Member(
                f"m{at}",
                f"process-{self.chance.randint(0, 2)}",
                f"i{at}" if self.chance.random() < 0.3 else None,
                reports_offsets=self.chance.random() < 0.8,
                knows_ends=self.chance.random() < 0.9,
            )
            for at in range(self.chance.randint(1, 5))
        ]
        for member in self.members:
            member.restart()

    @property
    def group(self) -> StreamsGroup | None:
        group = self.coordinator.state.groups.get("g")
        return group if isinstance(group, StreamsGroup) else None

    def run(self, steps: int) -> None:
        for _ in range(steps):
            self._one()
        self.failing = False
        self._settle()

    def _one(self) -> None:
        draw, member = self.chance.random(), self.chance.choice(self.members)
        if draw < 0.1:
            self.coordinator.advance(self.chance.choice((1, 500, 2_000, 10_000, 30_000)), self._fails)
        elif draw < 0.2:
            self._change_cluster()
        elif draw < 0.22:
            member.restart()  # it crashed
        elif draw < 0.23:
            member.paused_until_ms = self.coordinator.now.mono_ms + 60_000
        elif draw < 0.27 and self.late_commits:
            self._commit(*self.late_commits.pop(self.chance.randrange(len(self.late_commits))))
        else:
            for each in self.members:
                if each.paused_until_ms <= self.coordinator.now.mono_ms:
                    self._work(each)
        self._check()

    def _fails(self) -> bool:
        return self.failing and self.chance.random() < 0.1

    # The cluster

    def _change_cluster(self) -> None:
        draw = self.chance.random()
        if draw < 0.25:
            self._move_coordinator()
        elif draw < 0.35:
            self.partitions += 1
            self._create_topics("t")
        elif draw < 0.95:
            self.partitions += self.chance.random() < 0.1
            self._create_topics("t", "words", "counts", "latest")
        else:
            self._deploy_topology()

    def _create_topics(self, *names: str) -> None:
        """Create topics, or partitions that they lack."""
        self.coordinator.image = with_topics(self.coordinator.image, **dict.fromkeys(names, self.partitions))

    def _move_coordinator(self) -> None:
        group = self.group
        if group is not None and group.target_epoch == group.epoch and self.chance.random() < 0.5:
            self._warm_up(group)
        self.coordinator = self.coordinator.reload()

    def _warm_up(self, group: StreamsGroup) -> None:
        """Write targets with warm-up tasks, as another assignor may do."""
        records = [epoch_record("g", group.epoch + 1, group.epochs)]
        for member_id, _ in group.members.sorted_items():
            target = group.target(member_id)
            target = Tasks(target.active, target.warmup, target.standby)
            records.append(target_record("g", member_id, target))
        records.append(target_epoch_record("g", group.epoch + 1, self.coordinator.now.wall_ms))
        self.coordinator.log += map(encode_record, records)

    def _deploy_topology(self) -> None:
        """Stop all members and delete the group, because Kafka does not support updates of a topology."""
        for member in self.members:
            self.coordinator.submit(heartbeat(member.member_id, LEAVING, instance_id=member.instance))
            member.restart()
        if self.coordinator.ask(DeleteGroup("g")) is ErrorCode.NONE:
            self.version, self.epochs = self.version + 1, (0, 0)
            self.committed.clear()

    # Members

    def _work(self, member: Member) -> None:
        draw = self.chance.random()
        if draw < 0.3:
            self._follow_assignment(member)
        elif draw < 0.5 and member.running.active:
            self._send_commit(member)
        elif draw < 0.9:
            self._send_heartbeat(member)

    def _follow_assignment(self, member: Member) -> None:
        """Stop and start tasks."""
        if not member.is_removed:
            started = member.assigned.active - member.running.active
            self.processors |= dict.fromkeys(started, member.member_id)
            self.started += len(started)
            self.warmups += len(started & member.running.warmup)
        member.running = member.assigned
        member.restore()

    def _send_heartbeat(self, member: Member) -> None:
        before = (self.group or StreamsGroup()).assignment(member.member_id).assigned
        response = self._ask(member.with_offsets(self._heartbeat(member)))
        if self.group is not None and member.epoch != JOINING and member.member_id in self.group.members:
            self._check_warmups(self.group, member, before)
        match response:
            case None | CommandRefused(error=ErrorCode.UNRELEASED_INSTANCE_ID):
                pass  # the member sends another heartbeat
            case HeartbeatResponse(member_epoch=epoch) if epoch < JOINING:
                member.restart()
            case HeartbeatResponse():
                must(response.member_epoch >= member.epoch, "epochs only rise", member.member_id)
                member.epoch = response.member_epoch
                if response.tasks is not None:
                    member.assigned = response.tasks
            case _:
                assert isinstance(response, CommandRefused)
                member.abandon_tasks()

    def _ask(self, request: Any) -> Any:
        """Return the response, or None if the append failed or the response got lost."""
        (ticket,) = self.coordinator.submit_batch([request], self._fails())
        response = self.coordinator.responses[ticket]
        return None if response == FAILED or self._fails() else response

    def _heartbeat(self, member: Member) -> StreamsHeartbeat:
        if member.epoch == JOINING:
            is_old = self.version > 0 and self.group is not None and self.chance.random() < 0.1
            topology = topology_of(self.version - is_old)
            return join(member.member_id, topology, process_id=member.process, instance_id=member.instance)
        if self.failing and self.chance.random() < 0.03:
            epoch = LEAVING if member.instance is None else self.chance.choice((LEAVING, LEAVING_FOR_RESTART))
            return heartbeat(member.member_id, epoch, instance_id=member.instance)
        has_followed = member.running == member.assigned
        owned = member.running if has_followed and self.chance.random() < 0.7 else None
        return heartbeat(member.member_id, member.epoch, owned, instance_id=member.instance)

    def _send_commit(self, member: Member) -> None:
        """Commit a task now, or after the connection was lost."""
        task = self.chance.choice(sorted(member.running.active))
        request = commits(
            self.committed.get(task, 0) + 1,
            topic=SOURCES[task.subtopology],
            partition=task.partition,
            member_id=member.member_id,
            generation=member.epoch,
            instance=member.instance,
            version=9,
        )
        if self.chance.random() < 0.2:
            self.late_commits.append((task, request))
        else:
            self._commit(task, request)

    def _commit(self, task: TaskId, request: CommitOffsets) -> None:
        (ticket,) = self.coordinator.submit_batch([request], self._fails())
        if self.coordinator.responses[ticket] == (ErrorCode.NONE,):
            newest = self.processors[task]
            must(request.member_id == newest, "only the last processor of a task commits", task, newest)
            self.committed[task] = request.offsets[0].offset

    # Invariants

    def _check(self) -> None:
        group = self.group
        if group is None:
            return
        epochs = group.epoch, group.target_epoch
        must(epochs[0] >= self.epochs[0] and epochs[1] >= self.epochs[1], "epochs only rise", epochs)
        self.epochs = epochs
        processors: dict[TaskId, str] = {}
        directories: dict[tuple[str, TaskId], str] = {}
        for member in self.members:
            member.is_removed |= member.epoch != JOINING and member.member_id not in group.members
            if member.is_removed:
                continue
            for task in member.running.active:
                other = processors.setdefault(task, member.member_id)
                must(other == member.member_id, "one member processes a task", task, other, member.member_id)
            for task in frozenset().union(*member.running):
                other = directories.setdefault((member.process, task), member.member_id)
                must(other == member.member_id, "processes run a task once", task, other, member.member_id)

    def _check_warmups(self, group: StreamsGroup, member: Member, before: Tasks) -> None:
        """Check how a heartbeat has changed the tasks of a member."""
        after = group.assignment(member.member_id).assigned
        if (after.warmup - before.warmup) & group.target(member.member_id).active:
            warming = [
                task
                for member_id, assignment in group.assignments.sorted_items()
                for task in assignment.assigned.warmup & group.target(member_id).active
            ]
            must(len(warming) <= self.warmup_replicas, "warm-up tasks are limited", warming)
        for other in self.members:
            moved = (before.active - after.active) & group.target(other.member_id).active
            lagging = [task for task in moved if other.restored.get(task, _END) < _END]
            if self.warmup_replicas and other.reports_offsets and other.knows_ends:
                must(not lagging, "tasks warm up before they move", lagging)

    def _settle(self) -> None:
        self._create_topics("t", "words", "counts", "latest")
        for _ in range(60):
            for member in self.members:
                self._send_heartbeat(member)
                self._follow_assignment(member)
                self._check()
            self.coordinator.advance(10_000)
        group = self.group
        assert group is not None, "it has members"
        must(group.state_name == "Stable", "assignments converge", group.state_name)
        tasks = {
            TaskId(each.id, at)
            for each in topology_of(self.version).subtopologies
            for at in range(self.partitions)
        }
        active = [task for member in self.members for task in member.running.active]
        must(sorted(active) == sorted(tasks), "the members share all tasks", active)
        stateful = {task for task in tasks if task.subtopology != "0"}
        processes = len({member.process for member in self.members})
        copies = [task for each in self.members for task in each.running.copied]
        expected = min(self.replicas, processes - 1)
        must(sorted(copies) == sorted([*stateful] * expected), "all copies of state exist", copies)
        for task, offset in self.committed.items():
            (fetched,) = self.coordinator.ask(fetches((SOURCES[task.subtopology], task.partition)))
            must(fetched.offset == offset, "no commit is lost", task)
