"""Topics and their partitions, by id and by name."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from ottla.protocol.uuid import Uuid, format_uuid
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.server.core.metadata.partitions import PartitionRegistration, merged, partition_of, without_elr
from ottla.server.core.metadata.record import ReplayError
from ottla.server.core.state_machine.maps import PersistentMap

if TYPE_CHECKING:
    from collections.abc import Iterable

    from ottla.protocol.wire.message import Message
    from ottla.protocol.wire.messages.clear_elr_record import ClearElrRecord
    from ottla.protocol.wire.messages.partition_change_record import PartitionChangeRecord
    from ottla.protocol.wire.messages.remove_topic_record import RemoveTopicRecord
    from ottla.protocol.wire.messages.topic_record import TopicRecord


class Topic(NamedTuple):
    """A topic and its partitions. Recreating a topic with the same name gives it a new id."""

    name: str
    id: Uuid
    partitions: PersistentMap[int, PartitionRegistration] = PersistentMap()

    def sorted_partitions(self) -> list[tuple[int, PartitionRegistration]]:
        return self.partitions.sorted_items()


class TopicsImage(NamedTuple):
    """All of the cluster's topics, indexed by id and by name."""

    topics: PersistentMap[Uuid, Topic] = PersistentMap()
    ids: PersistentMap[str, Uuid] = PersistentMap()

    def by_id(self, topic_id: bytes) -> Topic | None:
        return self.topics.get(Uuid(topic_id))

    def by_name(self, name: str) -> Topic | None:
        topic_id = self.ids.get(name)
        return None if topic_id is None else self.topics[topic_id]

    def partition(self, name: str, index: int) -> PartitionRegistration | None:
        topic = self.by_name(name)
        return None if topic is None else topic.partitions.get(index)

    def count_partitions(self) -> int:
        return sum([len(topic.partitions) for _, topic in self.topics.sorted_items()])

    def sorted_by_name(self) -> list[Topic]:
        return [self.topics[topic_id] for _, topic_id in self.ids.sorted_items()]


def add_topic(image: TopicsImage, record: TopicRecord) -> TopicsImage:
    existing_id = image.ids.get(record.name)
    if existing_id is not None:
        raise ReplayError(record, f"topic {record.name} already exists with id {format_uuid(existing_id)}")

    topic_id = Uuid(record.topic_id)
    if topic_id in image.topics:
        raise ReplayError(
            record, f"id {format_uuid(topic_id)} is already used by {image.topics[topic_id].name}"
        )

    topic = Topic(record.name, topic_id)
    return TopicsImage(image.topics.set(topic_id, topic), image.ids.set(record.name, topic_id))


def remove_topic(image: TopicsImage, record: RemoveTopicRecord) -> TopicsImage:
    topic = require_topic(image, record, record.topic_id)
    return TopicsImage(image.topics.remove(topic.id), image.ids.remove(topic.name))


def update_partitions(image: TopicsImage, *records: PartitionRecord | PartitionChangeRecord) -> TopicsImage:
    """Apply a run of records that add, replace or change the partitions of a single topic."""
    topic = require_topic(image, records[0], records[0].topic_id)
    updated: dict[int, PartitionRegistration] = {}
    for record in records:
        index = record.partition_id
        if isinstance(record, PartitionRecord):
            updated[index] = partition_of(record)
        elif partition := updated.get(index) or topic.partitions.get(index):
            updated[index] = merged(partition, record)
        else:
            raise ReplayError(record, f"topic {topic.name} has no partition {index}")

    return _with(image, topic, updated.items())


def clear_elr(image: TopicsImage, record: ClearElrRecord) -> TopicsImage:
    """Clear the eligible leader replicas for the record's topic, or for all topics if it names none."""
    topics = [image.by_name(record.topic_name)] if record.topic_name else image.sorted_by_name()
    for topic in topics:
        if topic is None:
            raise ReplayError(record, f"there is no topic named {record.topic_name}")
        for index, partition in topic.sorted_partitions():
            cleared = without_elr(partition)
            if cleared is not partition:
                image = _with(image, image.topics[topic.id], [(index, cleared)])
    return image


def require_topic(image: TopicsImage, record: Message, topic_id: bytes) -> Topic:
    """Return the topic with this id. Raises ReplayError if it does not exist."""
    topic = image.topics.get(Uuid(topic_id))
    if topic is None:
        raise ReplayError(record, f"there is no topic with id {format_uuid(topic_id)}")
    return topic


def _with(
    image: TopicsImage, topic: Topic, partitions: Iterable[tuple[int, PartitionRegistration]]
) -> TopicsImage:
    changed = Topic(topic.name, topic.id, topic.partitions.updated(partitions))
    return TopicsImage(image.topics.set(topic.id, changed), image.ids)
