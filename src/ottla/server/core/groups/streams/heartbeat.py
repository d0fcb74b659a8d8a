"""StreamsGroupHeartbeat: join a streams group, renew the session and receive the tasks."""

from collections.abc import Mapping
from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.member_epochs import JOINING, LEAVING_FOR_RESTART
from ottla.protocol.streams_topic_plan import Problem, StreamsStatusCode, plan_topics
from ottla.protocol.streams_topology import InternalTopic, Topology
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.modern.checks import check_epoch, check_instance, check_size
from ottla.server.core.groups.modern.topic_hash import hash_of_topics
from ottla.server.core.groups.streams.assignment import update_assignment
from ottla.server.core.groups.streams.endpoints import EndpointTasks, endpoint_tasks
from ottla.server.core.groups.streams.members import (
    Editor,
    edit,
    find_streams_group,
    increment_epoch,
    remove_member,
    replace_member,
    start_session,
)
from ottla.server.core.groups.streams.target import delay_first_target, update_target
from ottla.server.core.groups.streams.topology_description import request_description
from ottla.server.core.groups.tasks.progress import NO_REPORT
from ottla.server.core.groups.tasks.task import TaskAssignment, TaskId, Tasks
from ottla.server.core.groups.types.streams import NO_EPOCH, StreamsGroup, StreamsMember
from ottla.server.core.groups.types.streams_records import assignment_record, member_record, topology_record
from ottla.server.core.state_machine.decision import CommandRefused


class HeartbeatResponse(NamedTuple):
    """The response to a streams group member's heartbeat."""

    member_id: str
    member_epoch: int
    interval_ms: int = 0
    """How long the member should wait before sending its next heartbeat."""
    task_offset_interval_ms: int = 0
    acceptable_recovery_lag: int = -1
    tasks: Tasks | None = None
    """The member's tasks, or None if the member already knows them."""
    problems: tuple[Problem, ...] = ()
    endpoint_epoch: int = 0
    endpoints: tuple[EndpointTasks, ...] | None = None
    """The group's query endpoints, or None if the member already knows them."""
    missing_topics: tuple[InternalTopic, ...] = ()
    """Topics that the broker must create for the application."""
    needs_description: bool = False
    """Whether the member should send its topology description."""


