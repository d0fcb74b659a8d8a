"""Tests that every request is counted once, whichever path it takes."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from ottla.net.channel import Channel, Disconnected
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.server.requests.request_metrics import RequestCounts, RequestMetrics
from ottla.sim.cluster.members import CLIENT_PORT, create_cluster
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.server.requests.node_in_process import (
    a_fetch_request,
    a_frame,
    a_node,
    a_produce_request,
    called_files,
)

TOPIC = CreateTopicsRequest(topics=[CreatableTopic(name="topic", num_partitions=1, replication_factor=1)])


WAIT_MS = 10


class Cluster:
    """A broker, its controller, and a client of the broker."""

    def __init__(self, controller: SimMachine, broker: SimMachine, client: Channel) -> None:
        self.client = client
        self.broker, self.controller = _metrics(broker), _metrics(controller)


def _metrics(machine: SimMachine) -> RequestMetrics:
    assert machine.running.services is not None, "the node has started"
    return machine.running.services.request_metrics


def in_a_cluster(work: Callable[[Cluster], Awaitable[None]]) -> None:
    world = SimWorld(1)
    members = create_cluster(world, 1, 1, {})
    (controller,), (broker,) = members.controllers, members.brokers

    async def live() -> None:
        await asyncio.gather(controller.start(), broker.start())
        client = Channel(broker.host, CLIENT_PORT, "client")
        await client.open()
        await work(Cluster(controller, broker, client))
        client.close()
        await broker.stop()
        await controller.stop()

    world.run(live())


def count_of(metrics: RequestMetrics, name: str) -> RequestCounts:
    """The counts of a request of which one version was used."""
    (counts,) = [counts for (request, _), counts in metrics.items() if request == name]
    return counts


def test_a_request_is_counted_with_its_bytes_and_errors() -> None:
    async def work(cluster: Cluster) -> None:
        unknown = MetadataRequestTopic(name="unknown")
        request = MetadataRequest(topics=[unknown], allow_auto_topic_creation=False)
        await cluster.client.request(request, version=12)
        counts = cluster.broker["Metadata", 12]
        assert (counts.requests, sum(counts.total_times)) == (1, 1)
        assert counts.request_bytes > len("unknown")
        assert counts.response_bytes > len("unknown")
        assert counts.errors == {ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: 1}

    in_a_cluster(work)


def test_a_forwarded_request_is_counted_once_by_the_broker_and_once_by_the_controller() -> None:
    async def work(cluster: Cluster) -> None:
        await cluster.client.request(TOPIC)
        on_broker = count_of(cluster.broker, "CreateTopics")
        on_controller = count_of(cluster.controller, "CreateTopics")
        assert on_broker.requests == on_controller.requests == 1
        assert on_broker.errors == on_controller.errors == {}
        assert on_broker.remote_time_s > on_controller.remote_time_s > 0
        assert cluster.controller["Envelope", 0].requests == 0

    in_a_cluster(work)


def test_a_request_that_closes_its_connection_is_counted_once() -> None:
    async def work(cluster: Cluster) -> None:
        data = TopicProduceData(name="unknown", partition_data=[PartitionProduceData(index=0, records=b"")])
        with pytest.raises(Disconnected):
            await cluster.client.request(ProduceRequest(acks=0, topic_data=[data]), version=9)
        assert cluster.broker["Produce", 9].requests == 1

    in_a_cluster(work)


@pytest.mark.interpreted
def test_repeated_produce_requests_are_counted_once() -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            request = a_frame("produce", 13, a_produce_request(await node.create_topic("topic")))
            counts = node.metrics["Produce", 13]
            await client.exchange(request)
            size, response_size = counts.request_bytes, counts.response_bytes
            with called_files() as files:
                await client.exchange(request)
                await client.exchange(request, request, request)
            assert "server/requests/apis/data/produce.py" not in files
            assert (counts.requests, sum(counts.total_times)) == (5, 1 + 3)  # one of 16 repeats is timed
            assert (counts.request_bytes, counts.response_bytes) == (5 * size, 5 * response_size)

    asyncio.run(run())


@pytest.mark.interpreted
def test_gathered_produce_requests_are_counted_once() -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as one, node.connection() as other:
            request = a_frame("produce", 13, a_produce_request(await node.create_topic("topic")))
            await one.exchange(request)
            await other.exchange(request)
            counts = node.metrics["Produce", 13]
            size = counts.request_bytes // 2
            with called_files() as files:
                await asyncio.gather(one.exchange(request), other.exchange(request))
            assert "server/requests/fast/gathered_produce.py" in files
            assert (counts.requests, counts.request_bytes) == (4, 4 * size)

    asyncio.run(run())


def test_repeated_fetch_requests_are_counted_once() -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            topic_id = await node.create_topic("topic")
            await client.exchange(a_frame("produce", 13, a_produce_request(topic_id)))
            counts = node.metrics["FetchConsumer", 17]
            await client.exchange(a_frame("fetch", 17, a_fetch_request(topic_id)))
            size, response_size = counts.request_bytes, counts.response_bytes
            await client.exchange(*[a_frame("fetch", 17, a_fetch_request(topic_id))] * 3)
            assert (counts.requests, counts.request_bytes) == (4, 4 * size)
            assert counts.response_bytes == 4 * response_size
            waiting = a_fetch_request(topic_id, offset=1, max_wait_ms=WAIT_MS)
            await client.exchange(a_frame("fetch", 17, waiting), a_frame("fetch", 17, waiting))
            assert (counts.requests, counts.request_bytes) == (6, 6 * size)
            waited_s = counts.local_time_s + counts.remote_time_s
            assert waited_s >= 2 * (WAIT_MS - 1) / 1000

    asyncio.run(run())
