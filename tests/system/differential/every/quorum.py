"""Metadata quorum admin requests, sent to brokers and controllers."""

from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.messages.add_raft_voter_request import AddRaftVoterRequest, Listener
from ottla.protocol.wire.messages.describe_quorum_request import (
    DescribeQuorumRequest,
    PartitionData,
    TopicData,
)
from ottla.protocol.wire.messages.remove_raft_voter_request import RemoveRaftVoterRequest
from tests.system.differential.every.resources import Examples, Resources
from tests.system.differential.recorder import UNKNOWN_ID

OTHER_CLUSTER = "another-cluster-id-xxx"


def add_raft_voter(resources: Resources) -> Examples:
    """Return requests that fail, as there is no second controller."""

    def of(id_: int, cluster_id: str | None = None) -> AddRaftVoterRequest:
        listeners = [Listener(name="CONTROLLER", host="127.0.0.1", port=1)]
        return AddRaftVoterRequest(
            cluster_id=cluster_id,
            timeout_ms=1_000,
            voter_id=id_,
            voter_directory_id=UNKNOWN_ID,
            listeners=listeners,
        )

    return Examples(of(1), of(-1), of(2, OTHER_CLUSTER))


def describe_quorum(resources: Resources) -> Examples:
    def of(topic: str, index: int = 0) -> DescribeQuorumRequest:
        asked = TopicData(topic_name=topic, partitions=[PartitionData(partition_index=index)])
        return DescribeQuorumRequest(topics=[asked])

    return Examples(of(METADATA_TOPIC), DescribeQuorumRequest(), of(METADATA_TOPIC, 1))


def remove_raft_voter(resources: Resources) -> Examples:
    def of(id_: int, cluster_id: str | None = None) -> RemoveRaftVoterRequest:
        return RemoveRaftVoterRequest(cluster_id=cluster_id, voter_id=id_, voter_directory_id=UNKNOWN_ID)

    return Examples(of(2), of(-1), of(2, OTHER_CLUSTER))
