"""Finds the partitions that the share coordinator must initialize before a group can read them."""

from typing import Final, NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicIdPartition
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.modern.member_assignment import Partitions
from ottla.server.core.groups.share.members import ShareEditor, edit, increment_epoch
from ottla.server.core.groups.state import Initializing
from ottla.server.core.groups.types.share import InitializedTopic, ShareGroup
from ottla.server.core.groups.types.share_records import initialized_record

_FROM_START: Final = 0
_BY_POLICY: Final = -1
"""Let `share.auto.offset.reset` choose the start offset when a member first reads the partition."""


class UninitializedPartition(NamedTuple):
    """A partition that has no state in the share coordinator yet, together with its initial state."""

    partition: TopicIdPartition
    state_epoch: int
    start_offset: int


def uninitialized_partitions(editor: ShareEditor) -> list[UninitializedPartition]:
    """Return the group's subscribed partitions that the caller must initialize.

    The result is empty while another request is initializing partitions for the same group.
    """
    context = editor.context
    group = editor.group
    attempts = context.soft.initializing.get(editor.id, Initializing(group.epoch, 0))
    if attempts.busy_until_ms > context.now.mono_ms:
        return []

    uninitialized = []
    for name in sorted(group.subscribed_topics()):
        topic = context.image.topics.by_name(name)
        if topic is not None:
            initialized = group.initialized.get(topic.id)
            # Partitions that are added to a topic later are read from the beginning.
            start_offset = _BY_POLICY if initialized is None else _FROM_START
            uninitialized += [
                UninitializedPartition(TopicIdPartition(topic.id, index), attempts.state_epoch, start_offset)
                for index in range(len(topic.partitions))
                if initialized is None or index not in initialized.partitions
            ]

    if uninitialized:
        until_ms = context.now.mono_ms + context.config.group_share_initialize_retry_interval_ms
        initializing = context.soft.initializing.set(editor.id, attempts._replace(busy_until_ms=until_ms))
        context.soft = context.soft._replace(initializing=initializing)
    else:
        forget_attempts(context, editor.id)
    return uninitialized


def forget_attempts(context: GroupsContext, group_id: str) -> None:
    """Discard earlier attempts, so that the next initialization uses the current group epoch."""
    if group_id in context.soft.initializing:
        context.soft = context.soft._replace(initializing=context.soft.initializing.remove(group_id))


class PartitionsInitialized(NamedTuple):
    """Record that the share coordinator has initialized these partitions.

    Any partitions that failed to initialize will be retried.
    """

    group_id: str
    partitions: Partitions

    def decide(self, context: GroupsContext) -> ErrorCode:
        attempts = context.soft.initializing.get(self.group_id)
        if attempts is not None:
            initializing = context.soft.initializing.set(self.group_id, attempts._replace(busy_until_ms=0))
            context.soft = context.soft._replace(initializing=initializing)

        group = context.find_group(self.group_id)
        if isinstance(group, ShareGroup) and self.partitions:
            editor = edit(context, self.group_id, group)
            initialized = group.initialized
            deleting = group.deleting

            for topic_id, _ in initialized.sorted_items():
                if context.image.topics.by_id(topic_id) is None:
                    initialized = initialized.remove(topic_id)

            for topic_id, index in sorted(self.partitions):
                topic = context.image.topics.by_id(topic_id)
                if topic is not None:
                    entry = initialized.get(topic_id, InitializedTopic(topic.name, frozenset()))
                    entry = entry._replace(partitions=entry.partitions | {index})
                    initialized = initialized.set(topic_id, entry)
                    deleting = deleting.remove(topic_id)

            editor.write(initialized_record(self.group_id, initialized, deleting))
            increment_epoch(editor)
        return ErrorCode.NONE

    def refused(self, error: ApiError) -> ErrorCode:
        return error.code
