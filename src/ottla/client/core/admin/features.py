"""Describes and updates a cluster's finalized features (KIP-584)."""

from collections.abc import Mapping
from enum import IntEnum
from typing import NamedTuple

from ottla import __version__
from ottla.client.core.call import ANYONE, CONTROLLER, Call, Node, error_code, raise_error
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.api_versions_response import ApiVersionsResponse
from ottla.protocol.wire.messages.update_features_request import FeatureUpdateKey, UpdateFeaturesRequest
from ottla.protocol.wire.messages.update_features_response import UpdateFeaturesResponse

_TIMEOUT_MS = 30_000
_SOFTWARE = ("ottla", __version__)


class FeatureUpgradeType(IntEnum):
    """The kind of feature level change to allow. An `UNSAFE_DOWNGRADE` may lose metadata.

    Java: `FeatureUpdate.UpgradeType`.
    """

    UPGRADE = 1
    SAFE_DOWNGRADE = 2
    UNSAFE_DOWNGRADE = 3


class Features(NamedTuple):
    """The feature levels that a node supports, and the levels that its cluster has finalized.

    Java: `FeatureMetadata`.
    """

    supported: dict[str, tuple[int, int]]
    finalized: dict[str, int]
    epoch: int | None


def describe_features(node: int | None = None) -> Call[Features]:
    """Return the features of `node`, or of any node. Java: `Admin.describeFeatures`."""
    request = ApiVersionsRequest(client_software_name=_SOFTWARE[0], client_software_version=_SOFTWARE[1])
    return Call("describeFeatures", ANYONE if node is None else Node(node), request, _read_features)


def _read_features(response: ApiVersionsResponse) -> Features:
    raise_error(response.error_code)
    return Features(
        {feature.name: (feature.min_version, feature.max_version) for feature in response.supported_features},
        {feature.name: feature.max_version_level for feature in response.finalized_features},
        response.finalized_features_epoch if response.finalized_features_epoch >= 0 else None,
    )


def update_features(
    levels: Mapping[str, int], direction: FeatureUpgradeType, *, validate_only: bool = False
) -> Call[dict[str, ApiError | None]]:
    """Set feature levels. Returns each feature's error, or None. Java: `Admin.updateFeatures`."""
    request = UpdateFeaturesRequest(
        timeout_ms=_TIMEOUT_MS,
        feature_updates=[
            FeatureUpdateKey(feature=feature, max_version_level=level, upgrade_type=direction)
            for feature, level in levels.items()
        ],
        validate_only=validate_only,
    )

    def read(response: UpdateFeaturesResponse) -> dict[str, ApiError | None]:
        outcome: dict[str, ApiError | None] = dict.fromkeys(levels)
        try:
            raise_error(response.error_code, response.error_message, retriable=(ErrorCode.NOT_CONTROLLER,))
        except ApiError as error:
            return dict.fromkeys(levels, error)
        for result in response.results:
            if result.error_code:
                outcome[result.feature] = ApiError(error_code(result.error_code), result.error_message)
        return outcome

    return Call("updateFeatures", CONTROLLER, request, read)
