"""Looks up partition end offsets, whether the leader is this broker or another one."""

from collections import defaultdict
from collections.abc import Callable
from typing import Final

from ottla.net.channel import Disconnected
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.partitions.partitions import Partitions
from ottla.server.runtime.peers.broker_channels import BrokerChannels
from ottla.server.runtime.peers.outbox import Outbox

_CONSUMER: Final = -1
_LATEST: Final = -1
_Item = tuple[TopicPartition, Deferred[int | None]]


class LatestOffsets:
    """Asks partition leaders for their high watermarks."""

    def __init__(
        self,
        partitions: Partitions,
        image: Callable[[], MetadataImage],
        channels: BrokerChannels,
        tasks: Tasks,
        timeout_s: float,
    ) -> None:
        self._partitions = partitions
        self._image = image
        self._channels = channels
        self._timeout_s = timeout_s
        self._outbox: Outbox[_Item] = Outbox(self._send, tasks)

    def find(self, topic_partition: TopicPartition) -> Deferred[int | None]:
        """Return the offset after the last committed record, or None if the leader does not respond."""
        partition, _ = self._partitions.find_leader(topic_partition.topic, ZERO, topic_partition.partition)
        if partition is not None:
            return settled_deferred(partition.high_watermark)

        state = self._image().topics.partition(*topic_partition)
        if state is None or state.leader < 0:
            return settled_deferred(None)

        offset: Deferred[int | None] = Deferred()
        self._outbox.add(state.leader, (topic_partition, offset))
        return offset

    async def _send(self, broker_id: int, items: list[_Item]) -> None:
        topics: defaultdict[str, list[ListOffsetsPartition]] = defaultdict(list)
        for (topic, index), _ in items:
            topics[topic].append(ListOffsetsPartition(partition_index=index, timestamp=_LATEST))

        request = ListOffsetsRequest(
            replica_id=_CONSUMER,
            topics=[
                ListOffsetsTopic(name=name, partitions=partitions) for name, partitions in topics.items()
            ],
        )

        try:
            response = await self._channels.request(broker_id, request, self._timeout_s)
        except (Disconnected, UnsupportedVersion):
            offsets = {}
        else:
            offsets = {
                TopicPartition(topic.name, partition.partition_index): partition.offset
                for topic in response.topics
                for partition in topic.partitions
                if not partition.error_code
            }

        for partition, offset in items:
            offset.settle(offsets.get(partition))
