"""A client that creates and deletes topics, and checks that all nodes see the result."""

import asyncio
from random import Random

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.client.core.call import RetriableError
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError
from ottla.server.core.metadata.image import MetadataImage
from ottla.sim.invariants import Invariant, Violation

_KEPT = 3


class TopicChurn:
    """Creates topics with new names, and deletes the oldest ones."""

    def __init__(self, cluster: Cluster, replication_factor: int, random: Random) -> None:
        self._cluster = cluster
        self._replication_factor = replication_factor
        self._random = random
        self._made: dict[str, int] = {}
        """Number of partitions by topic, for topics whose creation was acknowledged."""
        self._deleted: list[str] = []
        self._number = 0
        self.operations = 0
        self.stopping = False

    async def run(self) -> None:
        while not self.stopping:
            try:
                await (self._delete() if len(self._made) > _KEPT else self._create())
                self.operations += 1
            except (ApiError, CallTimedOut, Disconnected, RetriableError):
                pass  # the result is unknown, so this topic is not checked
            await asyncio.sleep(self._random.expovariate(2))
        await self._cluster.close()

    async def _create(self) -> None:
        """Create a topic, without retries: a delayed request could create it again after its deletion."""
        self._number += 1
        name = f"churn-{self._number}"
        partitions = self._random.randint(1, 2)
        call = create_topic(name, partitions, self._replication_factor)
        await self._cluster.refresh([])
        call.read(await self._cluster.request(call.to, call.request))
        self._made[name] = partitions

    async def _delete(self) -> None:
        name = next(iter(self._made))
        del self._made[name]
        await self._cluster.call(delete_topics([name]))
        self._deleted.append(name)

    def check(self, host: str, image: MetadataImage) -> None:
        """Check that a node's metadata has all acknowledged changes. Raises Violation."""
        for name, partitions in self._made.items():
            topic = image.topics.by_name(name)
            if topic is None or len(topic.partitions) != partitions:
                raise Violation(
                    Invariant.METADATA_CONSISTENCY,
                    f"topic {name} was created with {partitions} partitions, {host} has {topic}",
                )
        for name in self._deleted:
            if image.topics.by_name(name) is not None:
                raise Violation(
                    Invariant.METADATA_CONSISTENCY, f"topic {name} was deleted, but {host} still has it"
                )
