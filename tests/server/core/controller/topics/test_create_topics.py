"""Tests for CreateTopics: automatic and manual assignments, configs, and rejected requests."""

from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import UNASSIGNED_DIRECTORY, ZERO
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.protocol.wire.messages.create_topics_request import (
    CreatableReplicaAssignment,
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest
from ottla.server.core.controller.topics.create_topics import CreateTopics
from ottla.server.core.controller.topics.delete_topics import DeleteTopics
from ottla.server.core.metadata.partitions import PartitionRegistration
from tests.server.core.controller.cluster import Cluster, a_topic, directory
from tests.server.core.controller.requests import create, topic


def refusal(cluster: Cluster, topic: CreatableTopic) -> tuple[ErrorCode, str | None]:
    records = len(cluster.log)
    (result,) = create(cluster, topic)
    assert len(cluster.log) == records
    return ErrorCode(result.error_code), result.error_message


def partitions(cluster: Cluster, name: str = "foo") -> list[PartitionRegistration]:
    found = cluster.image.topics.by_name(name)
    assert found is not None
    return [partition for _, partition in found.sorted_partitions()]


def test_a_topic_is_created_with_the_requested_partition_and_replica_counts() -> None:
    cluster = Cluster().start_brokers(1, 2, 3)
    (result,) = create(cluster, topic("foo", 4, 2))
    assert (result.error_code, result.error_message) == (0, None)
    assert (result.num_partitions, result.replication_factor) == (4, 2)
    assert [len(partition.replicas) for partition in partitions(cluster)] == [2, 2, 2, 2]
    found = cluster.image.topics.by_id(result.topic_id)
    assert found is not None
    assert found.name == "foo"


def test_a_new_partition_starts_fully_in_sync_with_its_first_replica_leading_at_epoch_zero() -> None:
    cluster = Cluster().start_brokers(1, 2, 3)
    create(cluster, topic("foo", 3, 3))
    assert len(partitions(cluster)) == 3
    for partition in partitions(cluster):
        assert partition.isr == partition.replicas
        assert (partition.leader, partition.leader_epoch, partition.partition_epoch) == (
            partition.replicas[0],
            0,
            0,
        )


def test_defaults_come_from_the_controller_configuration() -> None:
    cluster = Cluster(num_partitions=5, default_replication_factor=2).start_brokers(1, 2)
    create(cluster, topic())
    assert [len(partition.replicas) for partition in partitions(cluster)] == [2] * 5


def test_fenced_brokers_are_assigned_replicas_but_stay_out_of_the_isr() -> None:
    cluster = Cluster().start_brokers(1)
    cluster.register(2)
    create(cluster, topic("foo", 1, 2))
    (partition,) = partitions(cluster)
    assert (partition.replicas, partition.isr, partition.leader) == ((1, 2), (1,), 1)


def test_a_new_replica_is_assigned_a_directory_only_if_its_broker_has_exactly_one() -> None:
    cluster = Cluster().start_brokers(1)
    cluster.start_brokers(2, log_dirs=[directory(2, 0), directory(2, 1)])
    create(cluster, a_topic("foo", [[1, 2]]))
    assert partitions(cluster)[0].directories == (directory(1), UNASSIGNED_DIRECTORY)


def test_directories_are_not_set_before_metadata_version_17() -> None:
    cluster = Cluster(level=16).start_brokers(1)
    create(cluster, topic())
    assert partitions(cluster)[0].directories == (ZERO,)


def test_config_records_are_written_between_the_topic_and_partition_records() -> None:
    cluster = Cluster().start_brokers(1)
    before = len(cluster.log)
    create(cluster, a_topic("foo", [[1]], retention_ms="5"))
    kinds = [type(record.message).__name__ for record in cluster.log[before:]]
    assert kinds == ["TopicRecord", "ConfigRecord", "PartitionRecord"]
    assert cluster.image.configs.topic("foo").sorted_items() == [("retention.ms", "5")]


def test_setting_min_isr_writes_a_clear_elr_record_when_elr_is_enabled() -> None:
    cluster = Cluster(elr=True).start_brokers(1)
    before = len(cluster.log)
    create(cluster, a_topic("foo", [[1]], min_insync_replicas="1"))
    kinds = [type(record.message).__name__ for record in cluster.log[before:]]
    assert kinds == ["TopicRecord", "ConfigRecord", "ClearElrRecord", "PartitionRecord"]


def test_the_response_includes_configs_only_for_authorized_topics() -> None:
    cluster = Cluster().start_brokers(1)
    (result,) = create(cluster, a_topic("foo", [[1]], retention_ms="5"))
    assert result.configs is not None
    shown = {config.name: (config.value, config.config_source) for config in result.configs}
    assert shown["retention.ms"] == ("5", 1)
    request = CreateTopicsRequest(topics=[topic("bar")])
    (hidden,) = cluster.run(CreateTopics(request, frozenset())).topics
    assert hidden.topic_config_error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED
    assert (hidden.configs, hidden.num_partitions) == ([], -1)


def test_a_validate_only_request_writes_nothing_and_returns_the_same_response() -> None:
    cluster = Cluster().start_brokers(1)
    records = len(cluster.log)
    (result,) = create(cluster, topic("foo", 3), validate_only=True)
    assert (result.error_code, result.num_partitions) == (0, 3)
    assert len(cluster.log) == records


def test_topics_in_a_request_are_created_independently() -> None:
    cluster = Cluster().start_brokers(1)
    results = create(cluster, topic("foo"), topic("bad name"), topic("bar"))
    assert [result.error_code for result in results] == [0, ErrorCode.INVALID_TOPIC_EXCEPTION, 0]
    assert [each.name for each in cluster.image.topics.sorted_by_name()] == ["bar", "foo"]


def test_a_duplicated_topic_is_rejected_with_a_single_error() -> None:
    cluster = Cluster().start_brokers(1)
    results = create(cluster, topic("foo"), topic("bar"), topic("foo"))
    assert [(each.name, each.error_code, each.error_message) for each in results] == [
        ("foo", ErrorCode.INVALID_REQUEST, "Duplicate topic name."),
        ("bar", 0, None),
    ]


@pytest.mark.parametrize(
    ("name", "code", "message"),
    [
        ("", ErrorCode.INVALID_TOPIC_EXCEPTION, "Topic name is invalid: the empty string is not allowed"),
        (".", ErrorCode.INVALID_TOPIC_EXCEPTION, "Topic name is invalid: '.' is not allowed"),
        (
            "a/b",
            ErrorCode.INVALID_TOPIC_EXCEPTION,
            "Topic name is invalid: 'a/b' contains one or more characters other than ASCII alphanumerics, "
            "'.', '_' and '-'",
        ),
        (
            "x" * 250,
            ErrorCode.INVALID_TOPIC_EXCEPTION,
            f"Topic name is invalid: the length of '{'x' * 250}' is longer than the max allowed length 249",
        ),
        ("old_one", ErrorCode.TOPIC_ALREADY_EXISTS, "Topic 'old_one' already exists."),
        (
            "old.one",
            ErrorCode.INVALID_TOPIC_EXCEPTION,
            "Topic 'old.one' collides with existing topic: old_one",
        ),
        (
            "__cluster_metadata",
            ErrorCode.INVALID_REQUEST,
            "Creation of internal topic __cluster_metadata is prohibited.",
        ),
    ],
)
def test_an_invalid_name_is_rejected(name: str, code: ErrorCode, message: str) -> None:
    cluster = Cluster().start_brokers(1)
    cluster.create_topic("old_one", [[1]])
    assert refusal(cluster, topic(name)) == (code, message)


def test_a_new_topic_name_does_not_collide_with_a_deleted_one() -> None:
    cluster = Cluster().start_brokers(1)
    cluster.create_topic("old_one", [[1]])
    cluster.run(DeleteTopics(DeleteTopicsRequest(topic_names=["old_one"]), 5))
    assert create(cluster, topic("old.one"))[0].error_code == 0


@pytest.mark.parametrize(
    ("count", "factor", "code", "message"),
    [
        (
            0,
            1,
            ErrorCode.INVALID_PARTITIONS,
            "Number of partitions was set to an invalid non-positive value.",
        ),
        (
            -2,
            1,
            ErrorCode.INVALID_PARTITIONS,
            "Number of partitions was set to an invalid non-positive value.",
        ),
        (
            1,
            0,
            ErrorCode.INVALID_REPLICATION_FACTOR,
            "Replication factor must be larger than 0, or -1 to use the default value.",
        ),
        (
            1,
            99,
            ErrorCode.INVALID_REPLICATION_FACTOR,
            "Unable to replicate the partition 99 time(s): The target replication factor of 99 cannot be "
            "reached because only 1 broker(s) are registered or some brokers have all their log directories "
            "cordoned.",
        ),
        (10_001, 1, ErrorCode.POLICY_VIOLATION, "Excessively large number of partitions per request."),
        (1_000_000, 1, ErrorCode.POLICY_VIOLATION, "Excessively large number of partitions per request."),
        (10_000, 1, ErrorCode.POLICY_VIOLATION, "Unable to perform excessively large batch operation."),
    ],
)
def test_invalid_partition_counts_and_replication_factors_are_rejected(
    count: int, factor: int, code: ErrorCode, message: str
) -> None:
    assert refusal(Cluster().start_brokers(1), topic("foo", count, factor)) == (code, message)


def test_a_manual_assignment_to_a_fully_cordoned_broker_is_rejected() -> None:
    cluster = Cluster(level=30).start_brokers(1)
    cluster.heartbeat(1, cordoned_log_dirs=[directory(1)])
    assert refusal(cluster, by_hand((0, [1]))) == (
        ErrorCode.INVALID_REPLICA_ASSIGNMENT,
        "The manual partition assignment includes broker 1, but all its log directories are cordoned.",
    )


def test_topics_cannot_be_created_without_unfenced_brokers() -> None:
    cluster = Cluster()
    cluster.register(1)
    assert refusal(cluster, topic()) == (
        ErrorCode.INVALID_REPLICATION_FACTOR,
        "Unable to replicate the partition 1 time(s): All brokers are currently fenced, or have all their "
        "log directories cordoned.",
    )


def test_a_topic_with_an_invalid_configuration_is_rejected() -> None:
    cluster = Cluster().start_brokers(1)
    assert refusal(cluster, a_topic("foo", [[1]], wrong="1")) == (
        ErrorCode.INVALID_CONFIG,
        "Unknown topic config name: wrong",
    )
    null = topic(configs=[CreatableTopicConfig(name="retention.ms", value=None)])
    assert refusal(cluster, null) == (
        ErrorCode.INVALID_CONFIG,
        "Null value not supported for topic configs: retention.ms",
    )


def by_hand(*assignments: tuple[int, list[int]], **changes: Any) -> CreatableTopic:
    return topic(
        assignments=[CreatableReplicaAssignment(partition_index=n, broker_ids=ids) for n, ids in assignments],
        **changes,
    )


def test_manual_assignments_are_used() -> None:
    cluster = Cluster().start_brokers(1, 2, 3)
    create(cluster, by_hand((1, [3, 1]), (0, [2, 3])))
    assert [partition.replicas for partition in partitions(cluster)] == [(2, 3), (3, 1)]


@pytest.mark.parametrize(
    ("wanted", "code", "message"),
    [
        (
            by_hand((0, [1]), factor=1),
            ErrorCode.INVALID_REQUEST,
            "A manual partition assignment was specified, but replication factor was not set to -1.",
        ),
        (
            by_hand((0, [1]), partitions=1),
            ErrorCode.INVALID_REQUEST,
            "A manual partition assignment was specified, but numPartitions was not set to -1.",
        ),
        (
            by_hand((0, [1]), (0, [2])),
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "Found multiple manual partition assignments for partition 0",
        ),
        (
            by_hand((0, [])),
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "The manual partition assignment includes an empty replica list.",
        ),
        (
            by_hand((0, [1, 7])),
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "The manual partition assignment includes broker 7, but no such broker is registered.",
        ),
        (
            by_hand((0, [1, 1])),
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "The manual partition assignment includes the broker 1 more than once.",
        ),
        (
            by_hand((0, [1, 2]), (1, [1])),
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "The manual partition assignment includes a partition with 1 replica(s), but this is not "
            "consistent with previous partitions, which have 2 replica(s).",
        ),
        (
            by_hand((0, [9])),
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "All brokers specified in the manual partition assignment for partition 0 are fenced or in "
            "controlled shutdown.",
        ),
        (
            by_hand((0, [1]), (2, [1])),
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "partitions should be a consecutive 0-based integer sequence",
        ),
    ],
)
def test_invalid_assignments_are_rejected(wanted: CreatableTopic, code: ErrorCode, message: str) -> None:
    cluster = Cluster().start_brokers(1, 2)
    cluster.register(9)
    assert refusal(cluster, wanted) == (code, message)


def test_records_are_written_in_request_order() -> None:
    cluster = Cluster().start_brokers(1)
    create(cluster, a_topic("b", [[1]], retention_ms="1"), a_topic("a", [[1]], retention_ms="2"))
    values = [record.message.value for record in cluster.log if isinstance(record.message, ConfigRecord)]
    assert values == ["1", "2"]
