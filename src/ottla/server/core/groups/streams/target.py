"""Computes a streams group's target assignment."""

from typing import Final, NamedTuple

from ottla.protocol.streams_topic_plan import Problem, StreamsStatusCode
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.modern.checks import has_recent_target
from ottla.server.core.groups.streams.members import Editor, edit
from ottla.server.core.groups.tasks.sticky import Demand, StreamsClient, assign
from ottla.server.core.groups.tasks.task import NO_TASKS
from ottla.server.core.groups.types.streams import StreamsGroup
from ottla.server.core.groups.types.streams_records import target_epoch_record, target_record

_DELAYED: Final = "Assignment delayed due to the configured "


def delay_first_target(editor: Editor) -> None:
    """Delay a new group's first assignment, so that more members can join.

    This reduces the number of tasks that have to move later.
    """
    delay_ms = editor.context.setting(
        editor.id, editor.context.config.group_streams.initial_rebalance_delay_ms
    )
    if delay_ms and not editor.progress.is_delayed:
        editor.progress = editor.progress._replace(is_delayed=True)
        editor.context.set_timer(("first target", editor.id), delay_ms, FirstTarget(editor.id))


class FirstTarget(NamedTuple):
    """Fires when the initial rebalance delay is over, to compute the first assignment."""

    group_id: str

    def decide(self, context: GroupsContext) -> None:
        group = context.find_group(self.group_id)
        if isinstance(group, StreamsGroup):
            editor = edit(context, self.group_id, group)
            editor.progress = editor.progress._replace(is_delayed=False)
            if not group.is_empty:
                update_target(editor)


def update_target(editor: Editor) -> Problem | None:
    """Compute new target assignments if the group epoch has changed.

    If the assignment must be delayed, return the reason.
    """
    context = editor.context
    group = editor.group
    if editor.progress.is_delayed:
        return Problem(StreamsStatusCode.ASSIGNMENT_DELAYED, f"{_DELAYED}initial rebalance delay.")
    if group.target_epoch >= group.epoch:
        return None
    interval_ms = context.setting(editor.id, context.config.group_streams.assignment_interval_ms)
    if has_recent_target(group.target_since_ms, context.now.wall_ms, interval_ms):
        return Problem(StreamsStatusCode.ASSIGNMENT_DELAYED, f"{_DELAYED}assignment interval.")

    clients = [
        StreamsClient(member_id, member.process_id, group.assignment(member_id).assigned)
        for member_id, member in group.members.sorted_items()
    ]
    targets = assign(clients, _demand(editor))
    for client in clients:
        target = targets.get(client.member_id, NO_TASKS)
        if target != group.targets.get(client.member_id):
            editor.write(target_record(editor.id, client.member_id, target))

    editor.write(target_epoch_record(editor.id, group.epoch, context.now.wall_ms))
    editor.log(f"Computed a new target assignment for epoch {group.epoch} with 'sticky' assignor.")
    return None


def _demand(editor: Editor) -> Demand:
    """Return the tasks to assign. There are none while the topology's topics are missing."""
    topology = editor.group.topology
    plan = editor.progress.plan
    assert topology is not None, "the first member has sent it"
    replicas = editor.context.setting(editor.id, editor.context.config.group_streams.standby_replicas)
    return Demand(plan.task_counts if plan.problem is None else {}, topology.stateful, replicas)
