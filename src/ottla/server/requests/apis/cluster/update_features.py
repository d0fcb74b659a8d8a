"""UpdateFeatures (key 57): change the finalized levels of features (KIP-584).

Versions: 1 adds the upgrade type and a dry run (KIP-778), 2 has one result for all features.
Errors: FEATURE_UPDATE_FAILED, INVALID_UPDATE_VERSION, NOT_CONTROLLER.
Permission: ALTER on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.update_features_request import UpdateFeaturesRequest
from ottla.protocol.wire.messages.update_features_response import UpdateFeaturesResponse
from ottla.server.core.controller.update_features import UpdateFeatures
from ottla.server.core.raft.events import UpgradeRequested
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit

FORWARDED_BY = "pipeline"


def update_features(
    request: UpdateFeaturesRequest, context: RequestContext
) -> Deferred[UpdateFeaturesResponse]:
    command = UpdateFeatures(request, context.version)

    def upgrade_quorum(response: UpdateFeaturesResponse) -> UpdateFeaturesResponse:
        if command.upgrades_quorum and not response.error_code:
            context.controller.driver.step(UpgradeRequested())
        return response

    return submit(command, Operation.ALTER, context).then(upgrade_quorum)
