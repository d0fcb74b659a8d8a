"""Requests that brokers and controllers send to controllers. Broker 7 is registered and then unregistered."""

from typing import Any

from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.headers import put_request_header
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.messages import alter_partition_request as isr
from ottla.protocol.wire.messages import assign_replicas_to_dirs_request as dirs
from ottla.protocol.wire.messages import begin_quorum_epoch_request as begin
from ottla.protocol.wire.messages import broker_registration_request as registration
from ottla.protocol.wire.messages import controller_registration_request as controller
from ottla.protocol.wire.messages import end_quorum_epoch_request as end
from ottla.protocol.wire.messages import fetch_snapshot_request as snapshot
from ottla.protocol.wire.messages import vote_request as voting
from ottla.protocol.wire.messages.allocate_producer_ids_request import AllocateProducerIdsRequest
from ottla.protocol.wire.messages.broker_heartbeat_request import BrokerHeartbeatRequest
from ottla.protocol.wire.messages.describe_cluster_request import DescribeClusterRequest
from ottla.protocol.wire.messages.describe_quorum_request import (
    DescribeQuorumRequest,
    PartitionData,
    TopicData,
)
from ottla.protocol.wire.messages.envelope_request import EnvelopeRequest
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.unregister_broker_request import UnregisterBrokerRequest
from ottla.protocol.wire.messages.update_raft_voter_request import UpdateRaftVoterRequest
from tests.system.differential.every import administration
from tests.system.differential.every.quorum import OTHER_CLUSTER
from tests.system.differential.every.resources import Examples, Resources
from tests.system.differential.recorder import UNKNOWN_ID

BROKER = 7
_PRINCIPAL = b"\x00\x00\x05User\x0aANONYMOUS\x00\x00"


def allocate_producer_ids(resources: Resources) -> Examples:
    def of(epoch: int, broker_id: int = BROKER) -> AllocateProducerIdsRequest:
        return AllocateProducerIdsRequest(broker_id=broker_id, broker_epoch=epoch)

    epoch = _registered(resources)
    return Examples(of(epoch), of(epoch - 1), of(epoch, 99))


def alter_partition(resources: Resources) -> Examples:
    """Return requests without a valid change of the ISR, which only the leader can send."""

    def of(epoch: int, *topics: isr.TopicData) -> isr.AlterPartitionRequest:
        return isr.AlterPartitionRequest(broker_id=BROKER, broker_epoch=epoch, topics=list(topics))

    epoch = _registered(resources)
    partition = isr.PartitionData(
        new_isr=[BROKER], new_isr_with_epochs=[isr.BrokerState(broker_id=BROKER, broker_epoch=epoch)]
    )
    topic = isr.TopicData(topic_id=resources.topic_id, partitions=[partition])
    return Examples(of(epoch), of(epoch, topic), of(epoch - 1, topic))


def assign_replicas_to_dirs(resources: Resources) -> Examples:
    def of(epoch: int, topic_id: bytes) -> dirs.AssignReplicasToDirsRequest:
        topic = dirs.TopicData(topic_id=topic_id, partitions=[dirs.PartitionData(partition_index=0)])
        directory = dirs.DirectoryData(id=UNKNOWN_ID, topics=[topic])
        return dirs.AssignReplicasToDirsRequest(broker_id=BROKER, broker_epoch=epoch, directories=[directory])

    epoch = _registered(resources)
    return Examples(of(epoch, resources.topic_id), of(epoch, UNKNOWN_ID), of(epoch - 1, resources.topic_id))


def begin_quorum_epoch(resources: Resources) -> Examples:
    def of(epoch: int, cluster_id: str | None = None, leader: int = 1) -> begin.BeginQuorumEpochRequest:
        partition = begin.PartitionData(leader_id=leader, leader_epoch=epoch)
        topic = begin.TopicData(topic_name=METADATA_TOPIC, partitions=[partition])
        return begin.BeginQuorumEpochRequest(cluster_id=cluster_id, topics=[topic])

    epoch = _quorum_epoch(resources)
    return Examples(of(epoch), of(epoch - 1), of(epoch, OTHER_CLUSTER))


def broker_heartbeat(resources: Resources) -> Examples:
    def of(epoch: int, broker_id: int = BROKER) -> BrokerHeartbeatRequest:
        return BrokerHeartbeatRequest(
            broker_id=broker_id, broker_epoch=epoch, current_metadata_offset=0, want_fence=True
        )

    epoch = _registered(resources)
    return Examples(of(epoch), of(epoch - 1), of(epoch, 99))


def broker_registration(resources: Resources) -> Examples:
    good = _registration(resources)
    twice, wrong = _registration(resources), _registration(resources)
    twice.incarnation_id = bytes(15) + b"\x02"
    wrong.cluster_id = OTHER_CLUSTER
    return Examples(good, twice, wrong)


def controller_registration(resources: Resources) -> Examples:
    """Return requests of unknown controllers."""

    def of(id_: int) -> controller.ControllerRegistrationRequest:
        return controller.ControllerRegistrationRequest(controller_id=id_, incarnation_id=UNKNOWN_ID)

    return Examples(of(7), of(0), of(-1))


