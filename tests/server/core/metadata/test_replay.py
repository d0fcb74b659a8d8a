"""Every metadata record type has a replay rule, and an invalid record raises ReplayError."""

from typing import Any

import pytest

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.uuid import LOST_DIRECTORY, UNASSIGNED_DIRECTORY, ZERO, Uuid
from ottla.protocol.wire.catalogue import metadata_record_class
from ottla.protocol.wire.index import METADATA_RECORDS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.access_control_entry_record import AccessControlEntryRecord
from ottla.protocol.wire.messages.begin_transaction_record import BeginTransactionRecord
from ottla.protocol.wire.messages.broker_registration_change_record import BrokerRegistrationChangeRecord
from ottla.protocol.wire.messages.clear_elr_record import ClearElrRecord
from ottla.protocol.wire.messages.client_quota_record import ClientQuotaRecord, EntityData
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.protocol.wire.messages.fence_broker_record import FenceBrokerRecord
from ottla.protocol.wire.messages.partition_change_record import PartitionChangeRecord
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.producer_ids_record import ProducerIdsRecord
from ottla.protocol.wire.messages.register_broker_record import (
    BrokerEndpoint,
    BrokerFeature,
    RegisterBrokerRecord,
)
from ottla.protocol.wire.messages.remove_access_control_entry_record import RemoveAccessControlEntryRecord
from ottla.protocol.wire.messages.remove_delegation_token_record import RemoveDelegationTokenRecord
from ottla.protocol.wire.messages.remove_topic_record import RemoveTopicRecord
from ottla.protocol.wire.messages.remove_user_scram_credential_record import RemoveUserScramCredentialRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.protocol.wire.messages.unfence_broker_record import UnfenceBrokerRecord
from ottla.protocol.wire.messages.unregister_broker_record import UnregisterBrokerRecord
from ottla.protocol.wire.messages.user_scram_credential_record import UserScramCredentialRecord
from ottla.server.core.metadata import replay
from ottla.server.core.metadata.brokers import BrokerRegistration, Endpoint
from ottla.server.core.metadata.configs import ALL_BROKERS
from ottla.server.core.metadata.features import VersionRange
from ottla.server.core.metadata.image import EMPTY, MetadataImage
from ottla.server.core.metadata.record import ReplayError
from ottla.server.core.metadata.replay import apply
from ottla.server.core.metadata.scram import ScramKey, ScramMechanism
from tests.server.core.metadata.histories import history, image_of

FOO, BAR = bytes([1]) * 16, bytes([2]) * 16
DIR_A, DIR_B = bytes([8]) * 16, bytes([9]) * 16


def replayed(*records: Message) -> MetadataImage:
    return image_of(list(records))


def a_broker(**changes: Any) -> RegisterBrokerRecord:
    fields: dict[str, Any] = {"broker_id": 1, "broker_epoch": 5, "log_dirs": [DIR_A]}
    return RegisterBrokerRecord(**(fields | changes))


def a_topic() -> list[Message]:
    return [
        TopicRecord(name="foo", topic_id=FOO),
        PartitionRecord(topic_id=FOO, partition_id=0, replicas=[1], isr=[1], leader=1),
    ]


def test_every_kafka_record_type_has_a_replay_rule() -> None:
    names = {record.name for record in METADATA_RECORDS.values()}
    assert names == set(replay.RULES) | replay.WITHOUT_EFFECT | replay.BRACKETS


def test_random_logs_contain_all_record_types_except_transactions() -> None:
    """The tests with random logs cover all record types."""
    seen = {type(record).KEY for seed in range(20) for record in history(seed, 80)}
    outside = {row.type for row in METADATA_RECORDS.values() if row.name in replay.BRACKETS}
    assert seen == set(METADATA_RECORDS) - outside


@pytest.mark.parametrize(
    "type_", [row.type for row in METADATA_RECORDS.values() if row.name in replay.BRACKETS]
)
def test_a_transaction_record_cannot_be_applied_to_an_image(type_: int) -> None:
    with pytest.raises(ReplayError, match="cannot appear within a snapshot"):
        apply(EMPTY, metadata_record_class(type_)())


