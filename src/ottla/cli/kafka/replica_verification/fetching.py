"""Fetches records from all replicas, including followers."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Final

from ottla.cli.kafka.replica_verification.comparison import Fetched
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import DescribedTopic
from ottla.client.core.call import Node
from ottla.net.channel import Disconnected
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic, ReplicaState
from ottla.protocol.wire.messages.fetch_response import FetchResponse

_DEBUGGING_CONSUMER: Final = -2
_NOTHING: Final = Fetched(-1, b"")


class ReplicaFetcher:
    """Fetches the same offsets from all replicas of the topics."""

    def __init__(self, topics: Sequence[DescribedTopic], fetch_size: int, wait_ms: int) -> None:
        self._ids = {topic.name: topic.id for topic in topics}
        self._names = {topic.id: topic.name for topic in topics}
        self._fetch_size = fetch_size
        self._wait_ms = wait_ms
        self.by_broker: dict[int, list[TopicPartition]] = {}
        for topic in topics:
            for partition in topic.partitions:
                for broker in partition.replicas:
                    name = TopicPartition(topic.name, partition.partition)
                    self.by_broker.setdefault(broker, []).append(name)

    async def fetch(
        self, cluster: Cluster, offsets: Mapping[TopicPartition, int]
    ) -> dict[TopicPartition, dict[int, Fetched]]:
        """Fetch from each partition's offset on, by partition and broker.

        Failed requests return no records.
        """
        results = await asyncio.gather(
            *(self._fetch_from(cluster, broker, offsets) for broker in self.by_broker)
        )
        found: dict[TopicPartition, dict[int, Fetched]] = {}
        for broker, result in zip(self.by_broker, results, strict=True):
            for name in self.by_broker[broker]:
                found.setdefault(name, {})[broker] = result.get(name, _NOTHING)
        return found

    async def _fetch_from(
        self, cluster: Cluster, broker: int, offsets: Mapping[TopicPartition, int]
    ) -> dict[TopicPartition, Fetched]:
        request = self._request(self.by_broker[broker], offsets)
        try:
            response: FetchResponse = await cluster.request(Node(broker), request, connection_name="replicas")
        except Disconnected:
            return {}
        return {
            TopicPartition(self._names[topic.topic_id], data.partition_index): Fetched(
                data.high_watermark, bytes(data.records or b"")
            )
            for topic in response.responses
            for data in topic.partitions
        }

    def _request(
        self, names: Sequence[TopicPartition], offsets: Mapping[TopicPartition, int]
    ) -> FetchRequest:
        by_topic: dict[str, list[FetchPartition]] = {}
        for topic_partition in names:
            partition = FetchPartition(
                partition=topic_partition.partition,
                current_leader_epoch=-1,
                fetch_offset=offsets[topic_partition],
                partition_max_bytes=self._fetch_size,
            )
            by_topic.setdefault(topic_partition.topic, []).append(partition)
        return FetchRequest(
            replica_id=_DEBUGGING_CONSUMER,
            replica_state=ReplicaState(replica_id=_DEBUGGING_CONSUMER),
            max_wait_ms=self._wait_ms,
            min_bytes=1,
            max_bytes=0x7FFFFFFF,
            topics=[
                FetchTopic(topic=topic, topic_id=self._ids[topic], partitions=partitions)
                for topic, partitions in by_topic.items()
            ],
        )
