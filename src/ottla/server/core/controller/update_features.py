"""UpdateFeatures (57): finalize feature levels (`FeatureControlManager`, KIP-584)."""

from enum import IntEnum
from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.protocol.wire.messages.no_op_record import NoOpRecord
from ottla.protocol.wire.messages.update_features_request import FeatureUpdateKey, UpdateFeaturesRequest
from ottla.protocol.wire.messages.update_features_response import (
    UpdatableFeatureResult,
    UpdateFeaturesResponse,
)
from ottla.server.core.controller.context import ControllerContext, message_of
from ottla.server.core.controller.eligible_replicas import uniform_min_isr_records
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.features import (
    DISABLED,
    ELR_VERSION,
    KRAFT_VERSION,
    SUPPORTED,
    VersionRange,
    missing_dependency,
)
from ottla.server.core.metadata.record import MetadataRecord

_FAILED = "The update failed for all features since the following feature had an error:"


class UpgradeType(IntEnum):
    """The type of a feature update, as encoded in the UpdateFeatures request."""

    UNKNOWN = 0
    UPGRADE = 1
    SAFE_DOWNGRADE = 2
    UNSAFE_DOWNGRADE = 3


class UpdateFeatures(NamedTuple):
    """Atomically finalize the requested feature levels. `version` is the request's API version."""

    request: UpdateFeaturesRequest
    version: int

    def decide(self, context: ControllerContext) -> UpdateFeaturesResponse:
        updates = {update.feature: update.max_version_level for update in self.request.feature_updates}
        proposed = context.image.features.finalized() | updates
        records: list[MetadataRecord] = []
        for update in self.request.feature_updates:
            try:
                records += _update(context, update, _upgrade_type(update), proposed)
            except ApiError as error:
                raise ApiError(error.code, f"{_FAILED} {error.message}") from None

        response = UpdateFeaturesResponse(error_message=None)
        if self.version <= 1:
            response.results = [
                UpdatableFeatureResult(feature=update.feature, error_message=ErrorCode.NONE.text)
                for update in self.request.feature_updates
            ]

        if not self.request.validate_only:
            context.write(*records)
        return response

    @property
    def upgrades_quorum(self) -> bool:
        """Whether the Raft layer must upgrade kraft.version if the command succeeds."""
        levels = {update.feature: update.max_version_level for update in self.request.feature_updates}
        return levels.get(KRAFT_VERSION, 0) > 0 and not self.request.validate_only

    def refused(self, error: ApiError) -> UpdateFeaturesResponse:
        return UpdateFeaturesResponse(error_code=error.code, error_message=message_of(error))


class AwaitQuorumUpgrade(NamedTuple):
    """Respond once the quorum upgrade has been committed.

    This command appends a record after the Raft layer's records. When that record is committed, the upgrade
    is committed too.
    """

    response: UpdateFeaturesResponse

    def decide(self, context: ControllerContext) -> UpdateFeaturesResponse:
        context.write(MetadataRecord(NoOpRecord(), 0))
        return self.response

    def refused(self, error: ApiError) -> UpdateFeaturesResponse:
        return UpdateFeaturesResponse(error_code=error.code, error_message=message_of(error))


def _upgrade_type(update: FeatureUpdateKey) -> UpgradeType:
    try:
        return UpgradeType(update.upgrade_type)
    except ValueError:
        return UpgradeType.UNKNOWN


def _update(
    context: ControllerContext, update: FeatureUpdateKey, type_: UpgradeType, proposed: dict[str, int]
) -> list[MetadataRecord]:
    name = update.feature
    level = update.max_version_level
    current_level = context.image.features.get(name) or 0
    if name == KRAFT_VERSION:
        current_level = context.config.quorum().kraft_version

    if type_ is UpgradeType.UNKNOWN:
        raise _invalid(name, level, "The controller does not support the given upgrade type.")
    if level < 0:
        raise _invalid(name, level, "A feature version cannot be less than 0.")
    reason = _unsupported_reason(context, name, level)
    if reason is not None:
        raise _invalid(name, level, reason)

    if level < current_level and type_ is UpgradeType.UPGRADE:
        raise _invalid(
            name,
            level,
            "Can't downgrade the version of this feature without setting the upgrade type to either safe or "
            "unsafe downgrade.",
        )
    if level > current_level and type_ is not UpgradeType.UPGRADE:
        raise _invalid(name, level, "Can't downgrade to a newer version.")
    _check_dependencies(name, level, current_level, type_, proposed)

    if name == KRAFT_VERSION:
        if level > current_level and not context.config.quorum().can_upgrade:
            reason = (
                f"Invalid upgrade of {name} to KRAFT_VERSION_{level} because not all of the voters support it"
            )
            raise _invalid(name, level, reason)
        return []  # the Raft layer writes this level, see `upgrades_quorum`

    prerequisites = uniform_min_isr_records(context) if name == ELR_VERSION and level > 0 else []
    return [*prerequisites, MetadataRecord(FeatureLevelRecord(name=name, feature_level=level), 0)]


def _check_dependencies(
    name: str, level: int, current_level: int, type_: UpgradeType, proposed: dict[str, int]
) -> None:
    if name == metadata_version.FEATURE:
        if level < current_level and metadata_version.did_metadata_change(level, current_level):
            raise _downgrade_error(level, current_level, unsafe=type_ is UpgradeType.UNSAFE_DOWNGRADE)
    elif name == KRAFT_VERSION:
        if level < current_level:
            raise _invalid(name, level, "Can't downgrade the version of this feature.")
    elif name not in SUPPORTED:
        raise _invalid(name, level, f"Feature {name} not found.")
    else:
        reason = missing_dependency(name, level, proposed)
        if reason is not None:
            raise _invalid(name, level, reason)


def _unsupported_reason(context: ControllerContext, name: str, level: int) -> str | None:
    """Return the reason why a node doesn't support the level, or None if every node supports it.

    Fenced and stopped nodes are checked too.
    """
    local = context.config.supported_features.get(name, DISABLED)
    reason = _reason(level, f"Local controller {context.config.node_id}", local)
    if reason is not None:
        return reason

    for broker in context.image.brokers.sorted():
        reason = _reason(level, f"Broker {broker.id}", broker.features.get(name, DISABLED))
        if reason is not None:
            return reason

    if context.level < metadata_version.CONTROLLER_REGISTRATION:
        return None
    for node_id, controller in context.image.controllers.sorted_items():
        reason = _reason(level, f"Controller {node_id}", controller.features.get(name, DISABLED))
        if reason is not None and node_id != context.config.node_id:
            return reason

    for node_id in context.config.quorum().voter_ids:
        if node_id != context.config.node_id and node_id not in context.image.controllers:
            return f"controller {node_id} has not registered, and may not support this feature"
    return None


def _reason(level: int, node: str, supported: VersionRange) -> str | None:
    if level in supported:
        return None
    if supported.high == 0:
        return f"{node} does not support this feature."
    return f"{node} only supports versions {supported}"


def _invalid(name: str, level: int, reason: str) -> ApiError:
    return ApiError(
        ErrorCode.INVALID_UPDATE_VERSION, f"Invalid update version {level} for feature {name}. {reason}"
    )


def _downgrade_error(level: int, current_level: int, *, unsafe: bool) -> ApiError:
    reason = (
        "Unsafe metadata downgrade is not supported in this version."
        if unsafe
        else "Refusing to perform the requested downgrade because it might delete metadata information."
    )
    return ApiError(
        ErrorCode.INVALID_UPDATE_VERSION,
        f"Unsupported metadata.version downgrade from {current_level} to {level}. {reason}",
    )
