"""The partition leaders of a cluster, and requests to them. Nothing here is retried."""

import asyncio
from collections.abc import Awaitable, Iterable
from typing import Any, TypeVar

from ottla.backup.errors import UnstableCluster
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import LATEST, list_offsets
from ottla.client.core.call import ANYONE, CallTarget, Node
from ottla.client.core.cluster_view import NO_LEADER, ClusterView, metadata_request
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import is_internal
from ottla.protocol.wire.message import Message

Result = TypeVar("Result")


async def gather_all(work: Iterable[Awaitable[Result]]) -> list[Result]:
    """Like `asyncio.gather`, but raise the first error only when all work has ended."""
    results = []
    for outcome in await asyncio.gather(*work, return_exceptions=True):
        if isinstance(outcome, BaseException):
            raise outcome
        results.append(outcome)
    return results


class Leaders:
    """One broker's view of the cluster. All methods raise Disconnected and UnstableCluster."""

    def __init__(self, cluster: Cluster, connection_name: str) -> None:
        self._cluster = cluster
        self._connection_name = connection_name
        self._refreshes = 0
        self.view = ClusterView()

    async def refresh(self) -> None:
        """Read the view again. Brokers take turns, because the view of a fenced broker stays stale."""
        sources: list[CallTarget] = [ANYONE, *map(Node, self._cluster.view.nodes)]
        self._refreshes += 1
        response = await self._cluster.request(
            sources[self._refreshes % len(sources)], metadata_request(None)
        )
        self._cluster.view.update(response, everything=True)
        self.view = ClusterView()
        self.view.update(response)

    async def confirm(self) -> None:
        """Check that all brokers still share the view.

        Then no earlier response came from a deposed leader, and no transaction has an unknown partition.
        """
        responses = await gather_all(self.request(node, metadata_request(None)) for node in self.view.nodes)
        for response in responses:
            view = ClusterView()
            view.update(response)
            if _leadership(view) != _leadership(self.view):
                raise UnstableCluster("Topics, brokers or leaders are changing.")

    def group(self, partitions: Iterable[TopicPartition]) -> dict[int, list[TopicPartition]]:
        """Group partitions by their leader."""
        groups: dict[int, list[TopicPartition]] = {}
        for partition in partitions:
            groups.setdefault(self.view.leader(partition), []).append(partition)
        if NO_LEADER in groups:
            partition = groups[NO_LEADER][0]
            way_out = "" if is_internal(partition.topic) else f", or add --exclude {partition.topic}"
            raise UnstableCluster(f"The partition {partition} has no leader. Start its brokers{way_out}.")
        return groups

    async def offsets(
        self, partitions: Iterable[TopicPartition], timestamp: int = LATEST
    ) -> dict[TopicPartition, int]:
        """Return the high watermarks of partitions, or with EARLIEST their start offsets."""
        offsets = {}

        async def ask(leader: int, led: list[TopicPartition]) -> None:
            call = list_offsets(leader, dict.fromkeys(led, timestamp))
            for partition, found in call.read(await self.request(leader, call.request)).items():
                if found.error:
                    raise UnstableCluster(f"The leader of {partition} responds with {found.error.name}.")
                offsets[partition] = found.offset

        await gather_all(ask(leader, led) for leader, led in self.group(partitions).items())
        return offsets

    async def request(self, broker: int, request: Message) -> Any:
        return await self._cluster.request(Node(broker), request, connection_name=self._connection_name)


def _leadership(view: ClusterView) -> tuple[set[int], dict[tuple[bytes, int], int]]:
    epochs = {
        (topic.id, index): partition.leader_epoch
        for topic in view.topics.values()
        for index, partition in topic.partitions.items()
    }
    return set(view.nodes), epochs
