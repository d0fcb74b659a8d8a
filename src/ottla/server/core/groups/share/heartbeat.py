"""ShareGroupHeartbeat: join a share group, renew the session and receive the assignment."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.member_epochs import JOINING, LEAVING
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.last_rebalance import describe_new_subscription
from ottla.server.core.groups.modern.assignor import Subscriber
from ottla.server.core.groups.modern.checks import check_size, check_topic_count, has_recent_target
from ottla.server.core.groups.modern.member_assignment import MemberAssignment, MemberState, Partitions
from ottla.server.core.groups.modern.topic_hash import hash_of_topics
from ottla.server.core.groups.share.initialize import UninitializedPartition, uninitialized_partitions
from ottla.server.core.groups.share.members import (
    ShareEditor,
    edit,
    find_share_group,
    increment_epoch,
    remove_member,
    start_session,
)
from ottla.server.core.groups.share.simple import assign_shared
from ottla.server.core.groups.types.share import ShareGroup, ShareMember
from ottla.server.core.groups.types.share_records import (
    assignment_record,
    member_record,
    target_epoch_record,
    target_record,
)
from ottla.server.core.metadata.topics import TopicsImage
from ottla.server.core.state_machine.decision import CommandRefused


class ShareHeartbeatResponse(NamedTuple):
    """The response to a share consumer's heartbeat."""

    member_id: str
    member_epoch: int
    interval_ms: int = 0
    """How long the member should wait before sending its next heartbeat."""
    assignment: Partitions | None = None
    """The member's partitions, or None if the member already knows them."""
    uninitialized: tuple[UninitializedPartition, ...] = ()
    """Partitions that the caller must initialize before a later heartbeat can assign them."""


class ShareHeartbeat(NamedTuple):
    """A share consumer's heartbeat.

    Fields are None if they have not changed since the previous heartbeat.
    """

    group_id: str
    member_id: str
    member_epoch: int
    """The member's last known epoch, or JOINING or LEAVING."""
    rack_id: str | None
    topics: frozenset[str] | None
    client_id: str
    client_host: str

    def decide(self, context: GroupsContext) -> ShareHeartbeatResponse | CommandRefused:
        if self.member_epoch == LEAVING:
            editor = edit(context, self.group_id, find_share_group(context, self.group_id))
            editor.group.member(self.group_id, self.member_id)
            editor.log(f"Member {self.member_id} left the share group.")
            remove_member(editor, self.member_id)
            return ShareHeartbeatResponse(self.member_id, self.member_epoch)

        editor = edit(context, self.group_id, self._find_or_create_group(context))
        self._check_size(editor)
        self._check_member(editor)

        before = editor.group.assignment(self.member_id)
        has_new_topics = self._update_member(editor)
        _update_epoch(editor)
        uninitialized = uninitialized_partitions(editor)
        if not uninitialized:
            _update_target(editor)

        after = self._reconcile(editor, has_new_topics=has_new_topics)
        start_session(context, self.group_id, self.member_id)

        is_complete = self.member_epoch == JOINING or self.topics is not None
        return ShareHeartbeatResponse(
            self.member_id,
            after.epoch,
            context.setting(self.group_id, context.config.group_share.heartbeat_interval_ms),
            frozenset(after.assigned) if is_complete or after.assigned != before.assigned else None,
            tuple(uninitialized),
        )

    def refused(self, error: ApiError) -> ShareHeartbeatResponse | CommandRefused:
        return CommandRefused.with_error(error)

    def _find_or_create_group(self, context: GroupsContext) -> ShareGroup:
        if self.member_epoch == JOINING and context.find_group(self.group_id) is None:
            return ShareGroup()
        return find_share_group(context, self.group_id)

    def _check_size(self, editor: ShareEditor) -> None:
        if self.member_id not in editor.group.members:
            check_size("share", len(editor.group.members), editor.context.config.group_share.max_size)

    def _check_member(self, editor: ShareEditor) -> None:
        """Check the member's epoch. The previous epoch is accepted too, in case a response was lost."""
        if self.member_epoch == JOINING:
            editor.log(f"Member {self.member_id} joins the share group using the share protocol.")
            return

        editor.group.member(self.group_id, self.member_id)
        assignment = editor.group.assignment(self.member_id)
        comparison = f"({self.member_epoch}) than the one known by the group coordinator ({assignment.epoch})"
        rejoin = "The member must abandon all its partitions and rejoin."
        if self.member_epoch > assignment.epoch:
            message = f"The share group member has a greater member epoch {comparison}. {rejoin}"
            raise ApiError(ErrorCode.FENCED_MEMBER_EPOCH, message)
        if self.member_epoch not in (assignment.epoch, assignment.previous_epoch):
            raise ApiError(
                ErrorCode.FENCED_MEMBER_EPOCH,
                f"The share group member has a smaller member epoch {comparison}, and it does not match the "
                f"previous member epoch ({assignment.previous_epoch}). {rejoin}",
            )

    def _update_member(self, editor: ShareEditor) -> bool:
        """Store the member's changed fields, and return whether its subscription has changed."""
        group = editor.group
        before = group.members.get(self.member_id, ShareMember())
        after = ShareMember(
            before.rack_id if self.rack_id is None else self.rack_id,
            self.client_id,
            self.client_host,
            before.topics if self.topics is None else self.topics,
        )

        if after != before:
            editor.write(member_record(self.group_id, self.member_id, after))
        if after.topics != before.topics:
            counts = len(group.subscribed_topics()), len(editor.group.subscribed_topics())
            check_topic_count(*counts, editor.context.image.topics)
            editor.log(describe_new_subscription(self.member_id, after.topics))
            increment_epoch(editor)
        return after.topics != before.topics

    def _reconcile(self, editor: ShareEditor, *, has_new_topics: bool) -> MemberAssignment:
        """Give the member its target assignment immediately.

        Members can share partitions, so there is no need to wait for another member to release one.
        """
        group = editor.group
        member_id = self.member_id
        before = group.assignment(member_id)
        if before.epoch == group.target_epoch and not has_new_topics:
            return before

        topic_ids = _topic_ids(group.members[member_id], editor.context.image.topics)
        assigned = [partition for partition in group.target(member_id) if partition.topic_id in topic_ids]
        epoch = group.target_epoch
        after = MemberAssignment(epoch, before.epoch, MemberState.STABLE, dict.fromkeys(assigned, epoch))
        editor.write(assignment_record(self.group_id, member_id, after))
        return after


