"""Reads all of a simulated application's topics, and detects when the input has been processed."""

from collections import defaultdict
from collections.abc import Mapping
from typing import Final

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.settings import LATEST
from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.members import Members
from ottla.streams.topology.graph import Topology

_POLL_MS: Final = 50


class Observer:
    """A `read_committed` consumer that reads every topic. Each topic has one partition."""

    def __init__(self, members: Members, topology: Topology, timeout_ms: int) -> None:
        self._members = members
        self._group_id = topology.application_id
        self._inputs = [
            TopicPartition(topology.topic(topic), 0)
            for subtopology in topology.subtopologies()
            if not subtopology.is_global
            for topic in subtopology.topics
        ]
        self._consumer: Consumer[bytes | None, bytes | None] = Consumer(
            (),
            default_api_timeout_ms=timeout_ms,
            **members.settings("observer"),
        )
        self.records: defaultdict[str, list[RawRecord]] = defaultdict(list)
        """The committed records that have been read so far, keyed by topic."""

    async def start(self) -> None:
        await self._consumer.start()

    async def read_all_results(self) -> None:
        """Read until the application has committed all its input, including its repartition topics."""
        call = fetch_offsets(self._group_id, self._inputs, require_stable=True)
        while True:
            # Fetch the committed offsets first, so that the read below includes the results of every record
            # before those offsets.
            committed = await cluster_of(self._consumer).call(call)
            await self._read_to_end()
            offsets = {partition: commit.offset for partition, commit in committed.items()}
            if all(self.is_at_end(partition, offsets) for partition in self._inputs):
                return
            await self._poll()

    def is_at_end(self, partition: TopicPartition, offsets: Mapping[TopicPartition, int]) -> bool:
        """Return whether the partition's entry in `offsets` is past every record read so far."""
        records = self.records[partition.topic]
        return not records or offsets.get(partition, 0) > records[-1].offset

    async def _read_to_end(self) -> None:
        """Read up to the high watermarks, waiting for any open transactions to finish."""
        consumer = self._consumer
        partitions = [TopicPartition(topic, 0) for topic in self._topics()]
        if set(partitions) != set(consumer.assignment):
            consumer.assign(partitions)
        ends = (await find_offsets(cluster_of(consumer), dict.fromkeys(partitions, LATEST))).complete()
        while any((consumer.position(partition) or 0) < end.offset for partition, end in ends.items()):
            await self._poll()

    async def _poll(self) -> None:
        for record in await self._consumer.poll(timeout_ms=_POLL_MS):
            self.records[record.topic].append(record)

    def _topics(self) -> list[str]:
        """Return the topics known to any broker, since one broker may not have the newest ones yet."""
        replicas = [machine.running.replica for machine in self._members.brokers]
        images = [replica.metadata.image for replica in replicas if replica is not None]
        names = {topic.name for image in images for topic in image.topics.sorted_by_name()}
        return sorted(name for name in names if not name.startswith("__"))