# Brokers


def test_a_registration_replaces_the_old_one_completely() -> None:
    image = replayed(a_broker(rack="a", fenced=False), a_broker(broker_epoch=9))
    assert image.brokers.get(1) == replayed(a_broker(broker_epoch=9)).brokers.get(1)


def test_a_registration_keeps_all_fields_from_its_record() -> None:
    record = a_broker(
        rack="r",
        end_points=[BrokerEndpoint(name="SSL", host="h", port=9093, security_protocol=1)],
        features=[BrokerFeature(name="metadata.version", min_supported_version=7, max_supported_version=30)],
        log_dirs=[DIR_B, DIR_A],
        cordoned_log_dirs=[DIR_B],
    )
    broker = replayed(record).brokers.get(1)
    assert broker is not None
    assert broker.endpoint("SSL") == Endpoint("SSL", "h", 9093, 1)
    assert broker.endpoint("PLAINTEXT") is None
    assert broker.features["metadata.version"] == VersionRange(7, 30)
    assert (broker.directories, broker.cordoned_directories) == ((DIR_A, DIR_B), (DIR_B,))
    assert broker.has_uncordoned_directory


@pytest.mark.parametrize(
    ("change", "after"),
    [
        ({"fenced": -1}, {"fenced": False}),
        ({"fenced": 1}, {"fenced": True}),
        ({"in_controlled_shutdown": 1}, {"in_controlled_shutdown": True}),
        ({"log_dirs": [DIR_B]}, {"directories": (DIR_B,)}),
        ({"cordoned_log_dirs": []}, {"cordoned_directories": ()}),
        ({}, {}),
    ],
)
def test_a_registration_change_keeps_other_fields(change: dict[str, Any], after: dict[str, Any]) -> None:
    record = BrokerRegistrationChangeRecord(broker_id=1, broker_epoch=5, **change)
    before = replayed(a_broker()).brokers.get(1)
    assert before is not None
    assert replayed(a_broker(), record).brokers.get(1) == before._replace(**after)


def test_legacy_fence_and_unfence_records_are_applied() -> None:
    records = [a_broker(), UnfenceBrokerRecord(id=1, epoch=5)]
    assert [broker.id for broker in replayed(*records).brokers.alive()] == [1]
    assert replayed(*records, FenceBrokerRecord(id=1, epoch=5)).brokers.alive() == []


def test_an_unregistered_broker_is_removed() -> None:
    assert replayed(a_broker(), UnregisterBrokerRecord(broker_id=1, broker_epoch=5)) == EMPTY


@pytest.mark.parametrize("epoch", [4, 6])
def test_records_for_another_broker_incarnation_stop_replay(epoch: int) -> None:
    for record in (
        UnregisterBrokerRecord(broker_id=1, broker_epoch=epoch),
        BrokerRegistrationChangeRecord(broker_id=1, broker_epoch=epoch),
        FenceBrokerRecord(id=1, epoch=epoch),
        UnfenceBrokerRecord(id=1, epoch=epoch),
    ):
        with pytest.raises(ReplayError, match=f"broker 1 has epoch 5, not {epoch}"):
            replayed(a_broker(), record)


def test_records_for_an_unknown_broker_stop_replay() -> None:
    with pytest.raises(ReplayError, match="UnregisterBrokerRecord: broker 2 is not registered"):
        replayed(a_broker(), UnregisterBrokerRecord(broker_id=2, broker_epoch=5))


@pytest.mark.parametrize(("fenced", "shutting_down"), [(2, 0), (0, -1)])
def test_an_invalid_registration_change_stops_replay(fenced: int, shutting_down: int) -> None:
    change = BrokerRegistrationChangeRecord(
        broker_id=1, broker_epoch=5, fenced=fenced, in_controlled_shutdown=shutting_down
    )
    with pytest.raises(ReplayError, match="unknown value for"):
        replayed(a_broker(), change)


