"""BrokerHeartbeat (key 63): keep a broker's session alive, and fence or unfence the broker.

Versions: v1 reports failed log directories (KIP-858), and v2 also reports cordoned ones.

Errors: STALE_BROKER_EPOCH, NOT_CONTROLLER.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.broker_heartbeat_request import BrokerHeartbeatRequest
from ottla.protocol.wire.messages.broker_heartbeat_response import BrokerHeartbeatResponse
from ottla.server.core.controller.brokers.heartbeats import BrokerHeartbeat
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit


def broker_heartbeat(
    request: BrokerHeartbeatRequest, context: RequestContext
) -> Deferred[BrokerHeartbeatResponse]:
    return submit(BrokerHeartbeat(request), Operation.CLUSTER_ACTION, context)
