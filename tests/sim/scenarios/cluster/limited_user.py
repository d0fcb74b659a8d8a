"""A user who keeps sending after its ACL is revoked, its session has expired or its quota is used up."""

import asyncio
from random import Random
from typing import Any, Final

from ottla.net.channel import Channel, Disconnected
from ottla.net.connection_security import Security
from ottla.net.sasl.plain import Plain
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.server.core.metadata.acls import AclsImage
from ottla.sim.checkers.delivery import DeliveryChecker, Sent
from ottla.sim.cluster.members import CLIENT_PORT, REQUEST_TIMEOUT_S
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import SimMachine

FAST = "fast"
SLOW = "slow"
"""User names, which are also the passwords.

Only the fast user has a quota, so only the slow user's requests take the broker's fast paths.
"""
QUOTA: Final = 1_000
"""Bytes per second that the fast user may write to each broker."""
SESSION_MS: Final = 4_000
_BURST_S: Final = 11
"""Seconds of quota that a client may use in one burst: `quota.window.num` windows of one second."""
_BATCH_BYTES: Final = 500
_PAUSE_S: Final = 0.1
_BY_NAME_VERSION: Final = 12
"""The last version of produce and fetch requests with names of topics instead of ids."""


class LimitedUser:
    """Writes to and reads from one broker, whether or not it leads the partitions."""

    def __init__(
        self,
        name: str,
        broker: SimMachine,
        partitions: list[TopicPartition],
        delivery: DeliveryChecker,
        random: Random,
    ) -> None:
        self._name = name
        self._broker = broker
        self._partitions = partitions
        self._delivery = delivery
        self._random = random
        self._logins = 0
        self._logged_in_s = 0.0
        self.stopping = False

    async def run(self) -> None:
        security = Security(authenticate=lambda host: Plain(self._name, self._name))
        while not self.stopping:
            channel = Channel(self._broker.host, CLIENT_PORT, self._name, security=security)
            try:
                await channel.open(REQUEST_TIMEOUT_S)
                await self._use(channel)
            except Disconnected:
                await asyncio.sleep(_PAUSE_S)
            channel.close()

    async def _use(self, channel: Channel) -> None:
        """Send requests until the broker disconnects. Raises Violation, Disconnected."""
        loop = asyncio.get_running_loop()
        written = 0
        self._logins = self._logins + 1
        self._logged_in_s = loop.time()
        while not self.stopping:
            if self._name == SLOW:
                await asyncio.sleep(self._random.expovariate(1 / _PAUSE_S))
                if self._random.random() < 0.5:
                    await self._read(channel)
                    continue
            await self._write(channel, written)
            written += _BATCH_BYTES
            connected_s = loop.time() - self._logged_in_s
            if self._name == FAST and written > QUOTA * (connected_s + _BURST_S) + 2 * _BATCH_BYTES:
                observation = f"{self._broker.host} accepted {written} bytes in {connected_s:.3f} s"
                raise Violation(Invariant.QUOTAS, observation)

    async def _write(self, channel: Channel, number: int) -> None:
        partition = self._random.choice(self._partitions)
        writer = f"{self._name}-{self._broker.host}-{self._logins}"
        value = f"{writer} {partition} {number} ".encode().ljust(_BATCH_BYTES, b".")
        self._delivery.send(value, Sent(partition, writer, number))
        batch = bytes(build_batch([Record(0, 1_700_000_000_000, None, value)]))
        data = PartitionProduceData(index=partition.partition, records=batch)
        topics = [TopicProduceData(name=partition.topic, partition_data=[data])]
        request = ProduceRequest(acks=-1, timeout_ms=int(REQUEST_TIMEOUT_S * 1000), topic_data=topics)
        result = (await self._ask(channel, request)).partition_responses[0]
        if result.error_code == ErrorCode.NONE:
            self._delivery.acknowledge(value, result.base_offset)

    async def _read(self, channel: Channel) -> None:
        topic_partition = self._random.choice(self._partitions)
        partition = FetchPartition(partition=topic_partition.partition, partition_max_bytes=_BATCH_BYTES)
        topics = [FetchTopic(topic=topic_partition.topic, partitions=[partition])]
        await self._ask(channel, FetchRequest(max_wait_ms=0, session_epoch=-1, topics=topics))

    async def _ask(self, channel: Channel, request: ProduceRequest | FetchRequest) -> Any:
        """Return the results for the topic.

        Raises Violation if the broker should have refused the request.
        """
        acls = self._acls()
        sent_s = asyncio.get_running_loop().time()
        topic = (await channel.request(request, version=_BY_NAME_VERSION)).responses[0]
        [result] = topic.partition_responses if isinstance(request, ProduceRequest) else topic.partitions
        is_served = result.error_code != ErrorCode.TOPIC_AUTHORIZATION_FAILED
        if is_served and not acls and acls is self._acls():
            raise Violation(Invariant.PERMISSIONS, f"{self._broker.host} served {self._name} without an ACL")
        connected_s = sent_s - self._logged_in_s
        if connected_s > SESSION_MS / 1000:
            observation = f"{self._broker.host} served {self._name} {connected_s:.3f} s after its login"
            raise Violation(Invariant.SESSIONS, observation)
        return topic

    def _acls(self) -> AclsImage | None:
        """Return the ACLs in the broker's metadata, or None if it is down."""
        node = self._broker.node
        return None if node is None or node.replica is None else node.replica.metadata.image.acls
