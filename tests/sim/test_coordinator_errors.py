"""Tests for offset commits when the coordinator can't read or append to its partition."""

import asyncio
import errno

import pytest

from ottla.client.core.admin.configs import alter_configs
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.coordinator_records import encode_coordinator_key
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.offset_commit_key import OffsetCommitKey
from ottla.protocol.wire.messages.offset_fetch_request import OffsetFetchRequest, OffsetFetchRequestGroup
from ottla.server.core.log.batches.origin import Origin
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.machine import SimMachine
from tests.server.core.log.a_log import a_batch
from tests.sim.one_node import GROUP, OneNode, commit_request, on_one_node
from tests.sim.scenarios.client import SimClient
from tests.sim.small_cluster import SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration

_OFFSETS = "__consumer_offsets"


def offsets_at(machine: SimMachine) -> Partition:
    found = partitions_of(machine.running).find(_OFFSETS, 0)
    assert found is not None, "every broker has one"
    return found


def test_a_third_broker_loads_the_offsets_if_the_next_coordinator_fails_to_read_them() -> None:
    async def check(cluster: SmallCluster) -> None:
        first = await cluster.coordinator(GROUP)
        await cluster.ask(first, commit_request(5), version=8)
        request = MetadataRequest(topics=[MetadataRequestTopic(name=_OFFSETS)])
        (partition,) = (await cluster.ask(first, request)).topics[0].partitions
        by_id = {each.config.node_id: each for each in cluster.brokers}
        _, second, third = (by_id[broker] for broker in partition.replica_nodes)

        second.disk.failing_below = offsets_at(second).log.segments.active.file.path
        second.disk.failing = {"read": errno.EIO}
        await first.stop()
        await asyncio.sleep(5)

        fetch = OffsetFetchRequest(groups=[OffsetFetchRequestGroup(group_id=GROUP, topics=None)])
        assert offsets_at(second).is_offline
        assert (await cluster.ask(second, fetch)).groups[0].error_code == ErrorCode.NOT_COORDINATOR
        assert (await cluster.ask(third, fetch)).groups[0].topics[0].partitions[0].committed_offset == 5

    settings = {"log.dirs": "/one,/two", "metadata.log.dir": "/meta", "offsets.topic.num.partitions": "1"}
    in_a_cluster(check, settings)


def test_a_coordinator_that_cannot_decode_its_log_accepts_no_commits(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def check(node: OneNode) -> None:
        await node.load_coordinator()
        key = encode_coordinator_key(OffsetCommitKey(group=GROUP, topic="orders", partition=0))
        truncated = a_batch(b"\x00\x03\x00", key=key)
        offsets_at(node.machine).append(truncated, node.machine.clock.now(), Origin.COORDINATOR, 1)
        await node.machine.stop()
        await node.machine.start()
        await asyncio.sleep(1)

        client = SimClient("consumer")
        response = await client.ask(commit_request(5), 8)
        client.close()
        assert response.topics[0].partitions[0].error_code == ErrorCode.NOT_COORDINATOR

    on_one_node(check)
    assert "Failed to load metadata from __consumer_offsets-0" in caplog.text


def test_a_commit_that_is_larger_than_a_segment_fails_without_affecting_the_next() -> None:
    async def check(node: OneNode) -> None:
        await node.load_coordinator()
        topic = ConfigResource(ConfigResourceType.TOPIC, _OFFSETS)
        await node.admin.call(alter_configs(topic, {"internal.segment.bytes": "1000"}, []))
        await asyncio.sleep(1)

        assert await node.commit(5, "x" * 2_000) is ErrorCode.UNKNOWN_SERVER_ERROR
        assert await node.commit(5) is ErrorCode.NONE

    on_one_node(check)
