"""Well-formed but invalid requests to the controller listener."""

from typing import Any

from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.messages import add_raft_voter_request as voter
from ottla.protocol.wire.messages import begin_quorum_epoch_request as begin
from ottla.protocol.wire.messages import end_quorum_epoch_request as end
from ottla.protocol.wire.messages import fetch_request as fetch
from ottla.protocol.wire.messages import fetch_snapshot_request as snapshot
from ottla.protocol.wire.messages import incremental_alter_configs_request as configs
from ottla.protocol.wire.messages import vote_request as vote
from ottla.protocol.wire.messages.allocate_producer_ids_request import AllocateProducerIdsRequest
from ottla.protocol.wire.messages.alter_partition_request import AlterPartitionRequest
from ottla.protocol.wire.messages.assign_replicas_to_dirs_request import AssignReplicasToDirsRequest
from ottla.protocol.wire.messages.broker_heartbeat_request import BrokerHeartbeatRequest
from ottla.protocol.wire.messages.broker_registration_request import BrokerRegistrationRequest
from ottla.protocol.wire.messages.envelope_request import EnvelopeRequest
from ottla.protocol.wire.messages.produce_request import ProduceRequest
from ottla.protocol.wire.messages.unregister_broker_request import UnregisterBrokerRequest
from tests.system.differential.hostile.case import CLOSES, CRASHES, Case, request_frame
from tests.system.differential.recorder import UNKNOWN_ID

OTHER_CLUSTER = "another-cluster-id-xxx"
_PRINCIPAL = b"\x00\x00\x05User\x0aANONYMOUS\x00\x00"


def a_vote(**more: Any) -> vote.VoteRequest:
    return vote.VoteRequest(
        voter_id=1,
        topics=[vote.TopicData(topic_name=METADATA_TOPIC, partitions=[vote.PartitionData(**more)])],
    )


def a_snapshot(end_offset: int = 0, epoch: int = 0, **more: Any) -> snapshot.FetchSnapshotRequest:
    partition = snapshot.PartitionSnapshot(
        snapshot_id=snapshot.SnapshotId(end_offset=end_offset, epoch=epoch), **more
    )
    return snapshot.FetchSnapshotRequest(
        topics=[snapshot.TopicSnapshot(name=METADATA_TOPIC, partitions=[partition])]
    )


def a_fetch(topic: str = METADATA_TOPIC, cluster_id: str | None = None, **more: Any) -> fetch.FetchRequest:
    partition = fetch.FetchPartition(partition_max_bytes=100, **more)
    return fetch.FetchRequest(
        cluster_id=cluster_id,
        max_wait_ms=0,
        max_bytes=100,
        topics=[fetch.FetchTopic(topic=topic, partitions=[partition])],
    )


def a_leader(node_id: int, epoch: int) -> begin.BeginQuorumEpochRequest:
    partition = begin.PartitionData(leader_id=node_id, leader_epoch=epoch)
    return begin.BeginQuorumEpochRequest(
        voter_id=1, topics=[begin.TopicData(topic_name=METADATA_TOPIC, partitions=[partition])]
    )


def an_operation(number: int) -> configs.IncrementalAlterConfigsRequest:
    config = configs.AlterableConfig(name="retention.ms", config_operation=number, value="1")
    resource = configs.AlterConfigsResource(resource_type=2, resource_name="plain", configs=[config])
    return configs.IncrementalAlterConfigsRequest(resources=[resource])