def test_replicas_are_online_in_online_or_unassigned_directories() -> None:
    broker = replayed(a_broker()).brokers.get(1)
    assert isinstance(broker, BrokerRegistration)
    online = [
        directory
        for directory in (DIR_A, DIR_B, ZERO, UNASSIGNED_DIRECTORY, LOST_DIRECTORY)
        if broker.has_online_directory(directory)
    ]
    assert online == [DIR_A, ZERO, UNASSIGNED_DIRECTORY]


def test_only_the_lost_directory_is_offline_if_a_broker_reports_no_directories() -> None:
    broker = replayed(a_broker(log_dirs=[])).brokers.get(1)
    assert broker is not None
    assert broker.has_online_directory(DIR_B)
    assert not broker.has_online_directory(LOST_DIRECTORY)


def test_a_fully_cordoned_broker_has_no_uncordoned_directory() -> None:
    broker = replayed(a_broker(cordoned_log_dirs=[DIR_A])).brokers.get(1)
    assert broker is not None
    assert not broker.has_uncordoned_directory


# Topics


def test_a_topic_is_found_by_name_and_by_id() -> None:
    topics = replayed(*a_topic()).topics
    assert topics.by_name("foo") is topics.by_id(FOO) is not None
    assert topics.partition("foo", 0) is not None
    assert topics.partition("foo", 1) is topics.partition("bar", 0) is None


def test_removing_a_topic_removes_its_partitions_and_configurations() -> None:
    config = ConfigRecord(resource_type=2, resource_name="foo", name="retention.ms", value="1")
    assert replayed(*a_topic(), config, RemoveTopicRecord(topic_id=FOO)) == EMPTY


def test_a_topic_can_be_recreated_with_a_new_id() -> None:
    again = replayed(*a_topic(), RemoveTopicRecord(topic_id=FOO), TopicRecord(name="foo", topic_id=BAR))
    found = again.topics.by_name("foo")
    assert found is not None
    assert (found.id, found.sorted_partitions()) == (BAR, [])


def test_topics_are_listed_by_name() -> None:
    topics = replayed(TopicRecord(name="b", topic_id=FOO), TopicRecord(name="a", topic_id=BAR)).topics
    assert [topic.name for topic in topics.sorted_by_name()] == ["a", "b"]


@pytest.mark.parametrize(
    ("record", "rule"),
    [
        (TopicRecord(name="foo", topic_id=BAR), "topic foo already exists with id"),
        (TopicRecord(name="foo", topic_id=FOO), "topic foo already exists with id"),
        (TopicRecord(name="bar", topic_id=FOO), "is already used by foo"),
        (RemoveTopicRecord(topic_id=BAR), "there is no topic with id"),
        (PartitionRecord(topic_id=BAR), "there is no topic with id"),
        (PartitionChangeRecord(topic_id=BAR), "there is no topic with id"),
        (PartitionChangeRecord(topic_id=FOO, partition_id=1), "topic foo has no partition 1"),
        (ClearElrRecord(topic_name="bar"), "there is no topic named bar"),
    ],
)
def test_a_record_that_conflicts_with_existing_topics_stops_replay(record: Message, rule: str) -> None:
    with pytest.raises(ReplayError, match=rule) as stopped:
        replayed(*a_topic(), record)
    assert stopped.value.record is record


def test_the_elr_can_be_cleared_for_one_topic_or_all_topics() -> None:
    records: list[Message] = []
    for name, topic_id in (("foo", FOO), ("bar", BAR)):
        records += [
            TopicRecord(name=name, topic_id=topic_id),
            PartitionRecord(topic_id=topic_id, partition_id=0, replicas=[1], eligible_leader_replicas=[1]),
        ]

    def eligible(*clear: Message) -> list[tuple[int, ...]]:
        topics = replayed(*records, *clear).topics.sorted_by_name()
        return [topic.partitions[0].elr for topic in topics]

    assert eligible() == [(1,), (1,)]
    assert eligible(ClearElrRecord(topic_name="foo")) == [(1,), ()]
    assert eligible(ClearElrRecord(topic_name="")) == [(), ()]


# Configurations, quotas, producer ids


