"""Manages tiered storage for one broker (`RemoteLogManager`)."""

import asyncio
import logging
from collections.abc import Coroutine
from typing import Any

from ottla.host.ports import Entropy, StoreUnavailable
from ottla.server.core.log.offset_lookup import LogGone
from ottla.server.core.replication.follower import FollowerReplica
from ottla.server.core.tiering.layout import CorruptRemoteSegment
from ottla.server.core.tiering.records import PartitionId
from ottla.server.runtime.loop.disk_steps import complete
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.peers.broker_channels import BrokerChannels
from ottla.server.runtime.tiering.abandoned_copies import AbandonedCopies
from ottla.server.runtime.tiering.peer_requests import LeaderRequests, PeerUnavailable
from ottla.server.runtime.tiering.tier import Tier
from ottla.server.runtime.tiering.tier_state_machine import PrefixSearch
from ottla.server.runtime.tiering.tiered_partition import TieredPartition

_log = logging.getLogger("kafka.server.ReplicaFetcherThread")


class RemoteLogManager:
    """Runs a task for each tiered replica."""

    def __init__(
        self,
        broker: int,
        tier: Tier,
        abandoned: AbandonedCopies,
        channels: BrokerChannels,
        entropy: Entropy,
        tasks: Tasks,
    ) -> None:
        self.tier = tier
        self.partitions: dict[Partition, TieredPartition] = {}
        self.prefers_longest_prefix = False
        """The value of `follower.fetch.last.tiered.offset.enable` (KIP-1023)."""

        self._broker = broker
        self._abandoned = abandoned
        self._channels = channels
        self._entropy = entropy
        self._tasks = tasks
        self._running: dict[asyncio.Task[Any], None] = {}
        self._has_started = asyncio.Event()
        self._is_stopped = False
        tier.downloads.refresh_history = self._refresh_history

    def start(self) -> None:
        """Start the periodic work. Call this once the broker is accepting connections."""
        self._has_started.set()
        self._start(self._abandoned.run())

    async def stop(self) -> None:
        """Cancel all work. Call this before closing the logs."""
        self._is_stopped = True
        await self._tasks.end(self._running)

    def update(self, partition: Partition) -> None:
        """React to the partition's log being replaced or reconfigured."""
        log = partition.log
        if not log.config.remote_storage_enable:
            log.readable = log.segments
            return

        if partition not in self.partitions:
            self.partitions[partition] = TieredPartition(partition, self.tier, self._entropy)
            self._start(self._run(self.partitions[partition]))
        self.partitions[partition].attach()

    async def skip_remote_prefix(self, partition: Partition, replica: FollowerReplica) -> bool:
        """Restart a follower's log after the remote records, and return whether that succeeded."""
        if partition not in self.partitions:
            return False  # the leader has newer metadata

        tiered = self.partitions[partition]
        counts = self.tier.objects.counts[tiered.id.topic]
        leader = LeaderRequests(self._channels, replica.leader, partition.topic_partition)
        search = PrefixSearch(self.tier, leader, self._broker, replica.epoch)

        counts.joins += 1
        try:
            prefix = await search.find(tiered.id, is_longest=self.prefers_longest_prefix)
            await complete(partition.restart_after(replica, prefix))
        except (PeerUnavailable, StoreUnavailable, CorruptRemoteSegment) as error:
            counts.join_errors += 1
            self.tier.problems.report(
                "A follower can't skip the remote records and resume replication.", error
            )
            return False
        except LogGone:
            return False

        _log.info("Partition %s is resuming at offset %d, after its remote records", tiered.id, prefix.end)
        return True

    async def _refresh_history(self, partition: PartitionId) -> bool:
        for tiered in self.partitions.values():
            if tiered.id == partition and tiered.is_active:
                return await tiered.refresh_for_reader()
        return True

    async def _run(self, tiered: TieredPartition) -> None:
        await self._has_started.wait()
        while tiered.is_active:  # tiering may be re-enabled while `run` is finishing
            await tiered.run()
        del self.partitions[tiered.partition]
        self._abandoned.ended[tiered.id] = None

    def _start(self, work: Coroutine[Any, Any, None]) -> None:
        if self._is_stopped:
            work.close()
            return

        task = self._tasks.start(work)
        self._running[task] = None
        task.add_done_callback(self._running.pop)
