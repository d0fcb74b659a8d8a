"""ConsumerGroupHeartbeat: join a consumer group, renew the session and receive the assignment."""

from typing import NamedTuple

from ottla.protocol.authorization import PermissionCheck, allow_all
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicIdPartition
from ottla.protocol.member_epochs import JOINING, LEAVING_FOR_RESTART
from ottla.protocol.wire.messages.consumer_group_partition_metadata_key import (
    ConsumerGroupPartitionMetadataKey,
)
from ottla.server.core.groups.consumer.expressions import refresh
from ottla.server.core.groups.consumer.members import (
    Editor,
    delete_unused_expressions,
    edit,
    find_consumer_group,
    increment_epoch,
    remove_members,
    replace_member,
    revocation_timer,
    start_revocation_timer,
    start_session,
)
from ottla.server.core.groups.consumer.target import preferred_assignor, topic_ids, update_target
from ottla.server.core.groups.consumer.upgrade import upgrade
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.last_rebalance import describe_new_subscription
from ottla.server.core.groups.modern.checks import check_epoch, check_instance, check_size, check_topic_count
from ottla.server.core.groups.modern.member_assignment import MemberAssignment, MemberState, Partitions
from ottla.server.core.groups.modern.reconcile import Heartbeat, TargetAssignment, reconcile
from ottla.server.core.groups.modern.topic_hash import hash_of_topics
from ottla.server.core.groups.records import tombstone
from ottla.server.core.groups.types.classic import ClassicGroup
from ottla.server.core.groups.types.consumer import ClassicMetadata, Consumer, ConsumerGroup
from ottla.server.core.groups.types.consumer_records import assignment_record, member_record
from ottla.server.core.state_machine.decision import CommandRefused


class HeartbeatResponse(NamedTuple):
    """The response to a consumer's heartbeat."""

    member_id: str
    member_epoch: int
    interval_ms: int = 0
    """How long the member should wait before sending its next heartbeat."""
    assignment: Partitions | None = None
    """The member's partitions, or None if the member already knows them."""


