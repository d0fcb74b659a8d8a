"""Tests for tolerated and finalized feature levels and their dependencies."""

import pytest

from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.server.core.metadata import features
from ottla.server.core.metadata.features import SUPPORTED, FeaturesImage, VersionRange, set_level
from ottla.server.core.metadata.record import ReplayError


def replayed(*levels: tuple[str, int]) -> FeaturesImage:
    image = FeaturesImage()
    for name, level in levels:
        image = set_level(image, FeatureLevelRecord(name=name, feature_level=level))
    return image


def test_all_features_enabled_in_a_new_kafka_cluster_are_accepted() -> None:
    stock = {name: supported.high for name, supported in SUPPORTED.items() if name != "kraft.version"}
    assert replayed(*stock.items()).finalized() == {
        "metadata.version": 33,
        "eligible.leader.replicas.version": 1,
        "group.version": 1,
        "share.version": 2,
        "streams.version": 1,
        "transaction.version": 2,
    }


def test_level_zero_removes_a_feature() -> None:
    assert replayed(("group.version", 1), ("group.version", 0)) == FeaturesImage()


def test_a_kraft_version_record_is_ignored() -> None:
    assert replayed(("kraft.version", 1)) == FeaturesImage()


@pytest.mark.parametrize(
    ("name", "level"),
    [
        ("metadata.version", 6),
        ("metadata.version", 34),
        ("metadata.version", 0),
        ("group.version", 2),
        ("new", 1),
    ],
)
def test_an_unsupported_feature_level_stops_replay(name: str, level: int) -> None:
    with pytest.raises(
        ReplayError, match=f"Unable to replay FeatureLevelRecord: {name} {level} is not supported"
    ):
        replayed((name, level))


def test_eligible_leader_replicas_are_enabled_at_level_one() -> None:
    assert not replayed(("metadata.version", 30)).elr_enabled
    assert replayed(("eligible.leader.replicas.version", 1)).elr_enabled


def test_elr_requires_a_metadata_version_that_supports_its_records() -> None:
    missing = features.missing_dependency
    assert missing("eligible.leader.replicas.version", 1, {"metadata.version": 23}) is None
    assert missing("eligible.leader.replicas.version", 1, {"metadata.version": 22}) == (
        "eligible.leader.replicas.version could not be set to 1 because it depends on "
        "metadata.version level 23"
    )
    assert missing("group.version", 1, {}) == (
        "group.version could not be set to 1 because it depends on metadata.version=7 (3.3-IV3)"
    )


def test_a_version_range_is_formatted_as_in_kafka() -> None:
    assert [str(VersionRange(1, 1)), str(VersionRange(7, 30))] == ["1", "7-30"]
