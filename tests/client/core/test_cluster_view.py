"""Tests for the client's cluster metadata cache."""

from ottla.client.core.cluster_view import NO_LEADER, ClusterView, metadata_request
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from tests.client.core.clusters import a_view, metadata, topic_id


def test_the_metadata_is_empty_before_the_first_response() -> None:
    view = ClusterView()
    assert view.partitions_of("t") == []
    assert view.leader(TopicPartition("t", 0)) == NO_LEADER
    assert view.topic_id("t") == bytes(16)


def test_a_response_updates_nodes_topics_and_leaders() -> None:
    view = a_view({"t": [2, 3]})
    assert sorted(view.nodes) == [1, 2, 3]
    assert view.partitions_of("t") == [0, 1]
    assert view.leader(TopicPartition("t", 1)) == 3
    assert view.leader(TopicPartition("t", 2)) == NO_LEADER
    assert view.name_of(topic_id("t")) == "t"


def test_topics_that_were_not_requested_stay_unchanged() -> None:
    view = a_view({"a": [1]})
    view.update(metadata({"b": [2]}))
    assert sorted(view.topics) == ["a", "b"]


def test_a_response_for_all_topics_removes_deleted_topics() -> None:
    view = a_view({"a": [1]})
    view.update(metadata({"b": [2]}), everything=True)
    assert sorted(view.topics) == ["b"]


def test_outdated_metadata_does_not_replace_a_newer_leader() -> None:
    view = ClusterView()
    view.update(metadata({"t": [2]}, epoch=5))
    view.update(metadata({"t": [1]}, epoch=4))
    assert view.leader(TopicPartition("t", 0)) == 2
    view.update(metadata({"t": [3]}, epoch=6))
    assert view.leader(TopicPartition("t", 0)) == 3


def test_a_recreated_topic_accepts_lower_leader_epochs() -> None:
    view = ClusterView()
    view.update(metadata({"t": [2]}, epoch=5))
    again = metadata({"t": [1]}, epoch=0)
    again.topics[0].topic_id = topic_id("another")
    view.update(again)
    assert view.leader(TopicPartition("t", 0)) == 1


def test_a_partition_with_an_unavailable_leader_is_leaderless() -> None:
    response = metadata({"t": [2]})
    response.topics[0].partitions[0].error_code = ErrorCode.LEADER_NOT_AVAILABLE
    view = ClusterView()
    view.update(response)
    assert view.leader(TopicPartition("t", 0)) == NO_LEADER


def test_a_metadata_request_covers_specific_topics_or_all_topics() -> None:
    assert metadata_request(None).topics is None
    assert [topic.name for topic in metadata_request({"b", "a"}).topics or []] == ["a", "b"]
    assert metadata_request(["a"], create=True).allow_auto_topic_creation
