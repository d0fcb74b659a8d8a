"""Tests that administrators see the committed state immediately while a group change waits for
replication."""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.describe_groups_request import DescribeGroupsRequest
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.offset_fetch_request import OffsetFetchRequest, OffsetFetchRequestGroup
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at

OFFSETS_NEED_ALL_BROKERS = {
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "3",
    "min.insync.replicas": "3",
}


def a_commit(cluster: SmallCluster, offset: int) -> OffsetCommitRequest:
    partition = OffsetCommitRequestPartition(partition_index=ORDERS.partition, committed_offset=offset)
    topic = OffsetCommitRequestTopic(topic_id=replica_at(cluster.brokers[0]).topic_id, partitions=[partition])
    return OffsetCommitRequest(group_id="g", topics=[topic])


def test_groups_can_be_listed_and_described_while_too_few_replicas_are_in_sync() -> None:
    async def check(cluster: SmallCluster) -> None:
        coordinator = await cluster.coordinator("g")
        await cluster.ask(coordinator, a_commit(cluster, 1))
        never_committed = a_commit(cluster, 2)
        follower = next(each for each in cluster.brokers if each is not coordinator)
        follower.kill()
        await cluster.ask(coordinator, never_committed)
        listed = await cluster.ask(coordinator, ListGroupsRequest())
        assert [group.group_id for group in listed.groups] == ["g"]
        described = await cluster.ask(coordinator, DescribeGroupsRequest(groups=["g"]))
        assert described.groups[0].error_code == ErrorCode.NONE
        fetch = OffsetFetchRequest(groups=[OffsetFetchRequestGroup(group_id="g", topics=None)])
        fetched = await cluster.ask(coordinator, fetch)
        assert fetched.groups[0].topics[0].partitions[0].committed_offset == 1

    in_a_cluster(check, OFFSETS_NEED_ALL_BROKERS)
