"""A client that reassigns partitions and elects leaders while other clients use them."""

import asyncio
from random import Random

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.elections import elect_leaders
from ottla.client.core.admin.reassignments import alter_reassignments
from ottla.protocol.election_type import ElectionType
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition

_MEAN_PAUSE_S = 3.0
_ELECT_MS = 10_000


class Reassigner:
    """Reassigns partitions at random. At the end it assigns each partition to all brokers."""

    def __init__(
        self, cluster: Cluster, partitions: list[TopicPartition], brokers: list[int], random: Random
    ) -> None:
        self._cluster = cluster
        self._partitions = partitions
        self._brokers = brokers
        self._random = random
        self.stopping = False

    async def run(self) -> None:
        while not self.stopping:
            await asyncio.sleep(self._random.expovariate(1 / _MEAN_PAUSE_S))
            partition = self._random.choice(self._partitions)
            if self._random.random() < 0.5:
                await self._elect(partition)
            else:
                await self._place(partition, self._random.choice([2, 3]))
        for partition in self._partitions:
            while not await self._place(partition, len(self._brokers)):
                pass
        await self._cluster.close()

    async def _elect(self, partition: TopicPartition) -> None:
        """Elect the preferred leader."""
        try:
            await self._cluster.call(elect_leaders(ElectionType.PREFERRED, [partition], _ELECT_MS))
        except (ApiError, CallTimedOut):
            return

    async def _place(self, partition: TopicPartition, replicas: int) -> bool:
        """Assign the partition to `replicas` random brokers.

        Return whether the reassignment was accepted.
        """
        chosen = self._random.sample(self._brokers, replicas)
        try:
            results = await self._cluster.call(alter_reassignments({partition: chosen}))
        except (ApiError, CallTimedOut):
            return False
        return results[partition] is None
