"""Computes a consumer group's target assignment (`TargetAssignmentBuilder`)."""

from collections.abc import Mapping
from operator import itemgetter
from typing import Final

from ottla.server.core.groups.consumer.members import Editor
from ottla.server.core.groups.modern.assignor import Assignor, Subscriber
from ottla.server.core.groups.modern.checks import has_recent_target
from ottla.server.core.groups.modern.range import assign_ranges
from ottla.server.core.groups.modern.uniform import assign_uniformly
from ottla.server.core.groups.types.consumer import Consumer, ConsumerGroup
from ottla.server.core.groups.types.consumer_records import target_epoch_record, target_record
from ottla.server.core.metadata.topics import TopicsImage

ASSIGNORS: Final[Mapping[str, Assignor]] = {"uniform": assign_uniformly, "range": assign_ranges}


def preferred_assignor(group: ConsumerGroup, default: str) -> str:
    """Return the assignor that the most members prefer, breaking ties alphabetically."""
    votes = group.assignor_votes.sorted_items()
    return max(votes, key=itemgetter(1), default=(default, 0))[0]


def topic_ids(group: ConsumerGroup, consumer: Consumer, topics: TopicsImage) -> frozenset[bytes]:
    """Return the ids of the existing topics that a member subscribes to."""
    ids = [topics.ids.get(name) for name in group.topics_of(consumer)]
    return frozenset([topic_id for topic_id in ids if topic_id is not None])


def update_target(editor: Editor) -> None:
    """Compute the target assignment for the group epoch, unless the last assignment is too recent."""
    group = editor.group
    context = editor.context
    if group.target_epoch >= group.epoch:
        return
    interval_ms = context.setting(editor.id, context.config.group_consumer.assignment_interval_ms)
    if has_recent_target(group.target_since_ms, context.now.wall_ms, interval_ms):
        return

    topics = context.image.topics
    subscribers = [
        Subscriber(
            member_id, consumer.instance_id, topic_ids(group, consumer, topics), group.target(member_id)
        )
        for member_id, consumer in group.members.sorted_items()
    ]
    subscribed_ids = frozenset[bytes]().union(*{subscriber.topic_ids for subscriber in subscribers})
    partition_counts: dict[bytes, int] = {
        topic.id: len(topic.partitions) for topic in map(topics.by_id, subscribed_ids) if topic
    }

    name = preferred_assignor(group, context.config.group_consumer.assignors[0])
    targets = ASSIGNORS[name](subscribers, partition_counts)
    for subscriber in subscribers:
        member_id = subscriber.member_id
        target = targets[subscriber.member_id]
        if target != group.targets.get(member_id):
            editor.write(target_record(editor.id, member_id, target))

    editor.write(target_epoch_record(editor.id, group.epoch, context.now.wall_ms))
    editor.log(f"Computed a new target assignment for epoch {group.epoch} with '{name}' assignor.")
