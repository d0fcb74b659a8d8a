"""Tests for UpdateFeatures: all nodes must support an upgrade, and a downgrade must not lose metadata."""

from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.broker_registration_request import Feature
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.protocol.wire.messages.controller_registration_request import ControllerRegistrationRequest
from ottla.protocol.wire.messages.controller_registration_request import Feature as ControllerFeature
from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.protocol.wire.messages.update_features_request import FeatureUpdateKey, UpdateFeaturesRequest
from ottla.protocol.wire.messages.update_features_response import UpdateFeaturesResponse
from ottla.server.core.controller.controllers import RegisterController
from ottla.server.core.controller.settings import Quorum
from ottla.server.core.controller.update_features import UpdateFeatures
from ottla.server.core.metadata.features import SUPPORTED
from ottla.server.core.metadata.metadata_version import did_metadata_change
from tests.server.core.controller.cluster import Cluster, incarnation
from tests.server.core.controller.test_configs import BROKER, SET, alter

UPGRADE, SAFE, UNSAFE = 1, 2, 3
PREFIX = "The update failed for all features since the following feature had an error: "


def update(
    cluster: Cluster, *levels: tuple[str, int], type_: int = UPGRADE, **how: Any
) -> UpdateFeaturesResponse:
    version = how.pop("version", 2)
    updates = [
        FeatureUpdateKey(feature=name, max_version_level=level, upgrade_type=type_) for name, level in levels
    ]
    response = cluster.run(UpdateFeatures(UpdateFeaturesRequest(feature_updates=updates, **how), version))
    assert isinstance(response, UpdateFeaturesResponse)
    return response


def refusal(cluster: Cluster, *levels: tuple[str, int], type_: int = UPGRADE) -> str:
    before = cluster.image.features
    response = update(cluster, *levels, type_=type_)
    assert response.error_code == ErrorCode.INVALID_UPDATE_VERSION
    assert response.error_message is not None
    assert response.error_message.startswith(PREFIX)
    assert cluster.image.features == before
    return response.error_message.removeprefix(PREFIX)


def test_the_metadata_version_can_be_raised_if_all_nodes_support_it() -> None:
    cluster = Cluster(25).start_brokers(1)
    response = update(cluster, ("metadata.version", 30))
    assert (response.error_code, response.error_message, response.results) == (0, None, [])
    assert cluster.image.metadata_version == 30


def test_old_request_versions_receive_a_result_per_feature() -> None:
    response = update(Cluster(25), ("metadata.version", 30), version=1)
    assert [(each.feature, each.error_code) for each in response.results] == [("metadata.version", 0)]


def test_a_validate_only_request_changes_nothing() -> None:
    cluster = Cluster(25)
    assert update(cluster, ("metadata.version", 30), validate_only=True).error_code == 0
    assert cluster.image.metadata_version == 25


def test_a_lossless_downgrade_is_allowed() -> None:
    cluster = Cluster(25)
    assert update(cluster, ("metadata.version", 24), type_=SAFE).error_code == 0
    assert cluster.image.metadata_version == 24


@pytest.mark.parametrize(
    ("level", "type_", "message"),
    [
        (
            24,
            UPGRADE,
            "Invalid update version 24 for feature metadata.version. Can't downgrade the version of this "
            "feature without setting the upgrade type to either safe or unsafe downgrade.",
        ),
        (
            26,
            SAFE,
            "Invalid update version 26 for feature metadata.version. Can't downgrade to a newer version.",
        ),
        (
            22,
            SAFE,
            "Unsupported metadata.version downgrade from 25 to 22. Refusing to perform the requested "
            "downgrade because it might delete metadata information.",
        ),
        (
            22,
            UNSAFE,
            "Unsupported metadata.version downgrade from 25 to 22. Unsafe metadata downgrade is not "
            "supported in this version.",
        ),
        (
            34,
            UPGRADE,
            "Invalid update version 34 for feature metadata.version. Local controller 3000 only supports "
            "versions 7-33",
        ),
        (
            26,
            7,
            "Invalid update version 26 for feature metadata.version. The controller does not support the "
            "given upgrade type.",
        ),
        (
            -1,
            UPGRADE,
            "Invalid update version -1 for feature metadata.version. A feature version cannot be less than "
            "0.",
        ),
    ],
)
def test_other_metadata_version_changes_are_rejected(level: int, type_: int, message: str) -> None:
    assert refusal(Cluster(25), ("metadata.version", level), type_=type_) == message