class StreamsHeartbeat(NamedTuple):
    """A member's heartbeat. Fields that haven't changed since the previous heartbeat are None."""

    group_id: str
    member_id: str
    member_epoch: int
    """The member's last known epoch, or one of JOINING, LEAVING and LEAVING_FOR_RESTART."""
    endpoint_epoch: int
    instance_id: str | None
    rack_id: str | None
    rebalance_timeout_ms: int | None
    topology: Topology | None
    owned: Tasks | None
    """The tasks that the member is currently running."""
    process_id: str | None
    endpoint: tuple[str, int] | None
    client_tags: tuple[tuple[str, str], ...] | None
    restored_offsets: Mapping[TaskId, int] | None
    end_offsets: Mapping[TaskId, int] | None
    stops_application: bool
    can_describe: bool
    """Whether the member can send its topology description on request."""
    client_id: str
    client_host: str

    def decide(self, context: GroupsContext) -> HeartbeatResponse | CommandRefused:
        if self.member_epoch < JOINING:
            editor = edit(context, self.group_id, find_streams_group(context, self.group_id))
            if self.stops_application:
                editor.progress = editor.progress._replace(stopped_by=self.member_id)
            _leave(editor, self.member_id, self.instance_id, self.member_epoch)
            return HeartbeatResponse(self.member_id, self.member_epoch)

        editor = edit(context, self.group_id, self._find_or_create_group(context))
        self._check_size(editor)
        self._find_or_replace_member(editor)

        before = editor.group
        needs_target = self._update_member(editor) | self._update_topology(editor)
        self._update_plan(editor)
        self._update_progress(editor)

        if before.is_empty:
            delay_first_target(editor)
        _update_epoch(editor, needs_target=needs_target)
        delayed = update_target(editor)

        assignment = update_assignment(editor, self.member_id, self.owned)
        start_session(context, self.group_id, self.member_id)

        has_new_tasks = assignment.assigned != before.assignment(self.member_id).assigned
        self._update_endpoint_epoch(editor, before, has_new_tasks=has_new_tasks)
        return self._response(editor, assignment, delayed, has_new_tasks=has_new_tasks)

    def refused(self, error: ApiError) -> HeartbeatResponse | CommandRefused:
        return CommandRefused.with_error(error)

    def _response(
        self, editor: Editor, assignment: TaskAssignment, delayed: Problem | None, *, has_new_tasks: bool
    ) -> HeartbeatResponse:
        context = editor.context
        config = editor.context.config.group_streams
        progress = editor.progress

        stale = _stale(editor, self.member_id)
        problems = [stale, delayed, progress.plan.problem]
        if progress.stopped_by is not None:
            detail = (
                f"Streams group member {progress.stopped_by} encountered a fatal error and requested a "
                "shutdown for the entire application."
            )
            problems.append(Problem(StreamsStatusCode.SHUTDOWN_APPLICATION, detail))

        # A member whose reported tasks differ from its assignment has missed a response, so resend the
        # assignment. Apache Kafka doesn't do this.
        knows_tasks = not has_new_tasks and self.owned in (None, assignment.assigned)
        knows_endpoints = self.endpoint_epoch == progress.endpoint_epoch
        return HeartbeatResponse(
            self.member_id,
            assignment.epoch,
            context.setting(self.group_id, config.heartbeat_interval_ms),
            context.setting(self.group_id, config.task_offset_interval_ms),
            context.setting(self.group_id, config.acceptable_recovery_lag),
            None if knows_tasks and self.member_epoch != JOINING else assignment.assigned,
            tuple([problem for problem in problems if problem is not None]),
            progress.endpoint_epoch,
            None if knows_endpoints else endpoint_tasks(editor.group, context.image),
            progress.plan.missing,
            self.can_describe and stale is None and request_description(editor),
        )

    # Membership

    def _find_or_create_group(self, context: GroupsContext) -> StreamsGroup:
        group = context.find_group(self.group_id)
        if group is None:
            if self.member_epoch == JOINING:
                return StreamsGroup()
            raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"Streams group {self.group_id} not found.")

        if self.member_epoch == JOINING and group.type == "classic" and group.is_empty:
            context.delete_group(self.group_id, group)
            context.log(f"[GroupId {self.group_id}] Converted the empty classic group to a streams group.")
            return StreamsGroup()
        return find_streams_group(context, self.group_id)

    def _check_size(self, editor: Editor) -> None:
        group = editor.group
        if self.member_id not in group.members and (self.instance_id or "") not in group.static_members:
            check_size("streams", len(group.members), editor.context.config.group_streams.max_size)

    def _find_or_replace_member(self, editor: Editor) -> None:
        """Check that the member may join or continue. A returning static member replaces its old id."""
        if self.member_epoch != JOINING:
            if self.instance_id is not None:
                check_instance(editor.group.static_members, self.member_id, self.instance_id)
            editor.group.member(self.group_id, self.member_id)
            self._check_epoch(editor.group.assignment(self.member_id))
            return

        existing_id = None if self.instance_id is None else editor.group.static_members.get(self.instance_id)
        if existing_id is None:
            editor.log(f"Member {self.member_id} joins the streams group.")
            return
        if editor.group.assignment(existing_id).epoch != LEAVING_FOR_RESTART:
            raise ApiError(
                ErrorCode.UNRELEASED_INSTANCE_ID,
                f"Static member {self.member_id} with instance id {self.instance_id} cannot join the group "
                f"because the instance id is owned by {existing_id} member.",
            )

        replace_member(editor, existing_id, self.member_id)
        editor.log(
            f"Static member with instance id {self.instance_id} re-joins the streams group using the streams "
            f"protocol. Created a new member {self.member_id} to replace the existing member {existing_id}."
        )

    def _check_epoch(self, assignment: TaskAssignment) -> None:
        owns_assigned = self.owned is not None and all(
            owned <= assigned for owned, assigned in zip(self.owned, assignment.assigned, strict=True)
        )
        check_epoch("streams", self.member_epoch, assignment, owns_assigned=owns_assigned)

    def _update_member(self, editor: Editor) -> bool:
        """Store the member's changed fields, and return whether a new target assignment is needed."""
        before = editor.group.members.get(self.member_id, StreamsMember())
        after = StreamsMember(
            before.instance_id if self.instance_id is None else self.instance_id,
            before.rack_id if self.rack_id is None else self.rack_id,
            self.client_id,
            self.client_host,
            before.rebalance_timeout_ms if self.rebalance_timeout_ms is None else self.rebalance_timeout_ms,
            before.topology_epoch if self.topology is None else self.topology.epoch,
            before.process_id if self.process_id is None else self.process_id,
            self.endpoint if self.member_epoch == JOINING else self.endpoint or before.endpoint,
            before.client_tags if self.client_tags is None else self.client_tags,
        )

        if after == before:
            return False
        editor.write(member_record(self.group_id, self.member_id, after))
        return after.instance_id is None or _assignment_inputs(after) != _assignment_inputs(before)

    # Topology

    def _update_topology(self, editor: Editor) -> bool:
        """Store the topology if this is the first member to send one, and return whether it was stored."""
        stored = editor.group.topology
        if self.topology is None or (stored is not None and stored.epoch > self.topology.epoch):
            assert stored is not None, "a member sends the topology when it joins"
            return False

        if stored is None:
            editor.log(f"Member initialized the topology with epoch {self.topology.epoch}")
            editor.write(topology_record(self.group_id, self.topology))
            return True
        if stored != self.topology:
            raise ApiError(ErrorCode.INVALID_REQUEST, "Topology updates are not supported yet.")
        return False

    def _update_plan(self, editor: Editor) -> None:
        """Replan the tasks and internal topics if the cluster's topics have changed."""
        progress = editor.progress
        topics = editor.context.image.topics
        topology = editor.group.topology
        assert topology is not None, "the topology was stored earlier"
        if progress.topics is not topics:

            def count(name: str) -> int | None:
                topic = topics.by_name(name)
                return None if topic is None else len(topic.partitions)

            editor.progress = progress._replace(
                topics=topics,
                topic_hash=hash_of_topics(topology.topics, editor.context.image),
                plan=plan_topics(topology, count),
            )

        plan = editor.progress.plan
        if plan.problem is None and self.owned is not None:
            for task in sorted(frozenset().union(*self.owned)):
                _check_task(task, plan.task_counts)

    def _update_progress(self, editor: Editor) -> None:
        group = editor.group
        progress = editor.progress
        warming_up = group.assignment(self.member_id).assigned.copied & group.target(self.member_id).active
        previous = progress.offsets.get(self.member_id)
        offsets = (previous or NO_REPORT).after_heartbeat(
            self.restored_offsets, self.end_offsets, warming_up, editor.context.now.mono_ms
        )

        if offsets != previous:
            progress = progress._replace(offsets=progress.offsets.set(self.member_id, offsets))
        if self.stops_application and progress.stopped_by is None:
            progress = progress._replace(stopped_by=self.member_id)
        editor.progress = progress

    def _update_endpoint_epoch(self, editor: Editor, before: StreamsGroup, *, has_new_tasks: bool) -> None:
        """Bump the endpoint epoch if other members need to learn this member's new address or tasks."""
        old = before.members.get(self.member_id, StreamsMember()).endpoint
        new = editor.group.members[self.member_id].endpoint
        if before.topology is not None and (new != old or (has_new_tasks and new is not None)):
            progress = editor.progress
            editor.progress = progress._replace(endpoint_epoch=progress.endpoint_epoch + 1)


