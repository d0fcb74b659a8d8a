"""UpdateFeatures (key 57): change finalized feature levels (KIP-584).

Versions: v1 adds the upgrade type and dry runs (KIP-778), and v2 returns a single result for all features.

Errors: FEATURE_UPDATE_FAILED, INVALID_UPDATE_VERSION, NOT_CONTROLLER.

Permission: ALTER on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.update_features_request import UpdateFeaturesRequest
from ottla.protocol.wire.messages.update_features_response import UpdateFeaturesResponse
from ottla.server.core.controller.update_features import AwaitQuorumUpgrade, UpdateFeatures
from ottla.server.core.raft.events import UpgradeRequested
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit

FORWARDED_BY = "pipeline"


def update_features(
    request: UpdateFeaturesRequest, context: RequestContext
) -> Deferred[UpdateFeaturesResponse]:
    command = UpdateFeatures(request, context.version)
    controller = context.controller

    def upgrade_quorum(response: UpdateFeaturesResponse) -> Deferred[UpdateFeaturesResponse]:
        if response.error_code or not command.upgrades_quorum:
            return settled_deferred(response)
        controller.driver.step(UpgradeRequested())
        return controller.submit(AwaitQuorumUpgrade(response)).then(check_upgraded)

    def check_upgraded(response: UpdateFeaturesResponse) -> UpdateFeaturesResponse:
        """Check that the upgrade took effect.

        Raft skips the upgrade if a voter has withdrawn its support in the meantime.
        """
        if response.error_code or controller.active_controller.config.quorum().kraft_version:
            return response
        reason = "kraft.version was not upgraded, because not all of the voters support it."
        return command.refused(ApiError(ErrorCode.INVALID_UPDATE_VERSION, reason))

    return submit(command, Operation.ALTER, context).and_then(upgrade_quorum)
