"""Finds the process that has the state of a key."""

from collections.abc import Callable, Mapping
from typing import NamedTuple, Protocol

from ottla.client.cluster import Cluster
from ottla.link.producer.murmur2 import partition_for_key
from ottla.model.ids import TopicPartition
from ottla.streams.group.tasks import Endpoint, TaskId
from ottla.streams.task import Task
from ottla.streams.topology import Topology


class KeyLocation(NamedTuple):
    """The task that has a key, and the process that runs it."""

    task: TaskId
    endpoint: Endpoint | None
    """None if no process runs the task now."""


class KeyLocator:
    """Finds the task of a key by its partition, and the process by the partitions that it reads."""

    def __init__(
        self,
        topology: Topology,
        cluster: Cluster,
        endpoints: Callable[[], Mapping[TopicPartition, Endpoint]],
    ) -> None:
        """`endpoints` returns the address of the process that reads each partition."""
        self._topology, self._cluster, self._endpoints = topology, cluster, endpoints
        self._subtopologies = {store: each for each in topology.subtopologies() for store in each.stores}

    async def find(self, store: str, key: bytes) -> KeyLocation:
        """Return the location of a key. `key` are its bytes without the window."""
        subtopology = self._subtopologies[store]
        topics = [self._topology.topic(topic) for topic in subtopology.topics]
        view = self._cluster.view
        if not all(view.partitions_of(topic) for topic in topics):
            view = await self._cluster.refresh(topics)
        counts = {topic: len(view.partitions_of(topic)) for topic in topics}
        topic = max(topics, key=lambda name: counts[name])
        partition = partition_for_key(key, counts[topic])
        found = self._endpoints().get(TopicPartition(topic, partition))
        return KeyLocation(TaskId(subtopology.id, partition), found)


class Instance(Protocol):
    """A process that runs the application."""

    @property
    def locator(self) -> KeyLocator | None:
        """None before the process is a member of the group."""

    def find_task(self, id_: TaskId) -> Task | None:
        """Return a task, or None if this process does not run it."""
