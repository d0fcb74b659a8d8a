"""Locates a table's partitions and the processes that host them."""

from ottla.client.connecting.cluster import Cluster
from ottla.protocol.ids import TopicPartition
from ottla.streams.group.membership import Membership
from ottla.streams.group.tasks import HostInfo
from ottla.streams.queries.errors import Unavailable
from ottla.streams.topology.graph import Topology


class Locator:
    """Maps partitions to process endpoints, based on the coordinator's heartbeat responses."""

    def __init__(self, topology: Topology, cluster: Cluster, membership: Membership) -> None:
        self._cluster = cluster
        self._membership = membership
        self._topics = {
            store: [topology.topic(topic) for topic in subtopology.topics]
            for subtopology in topology.subtopologies()
            for store in subtopology.stores
        }

    async def count_partitions(self, store: str) -> int:
        """Return the number of tasks that a store is split across. Raises Unavailable."""
        topics = self._topics[store]
        view = self._cluster.view
        if not all(view.partitions_of(topic) for topic in topics):
            view = await self._cluster.refresh(topics)
        counts = [len(view.partitions_of(topic)) for topic in topics]
        if 0 in counts:
            raise Unavailable(f"The topic {topics[counts.index(0)]} does not exist yet.")
        return max(counts)

    def endpoints(self, store: str, partition: int, *, allow_stale: bool) -> list[HostInfo]:
        """Return the partition owner's endpoint, followed by the standby endpoints if `allow_stale`."""
        inputs = [TopicPartition(topic, partition) for topic in self._topics[store]]
        owners = self._membership.endpoints
        standbys = self._membership.standby_endpoints
        endpoints = [owners[topic_partition] for topic_partition in inputs if topic_partition in owners]
        if allow_stale:
            endpoints += [
                endpoint for topic_partition in inputs for endpoint in standbys.get(topic_partition, ())
            ]
        return list(dict.fromkeys(endpoints))
