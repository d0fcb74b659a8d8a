"""Tests that a deleted and recreated topic is a different topic, even to nodes with stale metadata."""

import asyncio

import pytest

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.client.core.settings import ClientSettings
from ottla.client.producer import Producer
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.logs import log_bytes
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.cluster.members import Members, create_cluster
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.sim.scenarios.client import SimClient
from tests.sim.scenarios.single_node import HOST, PORT, single_node

pytestmark = pytest.mark.integration

_SESSION_S = 3


async def _write(members: Members, topic_partition: TopicPartition, value: bytes) -> None:
    async with Producer(**members.settings("writer")) as producer:
        await producer.send(topic_partition.topic, value, partition=topic_partition.partition)


def _replica(machine: SimMachine, topic_partition: TopicPartition) -> Partition:
    found = partitions_of(machine.running).find(topic_partition.topic, topic_partition.partition)
    assert found is not None, "every broker has one"
    return found


def test_a_consumer_of_a_deleted_topic_does_not_recreate_it() -> None:
    world = SimWorld(1)
    machine = single_node(world)
    asks = MetadataRequest(topics=[MetadataRequestTopic(name="t")], allow_auto_topic_creation=True)

    async def live() -> None:
        await machine.start()
        cluster, consumer = Cluster([(HOST, PORT)], ClientSettings()), SimClient("consumer")
        await cluster.call(create_topic("t", 1, 1))
        await cluster.call(delete_topics(["t"]))
        await consumer.ask(asks)
        await cluster.call(create_topic("t", 2, 1))
        consumer.close()
        await cluster.close()
        await machine.stop()

    world.run(live())


def test_a_recreated_topic_stays_separate_from_the_old_one_despite_a_stale_leader() -> None:
    """Old records must not return, and records sent to the old leader must not be accepted."""
    world = SimWorld(1)
    members = create_cluster(world, 3, 3, {"broker.session.timeout.ms": f"{_SESSION_S}000"})
    topic_partition = TopicPartition("anew", 0)

    async def live() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        cluster = members.connect("client")
        # The client asks the first broker for the controller, so another one is to be cut off.
        await cluster.call(create_topic(topic_partition.topic, assignment={0: [6, 4, 5]}))
        await _write(members, topic_partition, b"old")
        leader = members.brokers[2]
        routes = [(leader.host, controller.host) for controller in members.controllers]
        world.network.cut(routes)
        await asyncio.sleep(2 * _SESSION_S)  # another broker becomes leader
        await cluster.call(delete_topics([topic_partition.topic]))
        await cluster.call(create_topic(topic_partition.topic, 1, 3))
        assert _replica(leader, topic_partition).leader is not None, (
            "the old leader does not know of the change"
        )
        await _write(members, topic_partition, b"new")
        world.network.restore(routes)
        await asyncio.sleep(2 * _SESSION_S)
        (log,) = {log_bytes(_replica(each, topic_partition).log) for each in members.brokers}
        assert b"new" in log
        assert b"old" not in log
        await cluster.close()
        for machine in reversed(members.machines):
            await machine.stop()

    world.run(live())
