"""Tracks a cluster's partition leaders and sends requests to them, without retrying."""

from collections.abc import Iterable
from contextlib import suppress
from typing import Any, Final

from ottla.backup.errors import UnstableCluster
from ottla.backup.gathering import gather_all
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.log_dirs import describe_log_dirs
from ottla.client.core.admin.offsets import LATEST, list_offsets
from ottla.client.core.admin.reassignments import Reassignment, list_reassignments
from ottla.client.core.call import ANYONE, CallTarget, Node, error_code
from ottla.client.core.cluster_view import NO_LEADER, ClusterView, metadata_request
from ottla.protocol.errors import AuthorizationFailed, KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import is_internal
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.offset_for_leader_epoch_request import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)

_CONTROLLER_TIMEOUT_MS: Final = 2_000


class Leaders:
    """One broker's view of the cluster. Any method may raise Disconnected or UnstableCluster."""

    def __init__(self, cluster: Cluster, connection_name: str) -> None:
        self._cluster = cluster
        self._connection_name = connection_name
        self._refreshes = 0
        self.view = ClusterView()

    async def refresh(self) -> None:
        """Refresh the view.

        Successive calls ask different brokers, because a fenced broker's view stays stale.
        """
        sources: list[CallTarget] = [ANYONE, *map(Node, self._cluster.view.nodes)]
        self._refreshes += 1
        response = await self._cluster.request(
            sources[self._refreshes % len(sources)], metadata_request(None)
        )

        self._cluster.view.update(response, everything=True)
        self.view = ClusterView()
        self.view.update(response)

    async def confirm(self) -> None:
        """Check that every broker still agrees with the view.

        If they all agree, then none of the earlier responses came from a deposed leader, and we know about
        every partition that a transaction involves.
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
            raise no_leader_error(groups[NO_LEADER][0])
        return groups

    async def offsets(
        self, partitions: Iterable[TopicPartition], timestamp: int = LATEST
    ) -> dict[TopicPartition, int]:
        """Return the partitions' high watermarks, or their start offsets if `timestamp` is EARLIEST."""
        offsets = {}

        async def ask(leader: int, led: list[TopicPartition]) -> None:
            call = list_offsets(leader, dict.fromkeys(led, timestamp))
            for partition, result in call.read(await self.request(leader, call.request)).items():
                if result.error:
                    raise UnstableCluster(f"The leader of {partition} responded with {result.error.name}.")
                offsets[partition] = result.offset

        await gather_all(ask(leader, led) for leader, led in self.group(partitions).items())
        return offsets

    async def epoch_end(self, partition: TopicPartition, epoch: int) -> int:
        """Return the end offset of a leader epoch, or -1 if the epoch isn't in the leader's log."""
        query = OffsetForLeaderPartition(
            partition=partition.partition,
            current_leader_epoch=self.view.leader_epoch(partition),
            leader_epoch=epoch,
        )
        topics = [OffsetForLeaderTopic(topic=partition.topic, partitions=[query])]
        request = OffsetForLeaderEpochRequest(replica_id=-1, topics=topics)

        result = (await self.request(self.view.leader(partition), request)).topics[0].partitions[0]
        if error := error_code(result.error_code):
            raise UnstableCluster(f"The leader of {partition} responded with {error.name}.")
        return int(result.end_offset) if result.leader_epoch == epoch else -1

    async def log_sizes(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """Return the size in bytes of each partition's log on its leader."""
        sizes: dict[TopicPartition, int] = {}
        for leader, led in self.group(partitions).items():
            call = describe_log_dirs(leader, led)
            with suppress(AuthorizationFailed):  # the restore point reports the missing permission
                for log_dir in call.read(await self.request(leader, call.request)):
                    sizes |= {
                        partition: replica.size
                        for partition, replica in log_dir.replicas.items()
                        if not replica.is_future
                    }
        return sizes

    async def intended_replicas(
        self, partitions: Iterable[TopicPartition]
    ) -> dict[TopicPartition, tuple[int, ...]]:
        """Return each partition's replicas, excluding any that an ongoing reassignment will remove."""
        views = {
            partition: self.view.topics[partition.topic].partitions[partition.partition]
            for partition in partitions
        }

        moves: dict[TopicPartition, Reassignment] = {}
        if any(len(view.isr) < len(view.replicas) for view in views.values()):  # true during any reassignment
            with suppress(KafkaError):  # keep creating restore points without a controller
                moves = await self._cluster.call(list_reassignments(), _CONTROLLER_TIMEOUT_MS)

        return {
            partition: tuple(
                broker
                for broker in view.replicas
                if partition not in moves or broker not in moves[partition].removing
            )
            or view.replicas
            for partition, view in views.items()
        }

    async def request(self, broker: int, request: Message) -> Any:
        return await self._cluster.request(Node(broker), request, connection_name=self._connection_name)


def no_leader_error(partition: TopicPartition) -> UnstableCluster:
    """Return the error to raise when a restore point needs a partition that has no leader."""
    alternative = "" if is_internal(partition.topic) else f", or add --exclude {partition.topic}"
    return UnstableCluster(f"The partition {partition} has no leader. Start its brokers{alternative}.")


def _leadership(view: ClusterView) -> tuple[set[int], dict[tuple[bytes, int], int]]:
    epochs = {
        (topic.id, index): partition.leader_epoch
        for topic in view.topics.values()
        for index, partition in topic.partitions.items()
    }
    return set(view.nodes), epochs
