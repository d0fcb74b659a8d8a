"""Cleans up every group's offsets after topics are deleted."""

from typing import NamedTuple, Self

from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import ZERO
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.offsets.sweep import next_groups
from ottla.server.core.groups.records import offset_tombstone
from ottla.server.core.groups.state import GroupsState
from ottla.server.core.metadata.delta import MetadataDelta


class DeletedTopic(NamedTuple):
    """A topic that was deleted. A new topic with the same name may already exist."""

    id: bytes
    name: str


class DeleteOffsetsOfTopics(NamedTuple):
    """Delete the offsets that belong to deleted topics, a few groups at a time."""

    topics: tuple[DeletedTopic, ...]
    remaining: tuple[str, ...] | None = None
    """The ids of the groups that the sweep hasn't visited yet, or None on the first step."""

    @classmethod
    def after(cls, delta: MetadataDelta) -> Self | None:
        """Return the event for the topics that `delta` deletes, or None if it doesn't delete any."""
        deleted = tuple(DeletedTopic(topic.id, topic.name) for topic in delta.deleted_topics())
        return cls(deleted) if deleted else None

    def decide(self, context: GroupsContext) -> None:
        group_ids, remaining = next_groups(context.state, self.remaining)
        for group_id in group_ids:
            for partition in self._partitions(context.state, group_id):
                context.write(offset_tombstone(group_id, partition))
        if remaining:
            event = DeleteOffsetsOfTopics(self.topics, remaining)
            context.set_timer(("delete offsets of topics", self.topics), 0, event)

    def _partitions(self, state: GroupsState, group_id: str) -> list[TopicPartition]:
        """Return the partitions whose offsets belong to a deleted topic, rather than a recreated one."""
        ids = {topic.name: topic.id for topic in self.topics}
        partitions = {
            partition
            for partition, committed in state.offsets_of(group_id).sorted_items()
            if partition.topic in ids and committed.topic_id in (ZERO, ids[partition.topic])
        }

        for partition, producer_ids in state.transactions_of(group_id).sorted_items():
            for producer_id in producer_ids:
                pending = state.pending[producer_id][group_id, partition]
                if partition.topic in ids and pending.topic_id in (ZERO, ids[partition.topic]):
                    partitions.add(partition)
        return sorted(partitions)