def test_a_resource_without_overrides_is_removed() -> None:
    record = ConfigRecord(resource_type=4, resource_name="", name="a", value="1")
    assert replayed(record).configs.get(ALL_BROKERS).get("a") == "1"
    record_null = ConfigRecord(resource_type=4, resource_name="", name="a", value=None)
    assert replayed(record, record_null) == EMPTY


def test_a_resource_without_overrides_returns_an_empty_config() -> None:
    configs = EMPTY.configs
    assert not configs.get(ConfigResource(ConfigResourceType.GROUP, "g"))
    assert not configs.topic("foo")


def test_a_config_for_an_unknown_resource_type_stops_replay() -> None:
    with pytest.raises(ReplayError, match="3 is not a resource type"):
        replayed(ConfigRecord(resource_type=3, resource_name="x", name="a", value="1"))


def test_the_order_of_quota_entity_components_does_not_matter() -> None:
    parts = [
        EntityData(entity_type="user", entity_name=None),
        EntityData(entity_type="client-id", entity_name="c"),
    ]
    one = ClientQuotaRecord(entity=parts, key="request_percentage", value=1.0)
    other = ClientQuotaRecord(entity=parts[::-1], key="request_percentage", remove=True)
    quotas = replayed(one).client_quotas
    assert quotas[(("client-id", "c"), ("user", None))]["request_percentage"] == 1.0
    assert replayed(one, other) == EMPTY


def test_producer_ids_must_increase() -> None:
    image = replayed(ProducerIdsRecord(next_producer_id=0), ProducerIdsRecord(next_producer_id=1000))
    assert image.next_producer_id == 1000
    with pytest.raises(ReplayError, match="next producer id 1000 is not greater than 1000"):
        apply(image, ProducerIdsRecord(next_producer_id=1000))


# Security


def test_an_acl_is_removed_by_its_id_and_an_unknown_one_stops_replay() -> None:
    acl = AccessControlEntryRecord(id=FOO, principal="User:alice", operation=3)
    assert replayed(acl).acls[Uuid(FOO)].principal == "User:alice"
    assert replayed(acl, RemoveAccessControlEntryRecord(id=FOO)) == EMPTY
    with pytest.raises(ReplayError, match="there is no ACL with id"):
        replayed(acl, RemoveAccessControlEntryRecord(id=BAR))


def test_scram_credentials_are_stored_by_mechanism() -> None:
    credential = UserScramCredentialRecord(name="alice", mechanism=1, salt=b"s", iterations=4096)
    image = replayed(credential)
    assert image.scram[ScramKey(ScramMechanism.SCRAM_SHA_256, "alice")].iterations == 4096
    assert replayed(credential, RemoveUserScramCredentialRecord(name="alice", mechanism=1)) == EMPTY
    with pytest.raises(ReplayError, match="user alice has no credential for SCRAM_SHA_512"):
        replayed(credential, RemoveUserScramCredentialRecord(name="alice", mechanism=2))
    with pytest.raises(ReplayError, match="3 is not a SCRAM mechanism"):
        replayed(UserScramCredentialRecord(name="alice", mechanism=3))


def test_the_repr_of_a_credential_hides_its_secrets() -> None:
    image = replayed(
        UserScramCredentialRecord(
            name="alice", mechanism=1, salt=b"spice", stored_key=b"spice", server_key=b"spice"
        )
    )
    assert "spice" not in repr(image)


def test_removing_a_missing_token_changes_nothing() -> None:
    assert replayed(RemoveDelegationTokenRecord(token_id="t")) == EMPTY


def test_a_replay_error_names_the_record_type_and_hides_the_fields() -> None:
    with pytest.raises(ReplayError) as stopped:
        apply(EMPTY, RemoveUserScramCredentialRecord(name="alice", mechanism=9))
    assert (
        str(stopped.value) == "Unable to replay RemoveUserScramCredentialRecord: 9 is not a SCRAM mechanism"
    )


def test_a_transaction_name_is_optional() -> None:
    with pytest.raises(ReplayError, match="BeginTransactionRecord"):
        apply(EMPTY, BeginTransactionRecord(name=None))