def test_the_update_is_rejected_if_a_fenced_broker_does_not_support_the_level() -> None:
    cluster = Cluster(25)
    cluster.register(
        4, features=[Feature(name="metadata.version", min_supported_version=7, max_supported_version=27)]
    )
    assert refusal(cluster, ("metadata.version", 30)) == (
        "Invalid update version 30 for feature metadata.version. Broker 4 only supports versions 7-27"
    )


def test_every_voter_must_have_registered_and_support_the_level() -> None:
    cluster = Cluster(25, quorum=lambda: Quorum((3000, 3001)))
    message = "Invalid update version 30 for feature metadata.version. "
    assert refusal(cluster, ("metadata.version", 30)) == (
        f"{message}controller 3001 has not registered, and may not support this feature"
    )
    for high, reason in ((27, "Controller 3001 only supports versions 7-27"), (30, None)):
        feature = ControllerFeature(
            name="metadata.version", min_supported_version=7, max_supported_version=high
        )
        request = ControllerRegistrationRequest(
            controller_id=3001, incarnation_id=incarnation(3001), features=[feature]
        )
        assert cluster.run(RegisterController(request)).error_code == 0
        if reason is not None:
            assert refusal(cluster, ("metadata.version", 30)) == message + reason
    assert update(cluster, ("metadata.version", 30)).error_code == 0


def test_an_unsupported_feature_is_not_finalized() -> None:
    assert refusal(Cluster(25), ("tiered.version", 1)) == (
        "Invalid update version 1 for feature tiered.version. Local controller 3000 does not support this "
        "feature."
    )


def test_updating_an_unknown_feature_fails() -> None:
    assert refusal(Cluster(25), ("new.version", 0)) == (
        "Invalid update version 0 for feature new.version. Feature new.version not found."
    )


def test_a_supported_feature_is_finalized_together_with_its_dependencies() -> None:
    feature = "eligible.leader.replicas.version"
    cluster = Cluster(21, supported_features=SUPPORTED)
    assert refusal(cluster, (feature, 1)) == (
        f"Invalid update version 1 for feature {feature}. {feature} could not be set to 1 because it depends "
        "on metadata.version level 23"
    )
    assert update(cluster, (feature, 1), ("metadata.version", 25)).error_code == 0
    assert cluster.image.features.finalized() == {"metadata.version": 25, feature: 1}


def test_one_rejected_feature_fails_the_whole_request() -> None:
    cluster = Cluster(25)
    refusal(cluster, ("metadata.version", 30), ("tiered.version", 1))
    assert cluster.image.metadata_version == 25


@pytest.mark.parametrize(("present", "level"), [(0, 1), (1, 0)])
def test_the_kraft_version_cannot_decrease_or_exceed_what_a_voter_supports(present: int, level: int) -> None:
    cluster = Cluster(25, quorum=lambda: Quorum((3000,), present))
    type_ = UPGRADE if level > present else SAFE
    assert "kraft.version" in refusal(cluster, ("kraft.version", level), type_=type_)
    assert update(cluster, ("kraft.version", present)).error_code == 0


def test_enabling_elr_enforces_a_single_cluster_wide_min_isr() -> None:
    cluster = Cluster(25, min_insync_replicas=2).start_brokers(1, 2)
    alter(cluster, BROKER, "1", ("min.insync.replicas", SET, "1"))
    written = len(cluster.log)
    assert update(cluster, ("eligible.leader.replicas.version", 1)).error_code == 0
    assert [record.message for record in cluster.log[written:]] == [
        ConfigRecord(resource_type=4, resource_name="", name="min.insync.replicas", value="2"),
        ConfigRecord(resource_type=4, resource_name="1", name="min.insync.replicas", value=None),
        FeatureLevelRecord(name="eligible.leader.replicas.version", feature_level=1),
    ]


@pytest.mark.parametrize(("current", "lowest"), [(10, 8), (16, 15), (22, 17), (29, 23), (31, 30)])
def test_a_safe_downgrade_can_return_to_the_level_that_last_changed_the_metadata(
    current: int, lowest: int
) -> None:
    assert not did_metadata_change(current, lowest)
    assert did_metadata_change(current, lowest - 1)


def test_a_cluster_accepts_a_safe_downgrade_to_a_level_that_changed_the_metadata() -> None:
    cluster = Cluster(25)
    assert update(cluster, ("metadata.version", 23), type_=SAFE).error_code == 0
    assert cluster.image.metadata_version == 23
