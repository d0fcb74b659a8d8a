"""Tests for nodes that are listed twice after a disk replacement, or that Apache Kafka 3 doesn't list at
all."""

import asyncio

from ottla.client.core.admin.cluster import DescribedCluster
from ottla.client.core.admin.quorum import DescribedQuorum
from ottla.client.core.call import Call
from ottla.client.core.cluster_view import NodeAddress
from ottla.overview.cluster.fetching import _nodes
from ottla.overview.cluster.state import NodeState
from ottla.overview.fenced_brokers import describe_with_fenced
from ottla.protocol.wire.messages.describe_cluster_request import DescribeClusterRequest
from ottla.protocol.wire.messages.describe_quorum_response import ReplicaState
from ottla.protocol.wire.messages.metadata_response import (
    MetadataResponse,
    MetadataResponsePartition,
    MetadataResponseTopic,
)
from ottla.protocol.wire.primitives import UnsupportedVersion

NOW_MS = 100_000
LEADER = ReplicaState(replica_id=1, log_end_offset=50, last_fetch_timestamp=NOW_MS)
OLD_DISK = ReplicaState(replica_id=2, log_end_offset=10, last_fetch_timestamp=1_000)
NEW_DISK = ReplicaState(replica_id=2, log_end_offset=50, last_fetch_timestamp=NOW_MS)


def second_node(voters: list[ReplicaState], observers: list[ReplicaState]) -> NodeState:
    cluster = DescribedCluster("id", 1, [NodeAddress(2, "localhost", 9092, None)], frozenset())
    return _nodes(cluster, DescribedQuorum(1, 1, 50, voters, observers, {}))[1]


def test_broker_lag_is_taken_from_the_new_disk() -> None:
    assert second_node([LEADER], [NEW_DISK, OLD_DISK]).metadata_lag == 0


def test_a_controller_counts_as_down_until_its_new_disk_is_a_voter() -> None:
    assert not second_node([LEADER, OLD_DISK], [NEW_DISK]).alive
    assert second_node([LEADER, NEW_DISK], [OLD_DISK]).alive


def test_a_replica_host_that_kafka_3_does_not_list_is_reported_as_fenced() -> None:
    async def kafka_3(call: Call[DescribedCluster]) -> DescribedCluster:
        if not isinstance(call.request, DescribeClusterRequest):
            partitions = [MetadataResponsePartition(replica_nodes=[1, 2])]
            return call.read(MetadataResponse(topics=[MetadataResponseTopic(partitions=partitions)]))
        if call.request.include_fenced_brokers:
            raise UnsupportedVersion("includeFencedBrokers needs version 2")
        return DescribedCluster("id", 1, [NodeAddress(1, "localhost", 9092, None)], frozenset())

    described = asyncio.run(describe_with_fenced(kafka_3))
    running, stopped = _nodes(described, DescribedQuorum(1, 1, 50, [LEADER], [], {}))
    assert running.alive
    assert stopped == NodeState(2, ("broker",), "?", is_fenced=True)
