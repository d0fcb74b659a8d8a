"""Assigns partitions to replica fetchers, with a few fetchers per leader (`ReplicaFetcherManager`)."""

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

from ottla.net.dialer import Dialer
from ottla.server.core.metadata.brokers import Endpoint
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.replication.follower import FollowerReplica
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.partitions.partitions import Partitions

if TYPE_CHECKING:
    from ottla.server.runtime.peers.replica_fetcher import ReplicaFetcher, SkipRemotePrefix


class _RunningFetcher(NamedTuple):
    fetcher: "ReplicaFetcher"
    task: "asyncio.Task[Any]"


class ReplicaFetchers:
    """Manages a broker's replica fetchers. Call `follow` whenever a partition's role changes."""

    def __init__(
        self,
        broker: int,
        broker_epoch: Callable[[], int],
        image: Callable[[], MetadataImage],
        listener: str,
        partitions: Partitions,
        clock: Clock,
        dialer: Dialer,
        tasks: Tasks,
        skip_remote_prefix: "SkipRemotePrefix | None",
    ) -> None:
        """Create the manager. `listener` is the value of `inter.broker.listener.name`."""
        self._broker = broker
        self._broker_epoch = broker_epoch
        self._image = image
        self._listener = listener
        self._partitions = partitions
        self._clock = clock
        self._dialer = dialer
        self._tasks = tasks
        self._skip_remote_prefix = skip_remote_prefix
        self._running: dict[tuple[int, int], _RunningFetcher] = {}
        self._copied: dict[Partition, tuple[int, int]] = {}

    def follow(self, partition: Partition) -> None:
        """Start replicating the partition from its current leader.

        If the partition has no leader, or this broker is its leader, replication stops instead.
        """
        replica = partition.replica
        self.forget(partition)
        if not isinstance(replica, FollowerReplica) or replica.leader < 0 or partition.is_offline:
            return

        key = self._copied[partition] = (replica.leader, self._slot(partition))
        if key not in self._running:
            self._running[key] = self._start(*key)
        self._running[key].fetcher.add(partition, replica)

    def forget(self, partition: Partition) -> None:
        """Stop replicating the partition."""
        key = self._copied.pop(partition, None)
        if key is not None:
            self._running[key].fetcher.remove(partition)

    def lost_leaders(self) -> frozenset[int]:
        """Return the leaders whose connections have just closed, and which have probably failed."""
        return frozenset(
            leader for (leader, _), running in self._running.items() if running.fetcher.has_lost_leader
        )

    def close(self) -> None:
        for running in self._running.values():
            running.task.cancel()
            running.fetcher.close()
        self._running.clear()
        self._copied.clear()

    def _slot(self, partition: Partition) -> int:
        """Return which of the `num.replica.fetchers` fetchers is responsible for the partition."""
        return (
            sum(partition.topic_id) + partition.topic_partition.partition
        ) % self._partitions.config.num_replica_fetchers

    def _start(self, leader: int, slot: int) -> _RunningFetcher:
        from ottla.server.runtime.peers.replica_fetcher import ReplicaFetcher  # not needed on a single node

        def endpoint() -> Endpoint | None:
            broker = self._image().brokers.get(leader)
            return None if broker is None else broker.endpoint(self._listener)

        client_id = f"broker-{self._broker}-fetcher-{slot}"
        fetcher = ReplicaFetcher(
            self._broker,
            self._broker_epoch,
            endpoint,
            client_id,
            self._dialer,
            self._partitions,
            self._clock,
            self._tasks,
            self._skip_remote_prefix,
        )
        return _RunningFetcher(fetcher, self._tasks.start(fetcher.run()))