def _assignment_inputs(member: StreamsMember) -> tuple[object, ...]:
    """Return the fields of a static member that affect the target assignment."""
    return member.topology_epoch, member.rack_id, member.client_tags, member.process_id


def _stale(editor: Editor, member_id: str) -> Problem | None:
    epoch = editor.group.members[member_id].topology_epoch
    topology = editor.group.topology
    if topology is None or epoch >= topology.epoch:
        return None
    detail = f"The member's topology epoch {epoch} is behind the group's topology epoch {topology.epoch}."
    return Problem(StreamsStatusCode.STALE_TOPOLOGY, detail)


def _check_task(task: TaskId, task_counts: Mapping[str, int]) -> None:
    """Raise ApiError if a member claims to be running a task that doesn't exist."""
    count = task_counts.get(task.subtopology)
    if count is None:
        raise ApiError(
            ErrorCode.INVALID_REQUEST, f"Subtopology {task.subtopology} does not exist in the topology."
        )
    if not 0 <= task.partition < count:
        raise ApiError(
            ErrorCode.INVALID_REQUEST,
            f"Task {task.partition} for subtopology {task.subtopology} is invalid. Number of tasks for this "
            f"subtopology: {count}",
        )


def _update_epoch(editor: Editor, *, needs_target: bool) -> None:
    """Bump the group epoch if the members, topics or settings have changed."""
    group = editor.group
    context = editor.context
    plan = editor.progress.plan
    assert group.topology is not None, "the topology was stored earlier"

    replicas = context.setting(editor.id, context.config.group_streams.standby_replicas)
    epochs = group.epochs._replace(
        topic_hash=editor.progress.topic_hash,
        validated_topology=group.topology.epoch if plan.problem is None else NO_EPOCH,
        assignment_configs=(("num.standby.replicas", str(replicas)),),
    )

    if needs_target or epochs != group.epochs:
        increment_epoch(editor, epochs)


def _leave(editor: Editor, member_id: str, instance_id: str | None, member_epoch: int) -> None:
    """Remove a member. A restarting static member keeps its tasks until its session expires."""
    if instance_id is None:
        editor.group.member(editor.id, member_id)
        editor.log(f"Member {member_id} left the streams group.")
        remove_member(editor, member_id)
        return

    check_instance(editor.group.static_members, member_id, instance_id)
    member = f"Static member {member_id} with instance id {instance_id}"
    if member_epoch != LEAVING_FOR_RESTART:
        editor.log(f"{member} left the streams group.")
        remove_member(editor, member_id)
        return

    editor.log(f"{member} temporarily left the streams group.")
    assignment = editor.group.assignment(member_id)
    epochs = dict.fromkeys(assignment.assigned.active, 0)
    assignment = assignment._replace(epoch=LEAVING_FOR_RESTART, revoking=Tasks(), epochs=epochs)
    editor.write(assignment_record(editor.id, member_id, assignment))