def describe_cluster(resources: Resources) -> Examples:
    """Return requests for several endpoint types. Type 2 means controllers."""
    return Examples(*(DescribeClusterRequest(endpoint_type=each) for each in (2, 1, 9)))


def end_quorum_epoch(resources: Resources) -> Examples:
    def of(epoch: int, cluster_id: str | None = None) -> end.EndQuorumEpochRequest:
        partition = end.PartitionData(leader_id=1, leader_epoch=epoch)
        topic = end.TopicData(topic_name=METADATA_TOPIC, partitions=[partition])
        return end.EndQuorumEpochRequest(cluster_id=cluster_id, topics=[topic])

    epoch = _quorum_epoch(resources)
    return Examples(of(epoch), of(epoch - 1), of(epoch, OTHER_CLUSTER))


def envelope(resources: Resources) -> Examples:
    def around(data: bytes, address: bytes = b"\x7f\x00\x00\x01") -> EnvelopeRequest:
        return EnvelopeRequest(request_data=data, request_principal=_PRINCIPAL, client_host_address=address)

    inner = bytearray()
    put_request_header(inner, REQUESTS["create_topics"].key, 6, 7, "inner")
    administration.create_topics(resources).good.write(inner, 6)
    return Examples(around(bytes(inner)), around(b""), around(bytes(inner), b"x"))


def fetch(resources: Resources) -> Examples:
    def of(offset: int, topic: str = METADATA_TOPIC, index: int = 0) -> FetchRequest:
        partition = FetchPartition(
            partition=index, fetch_offset=offset, current_leader_epoch=epoch, last_fetched_epoch=0
        )
        topics = [FetchTopic(topic=topic, topic_id=bytes(15) + b"\x01", partitions=[partition])]
        return FetchRequest(replica_id=BROKER, topics=topics)

    epoch = _quorum_epoch(resources)
    return Examples(of(0), of(0, METADATA_TOPIC, 1), of(-5))


def fetch_snapshot(resources: Resources) -> Examples:
    """Return requests with errors. `hostile.peers` requests a missing snapshot, where Kafka fails."""

    def of(topic: str, cluster_id: str | None = None) -> snapshot.FetchSnapshotRequest:
        named = snapshot.TopicSnapshot(name=topic, partitions=[snapshot.PartitionSnapshot()])
        return snapshot.FetchSnapshotRequest(cluster_id=cluster_id, topics=[named])

    return Examples(of("another"), of(""), of(METADATA_TOPIC, OTHER_CLUSTER))


def unregister_broker(resources: Resources) -> Examples:
    _registered(resources)
    return Examples(*(UnregisterBrokerRequest(broker_id=each) for each in (BROKER, BROKER, -1)))


def update_raft_voter(resources: Resources) -> Examples:
    def of(id_: int, cluster_id: str | None = None) -> UpdateRaftVoterRequest:
        return UpdateRaftVoterRequest(
            cluster_id=cluster_id, current_leader_epoch=epoch, voter_id=id_, voter_directory_id=UNKNOWN_ID
        )

    epoch = _quorum_epoch(resources)
    return Examples(of(2), of(-1), of(2, OTHER_CLUSTER))


def vote(resources: Resources) -> Examples:
    def of(epoch: int, last_offset: int = 0, cluster_id: str | None = None) -> voting.VoteRequest:
        partition = voting.PartitionData(
            replica_epoch=epoch, replica_id=2, replica_directory_id=UNKNOWN_ID, last_offset=last_offset
        )
        topic = voting.TopicData(topic_name=METADATA_TOPIC, partitions=[partition])
        return voting.VoteRequest(cluster_id=cluster_id, voter_id=1, topics=[topic])

    epoch = _quorum_epoch(resources)
    return Examples(of(epoch), of(epoch - 1), of(epoch, -9))


def _registration(resources: Resources) -> registration.BrokerRegistrationRequest:
    listener = registration.Listener(name="PLAINTEXT", host="127.0.0.1", port=7)
    levels = {
        "metadata.version": (7, 33),
        "kraft.version": (0, 1),
        "transaction.version": (0, 2),
        "eligible.leader.replicas.version": (0, 1),
        "group.version": (0, 1),
        "share.version": (0, 2),
        "streams.version": (0, 1),
    }
    features = [
        registration.Feature(name=name, min_supported_version=low, max_supported_version=high)
        for name, (low, high) in levels.items()
    ]
    return registration.BrokerRegistrationRequest(
        broker_id=BROKER,
        cluster_id=resources.recorder.cluster_id,
        incarnation_id=bytes(15) + b"\x01",
        listeners=[listener],
        features=features,
        log_dirs=[UNKNOWN_ID],
    )


def _registered(resources: Resources) -> int:
    """Register broker 7 again and return its epoch."""
    response: Any = resources.controller.send("broker_registration", 4, _registration(resources))
    assert not response.error_code, response
    return int(response.broker_epoch)


def _quorum_epoch(resources: Resources) -> int:
    asked = TopicData(topic_name=METADATA_TOPIC, partitions=[PartitionData(partition_index=0)])
    response = resources.controller.send("describe_quorum", 0, DescribeQuorumRequest(topics=[asked]))
    return int(response.topics[0].partitions[0].leader_epoch)