def _update_epoch(editor: ShareEditor) -> None:
    """Bump the group epoch if the subscribed topics have changed since the last heartbeat."""
    context = editor.context
    topics = editor.context.image.topics
    if context.soft.checked_topics.get(editor.id) is topics:
        return

    topic_hash = hash_of_topics(editor.group.subscribed_topics(), context.image)
    if topic_hash != editor.group.topic_hash:
        increment_epoch(editor, topic_hash)

    checked = context.soft.checked_topics.set(editor.id, topics)
    context.soft = context.soft._replace(checked_topics=checked)


def _topic_ids(member: ShareMember, topics: TopicsImage) -> frozenset[bytes]:
    """Return the ids of the existing topics that a member subscribes to."""
    ids = [topics.ids.get(name) for name in member.topics]
    return frozenset([topic_id for topic_id in ids if topic_id is not None])


def _update_target(editor: ShareEditor) -> None:
    """Compute the target assignment for the group epoch, unless the last assignment is too recent."""
    group = editor.group
    context = editor.context
    interval_ms = context.setting(editor.id, context.config.group_share.assignment_interval_ms)
    if group.target_epoch >= group.epoch or has_recent_target(
        group.target_since_ms, context.now.wall_ms, interval_ms
    ):
        return

    partition_counts = {
        topic_id: len(topic.partitions) for topic_id, topic in group.initialized.sorted_items()
    }
    subscribers = [
        Subscriber(
            member_id,
            None,
            _topic_ids(member, context.image.topics).intersection(partition_counts),
            group.target(member_id),
        )
        for member_id, member in group.members.sorted_items()
    ]

    targets = assign_shared(subscribers, partition_counts)
    for member_id, _ in group.members.sorted_items():
        if targets[member_id] != group.targets.get(member_id):
            editor.write(target_record(editor.id, member_id, targets[member_id]))

    editor.write(target_epoch_record(editor.id, group.epoch, context.now.wall_ms))
    editor.log(f"Computed a new target assignment for epoch {group.epoch} with 'simple' assignor.")
