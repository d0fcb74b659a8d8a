"""Lets administrators change or delete an empty share group's offsets (KIP-932).

The offsets themselves are stored by the share coordinator. Once the group coordinator has approved the
change, the caller updates the offsets in the share coordinator.
"""

from collections.abc import Mapping
from functools import reduce
from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.share.initialize import forget_attempts
from ottla.server.core.groups.share.members import edit, find_share_group, increment_epoch
from ottla.server.core.groups.types.share import ShareGroup
from ottla.server.core.groups.types.share_records import initialized_record
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.maps import PersistentMap


class PrepareOffsetChange(NamedTuple):
    """Return a new state epoch for the offset change. The new epoch fences writes from earlier epochs."""

    group_id: str

    def decide(self, context: GroupsContext) -> int | CommandRefused:
        is_new = context.find_group(self.group_id) is None
        group = ShareGroup() if is_new else find_share_group(context, self.group_id)
        _check_empty(group)

        forget_attempts(context, self.group_id)
        editor = edit(context, self.group_id, group)
        increment_epoch(editor)
        return editor.group.epoch

    def refused(self, error: ApiError) -> int | CommandRefused:
        return CommandRefused.with_error(error)


class ForgetTopics(NamedTuple):
    """Mark topics for deletion, and return the partitions whose share state must be deleted.

    The group loses its progress in these topics.

    Repeating the command returns the same topics until `StatesDeleted` confirms the deletion. Otherwise,
    leftover state could outlive its group and fence a new group with the same id, whose epochs would be
    lower.
    """

    group_id: str
    names: frozenset[str] | None = None
    """The topics to forget, or None for all of the group's topics."""

    def decide(self, context: GroupsContext) -> Mapping[bytes, frozenset[int]] | CommandRefused:
        group = find_share_group(context, self.group_id)
        _check_empty(group)
        forget_attempts(context, self.group_id)

        kept = group.initialized
        deleting = group.deleting
        for topic_id, initialized in group.initialized.sorted_items():
            if self._includes(initialized.name):
                kept = kept.remove(topic_id)
                deleting = deleting.set(topic_id, initialized.name)

        if len(kept) < len(group.initialized):
            edit(context, self.group_id, group).write(initialized_record(self.group_id, kept, deleting))

        return {
            topic_id: frozenset(range(len(topic.partitions)))
            for topic_id, name in deleting.sorted_items()
            if self._includes(name) and (topic := context.image.topics.by_id(topic_id)) is not None
        }

    def _includes(self, name: str) -> bool:
        return self.names is None or name in self.names

    def refused(self, error: ApiError) -> Mapping[bytes, frozenset[int]] | CommandRefused:
        return CommandRefused.with_error(error)


class StatesDeleted(NamedTuple):
    """Record that the share coordinator has deleted the state for every partition of these topics."""

    group_id: str
    topic_ids: frozenset[bytes]

    def decide(self, context: GroupsContext) -> ErrorCode:
        group = find_share_group(context, self.group_id)
        deleting = reduce(PersistentMap.remove, self.topic_ids, group.deleting)
        if len(deleting) < len(group.deleting):
            record = initialized_record(self.group_id, group.initialized, deleting)
            edit(context, self.group_id, group).write(record)
        return ErrorCode.NONE

    def refused(self, error: ApiError) -> ErrorCode:
        return error.code


def _check_empty(group: ShareGroup) -> None:
    if not group.is_empty:
        raise ApiError(ErrorCode.NON_EMPTY_GROUP)
