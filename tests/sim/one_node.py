"""Runs a test against a simulated node, over a connection that sends several requests with one write."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import create_topic
from ottla.client.core.settings import ClientSettings
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.server.core.log.a_log import a_batch
from tests.server.requests.node_in_process import Client, a_frame, decoded
from tests.sim.scenarios.single_node import HOST, PORT, single_node
from tests.sim.small_cluster import ORDERS

GROUP = "billing"


def produce_request(batch: bytes | bytearray | None = None, *, acks: int = -1) -> ProduceRequest:
    """Write `batch`, or else one record, to `ORDERS`."""
    data = PartitionProduceData(index=0, records=a_batch(b"x") if batch is None else batch)
    topic = TopicProduceData(name=ORDERS.topic, partition_data=[data])
    return ProduceRequest(acks=acks, timeout_ms=1_000, topic_data=[topic])


def fetch_request(offset: int = 0, *, partitions: int = 1, **fields: Any) -> FetchRequest:
    """Read the first partitions of `orders` without waiting."""
    requested = [
        FetchPartition(partition=index, fetch_offset=offset, partition_max_bytes=1 << 24)
        for index in range(partitions)
    ]
    return FetchRequest(topics=[FetchTopic(topic=ORDERS.topic, partitions=requested)], **fields)


def commit_request(offset: int, metadata: str = "") -> OffsetCommitRequest:
    """Commit an offset in `ORDERS` for `GROUP`, without being a member."""
    partition = OffsetCommitRequestPartition(committed_offset=offset, committed_metadata=metadata)
    topic = OffsetCommitRequestTopic(name=ORDERS.topic, partitions=[partition])
    return OffsetCommitRequest(group_id=GROUP, topics=[topic])


@dataclass(frozen=True)
class OneNode:
    """A running node that has the topic `orders`."""

    world: SimWorld
    machine: SimMachine
    admin: Cluster
    client: Client

    async def produce(self, *requests: ProduceRequest, version: int = 9) -> list[tuple[ErrorCode, int]]:
        """Send the requests with one write, and return the error and offset in each response."""
        self.client.send(b"".join(a_frame("produce", version, request) for request in requests))
        responses = [decoded(await self.client.receive(), "produce", version) for _ in requests]
        results = [response.responses[0].partition_responses[0] for response in responses]
        return [(ErrorCode(result.error_code), result.base_offset) for result in results]

    async def fetch(self, request: FetchRequest) -> Any:
        return await self.client.ask("fetch", 12, request)

    async def load_coordinator(self) -> None:
        """Create `__consumer_offsets`, and wait until it is loaded."""
        await self.client.ask("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=[GROUP]))
        await asyncio.sleep(1)

    async def commit(self, offset: int, metadata: str = "") -> ErrorCode:
        response = await self.client.ask("offset_commit", 8, commit_request(offset, metadata))
        return ErrorCode(response.topics[0].partitions[0].error_code)


def on_one_node(
    check: Callable[[OneNode], Awaitable[None]], settings: dict[str, str] | None = None, partitions: int = 1
) -> None:
    """Start a node that has the `settings`, and run `check`."""
    world = SimWorld(1)
    machine = single_node(world, {"offsets.topic.num.partitions": "1", **(settings or {})})

    async def live() -> None:
        await machine.start()
        admin = Cluster([(HOST, PORT)], ClientSettings())
        await admin.call(create_topic(ORDERS.topic, partitions, 1))
        await asyncio.sleep(0.1)
        reader, writer = await asyncio.open_connection(HOST, PORT)

        with closing(writer):
            await check(OneNode(world, machine, admin, Client(reader, writer)))

        await admin.close()
        if machine.node is not None:
            await machine.stop()

    world.run(live())
