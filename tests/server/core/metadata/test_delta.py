"""Deltas contain exactly the differences between two images, in a fixed order."""

from hypothesis import given
from hypothesis import strategies as st

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.protocol.wire.messages.partition_change_record import PartitionChangeRecord
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.remove_topic_record import RemoveTopicRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.server.core.metadata.delta import MetadataDelta, ValueChange, between
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.metadata.loader import MetadataLoader
from ottla.server.core.metadata.local_changes import local_changes
from tests.server.core.metadata.differences import everything
from tests.server.core.metadata.histories import history, image_of

FOO, BAR = b"f" * 16, b"b" * 16


def delta_of(before: list[Message], after: list[Message]) -> MetadataDelta:
    loader = MetadataLoader()
    loader.load_batch(before, 0, epoch=1, timestamp_ms=0)
    loader.publish()
    loader.load_batch(after, len(before), epoch=1, timestamp_ms=0)
    delta = loader.publish()
    assert delta is not None
    return delta


def a_topic(name: str = "foo", topic_id: bytes = FOO, leader: int = 1) -> list[Message]:
    return [
        TopicRecord(name=name, topic_id=topic_id),
        PartitionRecord(
            topic_id=topic_id,
            partition_id=0,
            replicas=[1, 2],
            isr=[1, 2],
            leader=leader,
            leader_epoch=0,
            partition_epoch=0,
        ),
    ]


@given(st.integers(0, 100_000), st.integers(1, 60), st.integers(1, 60))
def test_a_delta_equals_the_difference_between_its_images(seed: int, before: int, after: int) -> None:
    records = history(seed, before + after)
    delta = delta_of(records[:before], records[before:])
    whole = between(image_of(records[:before]), image_of(records))
    assert everything(delta) == everything(whole)


@given(st.integers(0, 100_000), st.integers(1, 60))
def test_the_delta_between_an_image_and_itself_is_empty(seed: int, length: int) -> None:
    image = image_of(history(seed, length))
    assert not any(everything(between(image, image)).values())


def test_a_reverted_change_is_not_in_the_delta() -> None:
    setting = ConfigRecord(resource_type=2, resource_name="foo", name="a", value="1")
    removal = ConfigRecord(resource_type=2, resource_name="foo", name="a", value=None)
    assert delta_of([], [setting, removal]).configs() == []


def test_a_topic_that_was_created_and_deleted_is_not_in_the_delta() -> None:
    delta = delta_of([], [*a_topic(), RemoveTopicRecord(topic_id=FOO)])
    assert not any(everything(delta).values())


def test_a_recreated_topic_is_both_deleted_and_created() -> None:
    delta = delta_of(a_topic(), [RemoveTopicRecord(topic_id=FOO), *a_topic(topic_id=BAR)])
    assert [topic.id for topic in delta.deleted_topics()] == [FOO]
    assert [topic.id for topic in delta.created_topics()] == [BAR]
    assert [(change.topic.id, change.after is None) for change in delta.partitions()] == [
        (FOO, True),
        (BAR, False),
    ]


def test_a_feature_change_includes_the_old_and_new_level() -> None:
    level = "metadata.version"
    delta = delta_of(
        [FeatureLevelRecord(name=level, feature_level=25)], [FeatureLevelRecord(name=level, feature_level=30)]
    )
    assert delta.features() == [ValueChange(level, 25, 30)]


def test_local_changes_list_the_partitions_that_a_broker_leads_follows_or_loses() -> None:
    delta = delta_of([], [*a_topic(), *a_topic("bar", BAR, leader=2)])
    changes = local_changes(delta, 1)
    assert [change.topic.name for change in changes.leading] == ["foo"]
    assert [change.topic.name for change in changes.following] == ["bar"]
    assert changes.removed == ()
    assert local_changes(delta, 9) == ((), (), ())


def test_a_deleted_topic_is_reported_as_removed_only_to_brokers_that_host_it() -> None:
    delta = delta_of(a_topic(), [RemoveTopicRecord(topic_id=FOO)])
    assert [change.topic.name for change in local_changes(delta, 2).removed] == ["foo"]
    assert local_changes(delta, 3).removed == ()


def test_a_reassigned_replica_is_removed() -> None:
    move = PartitionChangeRecord(topic_id=FOO, partition_id=0, replicas=[1, 3], isr=[1])
    delta = delta_of(a_topic(), [move])
    assert [change.partition_id for change in local_changes(delta, 2).removed] == [0]
    assert len(local_changes(delta, 3).following) == 1


def test_a_leader_counts_as_elected_only_if_the_leader_epoch_increased() -> None:
    shrink = PartitionChangeRecord(topic_id=FOO, partition_id=0, isr=[1])
    elect = PartitionChangeRecord(topic_id=FOO, partition_id=0, leader=1)
    assert len(local_changes(delta_of(a_topic(), [shrink]), 1).elected()) == 0
    assert len(local_changes(delta_of(a_topic(), [shrink]), 1).leading) == 1
    assert len(local_changes(delta_of(a_topic(), [elect]), 1).elected()) == 1


def test_the_delta_between_two_empty_images_is_empty() -> None:
    assert not any(everything(between(EMPTY, EMPTY)).values())