class ConsumerHeartbeat(NamedTuple):
    """A consumer's heartbeat. Fields that haven't changed since the previous heartbeat are None."""

    group_id: str
    member_id: str
    member_epoch: int
    """The member's last known epoch, or one of JOINING, LEAVING and LEAVING_FOR_RESTART."""
    instance_id: str | None
    rack_id: str | None
    rebalance_timeout_ms: int | None
    topics: frozenset[str] | None
    expression: str | None
    assignor: str | None
    owned: Partitions | None
    """The partitions that the member currently owns."""
    client_id: str
    client_host: str
    authorize: PermissionCheck = allow_all
    classic: ClassicMetadata | None = None
    """The classic protocol metadata, or None if the member uses the consumer protocol."""

    def decide(self, context: GroupsContext) -> HeartbeatResponse | CommandRefused:
        if self.member_epoch < JOINING:
            editor = edit(context, self.group_id, find_consumer_group(context, self.group_id))
            _leave(editor, self.member_id, self.instance_id, self.member_epoch)
            return HeartbeatResponse(self.member_id, self.member_epoch)

        group = context.state.groups.get(self.group_id)
        if isinstance(group, ConsumerGroup) and self._keeps_partitions(group, context):
            return self._renew(group, context)
        return self.run(self._find_or_create_group(context))

    def run(self, editor: Editor) -> HeartbeatResponse:
        """Update the member and its assignment. Raises ApiError if the heartbeat is rejected."""
        context = editor.context
        self._check_size(editor)
        self._find_or_replace_member(editor)

        before = editor.group.assignment(self.member_id)
        has_new_subscription = self._update_member(editor)
        _update_epoch(editor)
        update_target(editor)
        after = self._reconcile(editor, has_new_subscription)

        start_session(context, self.group_id, self.member_id, editor.group)
        return HeartbeatResponse(
            self.member_id,
            after.epoch,
            context.setting(self.group_id, context.config.group_consumer.heartbeat_interval_ms),
            frozenset(after.assigned) if self._is_complete or after.assigned != before.assigned else None,
        )

    def refused(self, error: ApiError) -> HeartbeatResponse | CommandRefused:
        return CommandRefused.with_error(error)

    @property
    def _protocol(self) -> str:
        return "consumer" if self.classic is None else "classic"

    @property
    def _is_complete(self) -> bool:
        """Whether this is a full heartbeat, which members send when joining and after an error."""
        return self.member_epoch == JOINING or (
            self.rebalance_timeout_ms is not None
            and (self.topics is not None or self.expression is not None)
            and self.owned is not None
        )

    def _keeps_partitions(self, group: ConsumerGroup, context: GroupsContext) -> bool:
        """Return whether the heartbeat changes nothing for the member, except perhaps its epoch.

        This is the usual case.
        """
        member = group.members.get(self.member_id)
        assignment = group.assignment(self.member_id)
        return (
            member is not None
            and (self.rack_id, self.rebalance_timeout_ms, self.topics, self.expression) == (None,) * 4
            and (self.assignor, self.owned, self.classic) == (None,) * 3
            and (member.instance_id, member.client_id, member.client_host, member.expression, member.classic)
            == (self.instance_id, self.client_id, self.client_host, "", None)
            and group.epoch == group.target_epoch
            and assignment.is_reconciled(self.member_epoch)
            and (
                assignment.epoch == group.epoch or assignment.assigned.keys() == group.target(self.member_id)
            )
            and context.soft.checked_topics.get(self.group_id) is context.image.topics
        )

    def _renew(self, group: ConsumerGroup, context: GroupsContext) -> HeartbeatResponse:
        """Renew the session, and advance the member to the group's epoch."""
        if self.member_epoch != group.epoch:
            assigned = group.assignment(self.member_id).assigned
            assignment = MemberAssignment(group.epoch, self.member_epoch, MemberState.STABLE, assigned)
            context.write(assignment_record(self.group_id, self.member_id, assignment))

        start_session(context, self.group_id, self.member_id, group)
        interval_ms = context.setting(self.group_id, context.config.group_consumer.heartbeat_interval_ms)
        return HeartbeatResponse(self.member_id, group.epoch, interval_ms)

    def _find_or_create_group(self, context: GroupsContext) -> Editor:
        group = context.find_group(self.group_id)
        if group is None:
            if self.member_epoch != JOINING:
                raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"Consumer group {self.group_id} not found.")
            return edit(context, self.group_id, ConsumerGroup())

        if self.member_epoch != JOINING or not isinstance(group, ClassicGroup):
            return edit(context, self.group_id, find_consumer_group(context, self.group_id))
        if not group.is_empty:
            return upgrade(context, group)

        context.delete_group(self.group_id, group)
        context.log(f"[GroupId {self.group_id}] Converted the empty classic group to a consumer group.")
        return edit(context, self.group_id, ConsumerGroup())

    def _check_size(self, editor: Editor) -> None:
        group = editor.group
        if self.member_id not in group.members and (self.instance_id or "") not in group.static_members:
            check_size("consumer", len(group.members), editor.context.config.group_consumer.max_size)

    # Membership

    def _find_or_replace_member(self, editor: Editor) -> None:
        """Check that the member may join or continue. A returning static member replaces its old id."""
        if self.instance_id is not None and self.member_epoch != JOINING:
            check_instance(editor.group.static_members, self.member_id, self.instance_id)

        existing_id = None if self.instance_id is None else editor.group.static_members.get(self.instance_id)
        if self.member_epoch != JOINING:
            editor.group.member(self.group_id, self.member_id)
            self._check_epoch(editor.group.assignment(self.member_id))
        elif existing_id is None:
            instance = "" if self.instance_id is None else f" with instance id {self.instance_id}"
            static = "Member" if self.instance_id is None else "Static member"
            editor.log(
                f"{static} {self.member_id}{instance} joins the consumer group using the "
                f"{self._protocol} protocol."
            )
        elif existing_id != self.member_id or self.classic is None:
            self._replace_static_member(editor, existing_id)

    def _replace_static_member(self, editor: Editor, existing_id: str) -> None:
        uses_classic = self.classic is not None or editor.group.members[existing_id].classic is not None
        if not uses_classic and editor.group.assignment(existing_id).epoch != LEAVING_FOR_RESTART:
            raise ApiError(
                ErrorCode.UNRELEASED_INSTANCE_ID,
                f"Static member {self.member_id} with instance id {self.instance_id} cannot join the group "
                f"because the instance id is owned by {existing_id} member.",
            )

        replace_member(editor, existing_id, self.member_id)
        editor.log(
            f"Static member with instance id {self.instance_id} re-joins the consumer group using the "
            f"{self._protocol} protocol. Created a new member {self.member_id} to replace the existing "
            f"member {existing_id}."
        )

    def _check_epoch(self, assignment: MemberAssignment) -> None:
        owns_assigned = self.owned is not None and self.owned <= assignment.assigned.keys()
        check_epoch("consumer", self.member_epoch, assignment, owns_assigned=owns_assigned)

    def _update_member(self, editor: Editor) -> bool:
        """Store the member's changed fields, and return whether its subscription has changed."""
        before = editor.group.members.get(self.member_id, Consumer())
        after = Consumer(
            before.instance_id if self.instance_id is None else self.instance_id,
            before.rack_id if self.rack_id is None else self.rack_id,
            self.client_id,
            self.client_host,
            before.topics if self.topics is None else self.topics,
            before.expression if self.expression is None else self.expression,
            before.rebalance_timeout_ms if self.rebalance_timeout_ms is None else self.rebalance_timeout_ms,
            before.assignor if self.assignor is None else self.assignor,
            self.classic,
        )

        if after != before:
            self._store_member(editor, before, after)
        has_new_matches = bool(after.expression) and refresh(editor, after.expression, self.authorize)
        return has_new_matches or (after.topics, after.expression) != (before.topics, before.expression)

    def _store_member(self, editor: Editor, before: Consumer, after: Consumer) -> None:
        default = editor.context.config.group_consumer.assignors[0]
        assignor = preferred_assignor(editor.group, default)
        topics = editor.group.topics_of(before)
        topic_count = len(editor.group.subscribers)

        editor.write(member_record(self.group_id, self.member_id, after))
        check_topic_count(topic_count, len(editor.group.subscribers), editor.context.image.topics)

        if after.topics != before.topics:
            editor.log(describe_new_subscription(self.member_id, after.topics))
        if after.expression != before.expression:
            editor.log(f"Member {self.member_id} updated its subscribed regex to: {after.expression}.")

        has_new_topics = editor.group.topics_of(after) != topics
        delete_unused_expressions(editor, {before.expression})
        if has_new_topics or preferred_assignor(editor.group, default) != assignor:
            increment_epoch(editor)

    # Assignment

    def _reconcile(self, editor: Editor, has_new_subscription: bool) -> MemberAssignment:
        """Move the member towards its target, and return its new assignment."""
        group = editor.group
        member_id = self.member_id
        before = group.assignment(member_id)
        if before.is_reconciled(group.target_epoch) and not has_new_subscription:
            return before

        subscribed = topic_ids(group, group.members[member_id], editor.context.image.topics)

        def is_taken(partition: TopicIdPartition) -> bool:
            return group.owners.get(partition, member_id) != member_id

        target = TargetAssignment(group.target_epoch, group.target(member_id))
        after = reconcile(before, target, Heartbeat(subscribed, has_new_subscription, self.owned), is_taken)
        if after != before:
            editor.write(assignment_record(self.group_id, member_id, after))
            if after.state is MemberState.UNREVOKED_PARTITIONS and self.classic is None:
                start_revocation_timer(editor.context, self.group_id, member_id, editor.group)
            else:
                editor.context.cancel_timer(revocation_timer(self.group_id, member_id))
        return after


def _update_epoch(editor: Editor) -> None:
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
    if editor.group.has_old_metadata:
        editor.write(tombstone(editor.id, ConsumerGroupPartitionMetadataKey.KEY))


def _leave(editor: Editor, member_id: str, instance_id: str | None, member_epoch: int) -> None:
    """Remove a member. A restarting static member keeps its partitions until its session expires."""
    if instance_id is None:
        editor.group.member(editor.id, member_id)
        editor.log(f"Member {member_id} left the consumer group.")
        remove_members(editor, [member_id])
        return

    check_instance(editor.group.static_members, member_id, instance_id)
    member = f"Static member {member_id} with instance id {instance_id}"
    if member_epoch != LEAVING_FOR_RESTART:
        editor.log(f"{member} left the consumer group.")
        remove_members(editor, [member_id])
        return

    editor.log(f"{member} temporarily left the consumer group.")
    assignment = editor.group.assignment(member_id)
    kept = dict.fromkeys(assignment.assigned, 0)
    assignment = assignment._replace(epoch=LEAVING_FOR_RESTART, assigned=kept, revoking={})
    editor.write(assignment_record(editor.id, member_id, assignment))
