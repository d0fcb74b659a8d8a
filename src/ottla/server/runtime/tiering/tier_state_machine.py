"""Lets a follower skip the records that its leader keeps only in the object store (`TierStateMachine`)."""

from ottla.protocol.wire.messages.offset_for_leader_epoch_request import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.replication.follower import OffsetSpec
from ottla.server.core.tiering.layout import CorruptRemoteSegment
from ottla.server.core.tiering.records import CopyState, PartitionId, RemoteSegmentMetadata
from ottla.server.runtime.tiering.peer_requests import LeaderRequests, PeerUnavailable
from ottla.server.runtime.tiering.tier import Tier


class PrefixSearch:
    """Finds the offset at which a follower's local log starts, after the tiered segments.

    The search raises PeerUnavailable, StoreUnavailable and CorruptRemoteSegment.
    """

    def __init__(self, tier: Tier, leader: LeaderRequests, broker: int, leader_epoch: int) -> None:
        self._tier = tier
        self._leader = leader
        self._broker = broker
        self._leader_epoch = leader_epoch

    async def find(self, partition: PartitionId, *, is_longest: bool) -> RemotePrefix:
        """Return the shortest or longest remote prefix that extends to the leader's local records."""
        start = await self._leader.offset(OffsetSpec.EARLIEST, self._broker, self._leader_epoch)
        local_start = await self._leader.offset(OffsetSpec.EARLIEST_LOCAL, self._broker, self._leader_epoch)

        catalog = await self._tier.metadata.read(self._tier.metadata.index_of(partition))
        candidates = [
            copy
            for copy in catalog.copies(partition)
            if copy.state is CopyState.FINISHED and copy.end_offset >= local_start
        ]

        damage: CorruptRemoteSegment | None = None
        for copy in sorted(candidates, key=lambda copy: copy.end_offset, reverse=is_longest):
            if await self._belongs_to_leader(copy):
                try:
                    return await self._tier.objects.prefix(copy, start)
                except CorruptRemoteSegment as error:  # another segment will work just as well
                    damage = error
        raise damage or PeerUnavailable(f"No remote segment of {partition} reaches offset {local_start} yet.")

    async def _belongs_to_leader(self, copy: RemoteSegmentMetadata) -> bool:
        topic, index = self._leader.partition
        epoch = copy.epochs[-1].epoch
        requested = OffsetForLeaderPartition(
            partition=index, current_leader_epoch=self._leader_epoch, leader_epoch=epoch
        )
        topics = [OffsetForLeaderTopic(topic=topic, partitions=[requested])]
        response = await self._leader.ask(OffsetForLeaderEpochRequest(replica_id=self._broker, topics=topics))

        result = response.topics[0].partitions[0]
        self._leader.check(result.error_code)
        return bool(result.leader_epoch == epoch and result.end_offset >= copy.end_offset)
