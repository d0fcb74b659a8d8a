"""Snapshots contain the whole image, in the record versions of its metadata.version."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.register_broker_record import RegisterBrokerRecord
from ottla.protocol.wire.metadata_records import decode_metadata_record, encode_metadata_record
from ottla.server.core.metadata.features import FeaturesImage
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.snapshot import records_of
from tests.server.core.metadata.histories import history, image_of

pytestmark = pytest.mark.integration

ORDER = [
    "FeatureLevelRecord",
    "RegisterBrokerRecord",
    "RegisterControllerRecord",
    "TopicRecord",
    "PartitionRecord",
    "ConfigRecord",
    "ClientQuotaRecord",
    "ProducerIdsRecord",
    "AccessControlEntryRecord",
    "UserScramCredentialRecord",
    "DelegationTokenRecord",
]


def through_bytes(image: MetadataImage) -> list[Message]:
    return [decode_metadata_record(encode_metadata_record(*record))[0] for record in records_of(image)]


def with_elr(records: list[Message]) -> list[Message]:
    """Enable eligible leader replicas. Otherwise snapshots leave them out, like Kafka's."""
    return [*records, FeatureLevelRecord(name="eligible.leader.replicas.version", feature_level=1)]


@given(st.integers(0, 100_000), st.integers(1, 120))
def test_an_image_survives_a_snapshot(seed: int, length: int) -> None:
    image = image_of(with_elr(history(seed, length)))
    assert image_of(through_bytes(image)) == image


@given(st.integers(0, 100_000), st.integers(1, 60), st.integers(0, 60))
def test_a_snapshot_plus_the_remaining_log_yields_the_same_image_as_the_whole_log(
    seed: int, length: int, rest: int
) -> None:
    records = history(seed, length + rest)
    records[length:length] = with_elr([])
    snapshot = through_bytes(image_of(records[: length + 1]))
    assert image_of([*snapshot, *records[length + 1 :]]) == image_of(records)


@given(st.integers(0, 100_000))
def test_records_are_written_in_the_same_order_as_in_kafka_with_the_metadata_version_first(seed: int) -> None:
    records = [record.message for record in records_of(image_of(history(seed, 120)))]
    assert records[0] == FeatureLevelRecord(name="metadata.version", feature_level=30)
    kinds = [type(record).__name__.replace("PartitionRecord", "TopicRecord") for record in records]
    assert kinds == sorted(kinds, key=ORDER.index)


@pytest.mark.parametrize(("level", "broker", "partition"), [(7, 1, 0), (17, 3, 1), (25, 3, 2), (30, 4, 2)])
def test_the_metadata_version_determines_the_record_versions(level: int, broker: int, partition: int) -> None:
    image = image_of(history(3, 200))
    image = image._replace(features=FeaturesImage(metadata_version=level))
    versions = {type(record.message): record.version for record in records_of(image)}
    assert (versions[RegisterBrokerRecord], versions[PartitionRecord]) == (broker, partition)


@given(st.integers(0, 100_000), st.sampled_from([7, 11, 14, 15, 17, 23, 29]))
def test_a_snapshot_omits_data_that_its_metadata_version_does_not_support(seed: int, level: int) -> None:
    image = image_of(history(seed, 120))
    old = image._replace(features=FeaturesImage(metadata_version=level))
    again = image_of(through_bytes(old))
    assert again.metadata_version == level
    assert again.topics.ids == image.topics.ids
    assert bool(again.scram) == (bool(image.scram) and level >= 11)
    assert bool(again.delegation_tokens) == (bool(image.delegation_tokens) and level >= 14)
    assert bool(again.controllers) == (bool(image.controllers) and level >= 15)
