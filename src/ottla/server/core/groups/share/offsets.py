"""Administrators change and delete the offsets of a share group without members (KIP-932).

The share coordinator stores these offsets. The caller changes them there, after the group has agreed.
"""

from collections.abc import Mapping
from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.share.members import edit, find_share_group, increment_epoch
from ottla.server.core.groups.types.share import ShareGroup
from ottla.server.core.groups.types.share_records import initialized_record
from ottla.server.core.state_machine.decision import Refused


class PrepareOffsetChange(NamedTuple):
    """Return the state epoch for new offsets. The states of earlier epochs can't be changed any more."""

    group_id: str

    def decide(self, context: GroupsContext) -> int | Refused:
        is_new = context.find_group(self.group_id) is None
        group = ShareGroup() if is_new else find_share_group(context, self.group_id)
        _check_empty(group)
        editor = edit(context, self.group_id, group)
        increment_epoch(editor)
        return editor.group.epoch

    def refused(self, error: ApiError) -> int | Refused:
        return Refused.with_error(error)


class ForgetTopics(NamedTuple):
    """Return the partitions of topics whose states must be deleted. The group starts again without them."""

    group_id: str
    names: frozenset[str] | None = None
    """None for all topics."""

    def decide(self, context: GroupsContext) -> Mapping[bytes, frozenset[int]] | Refused:
        group = find_share_group(context, self.group_id)
        _check_empty(group)
        kept, forgotten = group.initialized, {}
        for topic_id, topic in group.initialized.sorted_items():
            if self.names is None or topic.name in self.names:
                kept, forgotten[topic_id] = kept.remove(topic_id), topic.partitions
        if forgotten:
            editor = edit(context, self.group_id, group)
            editor.write(initialized_record(self.group_id, kept))
        return forgotten

    def refused(self, error: ApiError) -> Mapping[bytes, frozenset[int]] | Refused:
        return Refused.with_error(error)


def _check_empty(group: ShareGroup) -> None:
    if not group.is_empty:
        raise ApiError(ErrorCode.NON_EMPTY_GROUP)
