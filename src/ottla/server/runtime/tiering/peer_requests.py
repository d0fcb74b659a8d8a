"""Sends tiered storage's requests to partition leaders, which may include this broker."""

from typing import Any, Final

from ottla.net.channel import Disconnected
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.replication.follower import OffsetSpec
from ottla.server.runtime.peers.broker_channels import BrokerChannels

TIMEOUT_S: Final = 30


class PeerUnavailable(Exception):
    """Another node didn't respond, or rejected the request. A later attempt may succeed."""


class LeaderRequests:
    """Sends requests about one partition to one broker. The methods raise PeerUnavailable."""

    def __init__(self, channels: BrokerChannels, leader: int, partition: TopicPartition) -> None:
        self._channels = channels
        self._leader = leader
        self.partition = partition

    async def ask(self, request: Message) -> Any:
        try:
            return await self._channels.request(self._leader, request, TIMEOUT_S)
        except (Disconnected, UnsupportedVersion):
            raise PeerUnavailable(f"The leader of {self.partition} is not responding.") from None

    def check(self, error_code: int) -> None:
        if error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED:
            topic = self.partition.topic
            needed = (
                "permissions Read and Write" if topic == REMOTE_LOG_METADATA_TOPIC else "permission Describe"
            )
            raise PeerUnavailable(f"The brokers' user needs the {needed} on the topic {topic}.")
        if error_code:
            raise PeerUnavailable(
                f"The leader of {self.partition} responded with {ErrorCode(error_code).name}."
            )

    async def offset(self, spec: OffsetSpec, replica_id: int = -1, leader_epoch: int = -1) -> int:
        topic, index = self.partition
        requested = ListOffsetsPartition(
            partition_index=index, current_leader_epoch=leader_epoch, timestamp=spec
        )
        topics = [ListOffsetsTopic(name=topic, partitions=[requested])]
        response = await self.ask(ListOffsetsRequest(replica_id=replica_id, topics=topics))
        result = response.topics[0].partitions[0]
        self.check(result.error_code)
        return int(result.offset)
