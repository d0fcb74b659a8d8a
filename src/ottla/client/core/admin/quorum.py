"""Describes the metadata quorum, and adds and removes voters (KIP-595, KIP-853)."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ottla.client.core.call import ANYONE, CONTROLLER, Call, raise_error
from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.messages import add_raft_voter_request as add_messages
from ottla.protocol.wire.messages.add_raft_voter_response import AddRaftVoterResponse
from ottla.protocol.wire.messages.describe_quorum_request import (
    DescribeQuorumRequest,
    PartitionData,
    TopicData,
)
from ottla.protocol.wire.messages.describe_quorum_response import DescribeQuorumResponse, ReplicaState
from ottla.protocol.wire.messages.remove_raft_voter_request import RemoveRaftVoterRequest
from ottla.protocol.wire.messages.remove_raft_voter_response import RemoveRaftVoterResponse

_RETRIABLE = (ErrorCode.NOT_CONTROLLER, ErrorCode.NOT_LEADER_OR_FOLLOWER)


class VoterEndpoint(NamedTuple):
    """A controller's address on one listener. Java: `RaftVoterEndpoint`."""

    listener: str
    host: str
    port: int

    def __str__(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{self.listener}://{host}:{self.port}"


class DescribedQuorum(NamedTuple):
    """The quorum's state, as seen by its leader. Java: `QuorumInfo`."""

    leader_id: int
    leader_epoch: int
    high_watermark: int
    voters: Sequence[ReplicaState]
    observers: Sequence[ReplicaState]
    endpoints: Mapping[int, Sequence[VoterEndpoint]]
    """Each voter's endpoints, by node id."""


def describe_quorum() -> Call[DescribedQuorum]:
    """Describe the controller quorum: its leader, voters and observers.

    Java: `Admin.describeMetadataQuorum`.
    """
    topic = TopicData(topic_name=METADATA_TOPIC, partitions=[PartitionData(partition_index=0)])
    return Call("describeMetadataQuorum", ANYONE, DescribeQuorumRequest(topics=[topic]), _read_quorum)


def _read_quorum(response: DescribeQuorumResponse) -> DescribedQuorum:
    raise_error(response.error_code, response.error_message, retriable=_RETRIABLE)
    partition = response.topics[0].partitions[0]
    raise_error(partition.error_code, partition.error_message, retriable=_RETRIABLE)
    return DescribedQuorum(
        partition.leader_id,
        partition.leader_epoch,
        partition.high_watermark,
        partition.current_voters,
        partition.observers,
        {
            node.node_id: [
                VoterEndpoint(listener.name, listener.host, listener.port) for listener in node.listeners
            ]
            for node in response.nodes
        },
    )


def add_voter(voter_id: int, directory_id: bytes, endpoints: Sequence[VoterEndpoint]) -> Call[None]:
    """Promote an observer to a voter. Java: `Admin.addRaftVoter`."""
    # Check this here, because a blank listener name crashes Apache Kafka's controller.
    if not all(endpoint.listener.strip() for endpoint in endpoints):
        raise ValueError("Each endpoint needs a listener name.")

    request = add_messages.AddRaftVoterRequest(
        cluster_id=None,
        timeout_ms=30_000,
        voter_id=voter_id,
        voter_directory_id=directory_id,
        listeners=[
            add_messages.Listener(name=address.listener, host=address.host, port=address.port)
            for address in endpoints
        ],
    )
    return Call("addRaftVoter", CONTROLLER, request, _changed)


def remove_voter(voter_id: int, directory_id: bytes) -> Call[None]:
    """Remove a voter from the quorum. It continues as an observer. Java: `Admin.removeRaftVoter`."""
    request = RemoveRaftVoterRequest(cluster_id=None, voter_id=voter_id, voter_directory_id=directory_id)
    return Call("removeRaftVoter", CONTROLLER, request, _changed)


def _changed(response: AddRaftVoterResponse | RemoveRaftVoterResponse) -> None:
    raise_error(response.error_code, response.error_message, retriable=_RETRIABLE)
