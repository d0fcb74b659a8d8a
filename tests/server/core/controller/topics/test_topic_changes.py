"""Tests for DeleteTopics and CreatePartitions."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO, Uuid
from ottla.protocol.wire.messages.create_partitions_request import (
    CreatePartitionsAssignment,
    CreatePartitionsRequest,
    CreatePartitionsTopic,
)
from ottla.protocol.wire.messages.create_partitions_response import CreatePartitionsResponse
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from ottla.protocol.wire.messages.delete_topics_response import DeleteTopicsResponse
from ottla.server.core.controller.topics.create_partitions import CreatePartitions
from ottla.server.core.controller.topics.delete_topics import DeleteTopics
from tests.server.core.controller.cluster import Cluster

Result = tuple[str | None, ErrorCode, str | None]


def delete(cluster: Cluster, *topics: str | Uuid | DeleteTopicState, version: int = 6) -> list[Result]:
    states = [
        DeleteTopicState(name=each, topic_id=ZERO)
        if isinstance(each, str)
        else each
        if isinstance(each, DeleteTopicState)
        else DeleteTopicState(name=None, topic_id=each)
        for each in topics
    ]
    response = cluster.run(DeleteTopics(DeleteTopicsRequest(topics=states), version))
    assert isinstance(response, DeleteTopicsResponse)
    return [(each.name, ErrorCode(each.error_code), each.error_message) for each in response.responses]


def names(cluster: Cluster) -> list[str]:
    return [topic.name for topic in cluster.image.topics.sorted_by_name()]


@pytest.fixture
def cluster() -> Cluster:
    cluster = Cluster().start_brokers(1, 2)
    cluster.create_topic("foo", [[1, 2], [2, 1]], retention_ms="1")
    return cluster


def test_a_topic_is_deleted_by_name_or_by_id(cluster: Cluster) -> None:
    bar = cluster.create_topic("bar", [[1]])
    assert delete(cluster, "foo", bar) == [("bar", ErrorCode.NONE, None), ("foo", ErrorCode.NONE, None)]
    assert names(cluster) == []
    assert not cluster.image.configs.topic("foo")


def test_old_request_versions_pass_topic_names_in_a_different_field(cluster: Cluster) -> None:
    response = cluster.run(DeleteTopics(DeleteTopicsRequest(topic_names=["foo"]), 5))
    assert [each.error_code for each in response.responses] == [0]
    assert names(cluster) == []


def test_a_deleted_topic_name_can_be_reused(cluster: Cluster) -> None:
    delete(cluster, "foo")
    assert not cluster.state.names


def test_unknown_topics_return_an_error(cluster: Cluster) -> None:
    unknown = Uuid(b"u" * 16)
    assert delete(cluster, "bar", unknown) == [
        (None, ErrorCode.UNKNOWN_TOPIC_ID, ErrorCode.UNKNOWN_TOPIC_ID.text),
        ("bar", ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION.text),
    ]


def test_ambiguous_requests_delete_nothing(cluster: Cluster) -> None:
    foo = cluster.image.topics.ids["foo"]
    invalid = ErrorCode.INVALID_REQUEST
    assert delete(cluster, "foo", "foo") == [("foo", invalid, "Duplicate topic name.")]
    assert delete(cluster, foo, foo) == [(None, invalid, "Duplicate topic id.")]
    assert delete(cluster, "foo", foo) == [
        ("foo", invalid, "The provided topic name maps to an ID that was already supplied.")
    ]
    assert delete(cluster, DeleteTopicState(name="foo", topic_id=foo)) == [
        ("foo", invalid, "You may not specify both topic name and topic id.")
    ]
    assert delete(cluster, DeleteTopicState(name=None, topic_id=ZERO)) == [
        (None, invalid, "Neither topic name nor id were specified.")
    ]
    assert names(cluster) == ["foo"]


@pytest.mark.parametrize(
    ("version", "code"), [(6, ErrorCode.TOPIC_DELETION_DISABLED), (2, ErrorCode.INVALID_REQUEST)]
)
def test_topic_deletion_can_be_disabled(version: int, code: ErrorCode) -> None:
    cluster = Cluster(delete_topic_enable=False).start_brokers(1)
    cluster.create_topic("foo", [[1]])
    assert delete(cluster, "foo", version=version) == [("foo", code, None)]
    assert names(cluster) == ["foo"]


def extend(
    cluster: Cluster, name: str, count: int, *assignments: list[int], validate_only: bool = False
) -> Result:
    wanted = CreatePartitionsTopic(
        name=name,
        count=count,
        assignments=[CreatePartitionsAssignment(broker_ids=ids) for ids in assignments] or None,
    )
    request = CreatePartitionsRequest(topics=[wanted], validate_only=validate_only)
    response = cluster.run(CreatePartitions(request))
    assert isinstance(response, CreatePartitionsResponse)
    (result,) = response.results
    return result.name, ErrorCode(result.error_code), result.error_message


def replicas(cluster: Cluster) -> list[tuple[int, ...]]:
    topic = cluster.image.topics.by_name("foo")
    assert topic is not None
    return [partition.replicas for _, partition in topic.sorted_partitions()]


def test_new_partitions_use_the_replication_factor_of_the_first_partition(cluster: Cluster) -> None:
    assert extend(cluster, "foo", 4) == ("foo", ErrorCode.NONE, None)
    assert [len(each) for each in replicas(cluster)] == [2, 2, 2, 2]


def test_new_partitions_can_have_a_manual_assignment(cluster: Cluster) -> None:
    assert extend(cluster, "foo", 3, [2, 1]) == ("foo", ErrorCode.NONE, None)
    assert replicas(cluster) == [(1, 2), (2, 1), (2, 1)]


def test_a_validate_only_request_adds_no_partitions(cluster: Cluster) -> None:
    assert extend(cluster, "foo", 3, validate_only=True) == ("foo", ErrorCode.NONE, None)
    assert len(replicas(cluster)) == 2


@pytest.mark.parametrize(
    ("name", "count", "assignments", "code", "message"),
    [
        ("bar", 3, [], ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, None),
        ("foo", 2, [], ErrorCode.INVALID_PARTITIONS, "Topic already has 2 partition(s)."),
        (
            "foo",
            1,
            [],
            ErrorCode.INVALID_PARTITIONS,
            "The topic foo currently has 2 partition(s); 1 would not be an increase.",
        ),
        (
            "foo",
            4,
            [[1, 2]],
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "Attempted to add 2 additional partition(s), but only 1 assignment(s) were specified.",
        ),
        (
            "foo",
            3,
            [[1]],
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "The manual partition assignment includes a partition with 1 replica(s), but this is not "
            "consistent with previous partitions, which have 2 replica(s).",
        ),
    ],
)
def test_invalid_create_partitions_requests_are_rejected(
    cluster: Cluster,
    name: str,
    count: int,
    assignments: list[list[int]],
    code: ErrorCode,
    message: str | None,
) -> None:
    assert extend(cluster, name, count, *assignments) == (name, code, message)


def test_a_topic_listed_twice_is_not_extended(cluster: Cluster) -> None:
    topics = [CreatePartitionsTopic(name="foo", count=count, assignments=None) for count in (3, 4)]
    response = cluster.run(CreatePartitions(CreatePartitionsRequest(topics=topics)))
    assert [(each.name, each.error_message) for each in response.results] == [
        ("foo", "Duplicate topic name.")
    ]


@pytest.mark.parametrize("count", [10_003, 2**31 - 1])
def test_adding_too_many_partitions_at_once_is_rejected(cluster: Cluster, count: int) -> None:
    name, code, message = extend(cluster, "foo", count)
    assert (name, code, message) == (
        "foo",
        ErrorCode.POLICY_VIOLATION,
        "Excessively large number of additional partitions per request.",
    )