PEERS = {
    "an unknown operation on a configuration": Case(
        request_frame("incremental_alter_configs", 1, an_operation(9)), CRASHES, "INVALID_REQUEST"
    ),
    "a snapshot request without a topic": Case(
        request_frame("fetch_snapshot", 0, snapshot.FetchSnapshotRequest()), CRASHES, "INVALID_REQUEST"
    ),
    "a snapshot of another cluster": Case(
        request_frame("fetch_snapshot", 0, snapshot.FetchSnapshotRequest(cluster_id=OTHER_CLUSTER)),
        "INCONSISTENT_CLUSTER_ID",
    ),
    "a missing snapshot": Case(
        request_frame("fetch_snapshot", 0, a_snapshot(77, 5, current_leader_epoch=1)),
        "UNKNOWN_SERVER_ERROR",
        "SNAPSHOT_NOT_FOUND",
    ),
    "a snapshot at a huge position": Case(
        request_frame("fetch_snapshot", 0, a_snapshot(0, 0, position=2**62, current_leader_epoch=1)),
        "UNKNOWN_SERVER_ERROR",
        "SNAPSHOT_NOT_FOUND",
    ),
    "a snapshot at a negative position": Case(
        request_frame("fetch_snapshot", 0, a_snapshot(0, 0, position=-5, current_leader_epoch=1)),
        "UNKNOWN_SERVER_ERROR",
        "SNAPSHOT_NOT_FOUND",
    ),
    "a snapshot for an unknown epoch": Case(
        request_frame("fetch_snapshot", 0, a_snapshot(current_leader_epoch=99)),
        "UNKNOWN_SERVER_ERROR",
        "UNKNOWN_LEADER_EPOCH",
    ),
    "a vote request without a topic": Case(request_frame("vote", 0, vote.VoteRequest()), "INVALID_REQUEST"),
    "a vote request of another cluster": Case(
        request_frame("vote", 0, vote.VoteRequest(cluster_id=OTHER_CLUSTER)), "INCONSISTENT_CLUSTER_ID"
    ),
    "a vote request for a negative epoch": Case(
        request_frame("vote", 0, a_vote(replica_epoch=-5, replica_id=2)), "INVALID_REQUEST"
    ),
    "a vote request with a negative offset": Case(
        request_frame("vote", 0, a_vote(replica_epoch=1, replica_id=2, last_offset=-9)), "INVALID_REQUEST"
    ),
    "a vote request of an unknown node": Case(
        request_frame("vote", 0, a_vote(replica_epoch=1, replica_id=-4)), "INVALID_REQUEST"
    ),
    "BeginQuorumEpoch of another cluster": Case(
        request_frame("begin_quorum_epoch", 0, begin.BeginQuorumEpochRequest(cluster_id=OTHER_CLUSTER)),
        "INCONSISTENT_CLUSTER_ID",
    ),
    "BeginQuorumEpoch without a topic": Case(
        request_frame("begin_quorum_epoch", 0, begin.BeginQuorumEpochRequest()), "INVALID_REQUEST"
    ),
    "a second leader of the first epoch": Case(
        request_frame("begin_quorum_epoch", 1, a_leader(23, 1)), CRASHES, "INVALID_REQUEST"
    ),
    "EndQuorumEpoch without a topic": Case(
        request_frame("end_quorum_epoch", 0, end.EndQuorumEpochRequest()), "INVALID_REQUEST"
    ),
    "a fetch of another cluster": Case(
        request_frame("fetch", 12, a_fetch(cluster_id=OTHER_CLUSTER)), "INCONSISTENT_CLUSTER_ID"
    ),
    "a fetch of another topic": Case(request_frame("fetch", 12, a_fetch("t")), "INVALID_REQUEST"),
    "a fetch from a negative offset": Case(
        request_frame("fetch", 12, a_fetch(fetch_offset=-5, current_leader_epoch=1)), "INVALID_REQUEST"
    ),
    "a fetch of an unknown epoch": Case(
        request_frame("fetch", 12, a_fetch(current_leader_epoch=99)), "INVALID_REQUEST"
    ),
    "a heartbeat of an unknown broker": Case(
        request_frame("broker_heartbeat", 0, BrokerHeartbeatRequest(broker_id=99)), "STALE_BROKER_EPOCH"
    ),
    "a heartbeat with a negative epoch": Case(
        request_frame("broker_heartbeat", 0, BrokerHeartbeatRequest(broker_id=1, broker_epoch=-7)),
        "STALE_BROKER_EPOCH",
    ),
    "a registration of another cluster": Case(
        request_frame(
            "broker_registration", 0, BrokerRegistrationRequest(broker_id=9, cluster_id=OTHER_CLUSTER)
        ),
        "INCONSISTENT_CLUSTER_ID",
    ),
    "producer ids for an unknown broker": Case(
        request_frame("allocate_producer_ids", 0, AllocateProducerIdsRequest(broker_id=99, broker_epoch=1)),
        "STALE_BROKER_EPOCH",
    ),
    "AlterPartition without topics": Case(
        request_frame("alter_partition", 2, AlterPartitionRequest(broker_id=99, broker_epoch=1)), "NONE"
    ),
    "directories of an unknown broker": Case(
        request_frame(
            "assign_replicas_to_dirs", 0, AssignReplicasToDirsRequest(broker_id=99, broker_epoch=1)
        ),
        "STALE_BROKER_EPOCH",
    ),
    "the removal of an unknown broker": Case(
        request_frame("unregister_broker", 0, UnregisterBrokerRequest(broker_id=99)),
        "BROKER_ID_NOT_REGISTERED",
    ),
    "a voter with an invalid host": Case(
        request_frame(
            "add_raft_voter",
            0,
            voter.AddRaftVoterRequest(
                cluster_id=None,
                timeout_ms=1000,
                voter_id=2,
                voter_directory_id=UNKNOWN_ID,
                listeners=[voter.Listener(name="CONTROLLER", host="x" * 300, port=1)],
            ),
        ),
        "REQUEST_TIMED_OUT",
    ),
    "an empty envelope": Case(
        request_frame(
            "envelope",
            0,
            EnvelopeRequest(request_data=b"", request_principal=_PRINCIPAL, client_host_address=bytes(4)),
        ),
        "UNSUPPORTED_VERSION",
    ),
    "an envelope with an invalid client address": Case(
        request_frame(
            "envelope",
            0,
            EnvelopeRequest(request_data=b"", request_principal=_PRINCIPAL, client_host_address=b"x"),
        ),
        "INVALID_REQUEST",
    ),
    "a produce request to a controller": Case(request_frame("produce", 9, ProduceRequest(acks=-1)), CLOSES),
}
