"""Tracks the interactive query endpoints that members use to find the instance holding a key."""

from collections.abc import Iterable
from typing import NamedTuple

from ottla.server.core.groups.tasks.task import TaskId, by_subtopology
from ottla.server.core.groups.types.streams import StreamsGroup
from ottla.server.core.metadata.image import MetadataImage

TopicPartitions = tuple[str, tuple[int, ...]]
"""A topic name and a subset of its partitions."""


class EndpointTasks(NamedTuple):
    """A member's query endpoint, and the input partitions whose state it hosts."""

    host: str
    port: int
    active: tuple[TopicPartitions, ...]
    standby: tuple[TopicPartitions, ...]


def endpoint_tasks(group: StreamsGroup, image: MetadataImage) -> tuple[EndpointTasks, ...]:
    """Return the addresses and partitions of all members that serve queries."""
    endpoints = []
    for member_id, member in group.members.sorted_items():
        if member.endpoint is not None:
            active, standby, warmup = group.assignment(member_id).assigned
            replicas = _sources(standby | warmup, group, image)
            endpoints.append(EndpointTasks(*member.endpoint, _sources(active, group, image), replicas))
    return tuple(endpoints)


def _sources(
    tasks: Iterable[TaskId], group: StreamsGroup, image: MetadataImage
) -> tuple[TopicPartitions, ...]:
    """Return the input partitions that `tasks` read, grouped by topic."""
    assert group.topology is not None, "there are no tasks without a topology"
    subtopologies = {subtopology.id: subtopology for subtopology in group.topology.subtopologies}

    inputs = []
    for subtopology_id, partitions in by_subtopology(tasks):
        for name in sorted(subtopologies[subtopology_id].sources):
            topic = image.topics.by_name(name)
            existing = tuple(
                [
                    partition
                    for partition in partitions
                    if topic is not None and partition < len(topic.partitions)
                ]
            )
            if existing:
                inputs.append((name, existing))
    return tuple(inputs)
