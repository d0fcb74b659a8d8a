"""Tests for AllocateProducerIds, AssignReplicasToDirs, ControllerRegistration and UnregisterController."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import LOST_DIRECTORY, Uuid
from ottla.protocol.wire.messages import alter_partition_request as alter
from ottla.protocol.wire.messages.allocate_producer_ids_request import AllocateProducerIdsRequest
from ottla.protocol.wire.messages.assign_replicas_to_dirs_request import (
    AssignReplicasToDirsRequest,
    DirectoryData,
    PartitionData,
    TopicData,
)
from ottla.protocol.wire.messages.controller_registration_request import (
    ControllerRegistrationRequest,
    Feature,
    Listener,
)
from ottla.server.core.controller.brokers.directories import AssignReplicasToDirs
from ottla.server.core.controller.controllers import RegisterController, UnregisterController
from ottla.server.core.controller.isr import AlterPartition
from ottla.server.core.controller.producer_ids import AllocateProducerIds
from ottla.server.core.metadata.brokers import Endpoint
from ottla.server.core.metadata.features import VersionRange
from tests.server.core.controller.cluster import Cluster, directory, incarnation


def epoch(cluster: Cluster, broker_id: int) -> int:
    broker = cluster.image.brokers.get(broker_id)
    assert broker is not None
    return broker.epoch


def test_producer_ids_are_allocated_in_blocks_of_a_thousand() -> None:
    cluster = Cluster().start_brokers(1)
    request = AllocateProducerIdsRequest(broker_id=1, broker_epoch=epoch(cluster, 1))
    blocks = [cluster.run(AllocateProducerIds(request)) for _ in range(3)]
    assert [(block.producer_id_start, block.producer_id_len) for block in blocks] == [
        (0, 1000),
        (1000, 1000),
        (2000, 1000),
    ]
    assert cluster.image.next_producer_id == 3000


def test_a_stale_broker_cannot_allocate_producer_ids() -> None:
    cluster = Cluster().start_brokers(1)
    request = AllocateProducerIdsRequest(broker_id=1, broker_epoch=0)
    assert cluster.run(AllocateProducerIds(request)).error_code == ErrorCode.STALE_BROKER_EPOCH
    assert cluster.image.next_producer_id == -1


def assign(cluster: Cluster, broker_id: int, placed: Uuid, *partitions: tuple[bytes, int]) -> list[ErrorCode]:
    topics = [
        TopicData(topic_id=topic_id, partitions=[PartitionData(partition_index=index)])
        for topic_id, index in partitions
    ]
    request = AssignReplicasToDirsRequest(
        broker_id=broker_id,
        broker_epoch=epoch(cluster, broker_id),
        directories=[DirectoryData(id=placed, topics=topics)],
    )
    response = cluster.run(AssignReplicasToDirs(request))
    assert response.error_code == ErrorCode.NONE
    return [ErrorCode(each.partitions[0].error_code) for each in response.directories[0].topics]


@pytest.fixture
def cluster() -> Cluster:
    cluster = Cluster().start_brokers(1, log_dirs=[directory(1, 0), directory(1, 1)]).start_brokers(2)
    cluster.create_topic("foo", [[1, 2]])
    return cluster


def test_a_replica_directory_assignment_is_stored(cluster: Cluster) -> None:
    foo = cluster.image.topics.ids["foo"]
    assert assign(cluster, 1, directory(1, 1), (foo, 0)) == [ErrorCode.NONE]
    partition = cluster.image.topics.topics[foo].partitions[0]
    assert (partition.directory(1), partition.directory(2)) == (directory(1, 1), directory(2))
    assert (partition.leader_epoch, partition.partition_epoch) == (0, 1)
    records = len(cluster.log)
    assert assign(cluster, 1, directory(1, 1), (foo, 0)) == [ErrorCode.NONE]
    assert len(cluster.log) == records


def test_the_response_covers_every_requested_partition(cluster: Cluster) -> None:
    foo = cluster.image.topics.ids["foo"]
    cluster.create_topic("bar", [[2]])
    bar = cluster.image.topics.ids["bar"]
    assert assign(cluster, 1, directory(1, 1), (foo, 0), (foo, 7), (bar, 0), (b"u" * 16, 0)) == [
        ErrorCode.NONE,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.UNKNOWN_TOPIC_ID,
    ]


def test_a_replica_in_an_offline_directory_leaves_the_isr(cluster: Cluster) -> None:
    foo = cluster.image.topics.ids["foo"]
    assert assign(cluster, 1, LOST_DIRECTORY, (foo, 0)) == [ErrorCode.NONE]
    partition = cluster.image.topics.topics[foo].partitions[0]
    assert (partition.leader, partition.isr) == (2, (2,))


def test_a_replica_in_an_offline_directory_cannot_join_the_isr(cluster: Cluster) -> None:
    foo = cluster.image.topics.ids["foo"]
    assign(cluster, 1, LOST_DIRECTORY, (foo, 0))
    state = cluster.image.topics.topics[foo].partitions[0]
    proposal = alter.PartitionData(
        leader_epoch=state.leader_epoch, partition_epoch=state.partition_epoch, new_isr=[1, 2]
    )
    topics = [alter.TopicData(topic_id=foo, partitions=[proposal])]
    request = alter.AlterPartitionRequest(broker_id=2, broker_epoch=epoch(cluster, 2), topics=topics)
    response = cluster.run(AlterPartition(request, version=2))
    assert response.topics[0].partitions[0].error_code == ErrorCode.INELIGIBLE_REPLICA


def test_a_sole_replica_becomes_leader_when_assigned_to_a_new_disk_after_unfencing() -> None:
    cluster = Cluster(elr=True).start_brokers(1)
    foo = cluster.create_topic("foo", [[1]])
    cluster.pass_ms(10_000)
    cluster.start_brokers(1, incarnation_id=incarnation(1, 1), log_dirs=[directory(1, 1)])
    assign(cluster, 1, directory(1, 1), (foo, 0))
    cluster.pass_ms(100)
    assert cluster.image.topics.topics[foo].partitions[0].leader == 1


def test_directories_need_metadata_version_17() -> None:
    cluster = Cluster(16).start_brokers(1)
    request = AssignReplicasToDirsRequest(broker_id=1, broker_epoch=epoch(cluster, 1))
    assert cluster.run(AssignReplicasToDirs(request)).error_code == ErrorCode.UNSUPPORTED_VERSION


def a_controller() -> ControllerRegistrationRequest:
    return ControllerRegistrationRequest(
        controller_id=3001,
        incarnation_id=incarnation(3001),
        zk_migration_ready=True,
        listeners=[Listener(name="CONTROLLER", host="c", port=9093, security_protocol=1)],
        features=[Feature(name="metadata.version", min_supported_version=7, max_supported_version=30)],
    )


def test_a_controller_is_registered_with_its_endpoints_and_features() -> None:
    cluster = Cluster()
    assert cluster.run(RegisterController(a_controller())).error_code == ErrorCode.NONE
    controller = cluster.image.controllers[3001]
    assert (controller.incarnation_id, controller.zk_migration_ready) == (incarnation(3001), False)
    assert controller.endpoints == (Endpoint("CONTROLLER", "c", 9093, 1),)
    assert controller.features["metadata.version"] == VersionRange(7, 30)


def test_controller_registration_requires_metadata_version_15() -> None:
    response = Cluster(14).run(RegisterController(a_controller()))
    assert response.error_code == ErrorCode.UNSUPPORTED_VERSION
    assert response.error_message == (
        "The current MetadataVersion is too old to support controller registrations."
    )


def test_an_unregistered_controller_is_removed() -> None:
    cluster = Cluster(33)
    cluster.run(RegisterController(a_controller()))
    assert cluster.run(UnregisterController(3001)).error_code == ErrorCode.NONE
    assert 3001 not in cluster.image.controllers


@pytest.mark.parametrize(
    ("level", "controller_id", "error", "message"),
    [
        (33, 3000, ErrorCode.INVALID_REQUEST, "Controller cannot unregister itself while it is active."),
        (33, 7, ErrorCode.CONTROLLER_ID_NOT_REGISTERED, "Controller ID 7 is not currently registered."),
        (
            32,
            3001,
            ErrorCode.UNSUPPORTED_VERSION,
            "The current MetadataVersion is too old to support controller unregistration.",
        ),
    ],
)
def test_invalid_requests_to_unregister_a_controller_are_rejected(
    level: int, controller_id: int, error: ErrorCode, message: str
) -> None:
    cluster = Cluster(level)
    cluster.run(RegisterController(a_controller()))
    response = cluster.run(UnregisterController(controller_id))
    assert (response.error_code, response.error_message) == (error, message)
