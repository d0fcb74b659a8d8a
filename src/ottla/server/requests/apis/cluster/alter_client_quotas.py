"""AlterClientQuotas (key 49): set or remove quotas for users, client ids and IP addresses (KIP-546).

Versions: 0 and 1. Version 1 uses the flexible encoding.

Errors, per entity: INVALID_REQUEST, NOT_CONTROLLER.

Permission: ALTER_CONFIGS on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.alter_client_quotas_request import AlterClientQuotasRequest
from ottla.protocol.wire.messages.alter_client_quotas_response import AlterClientQuotasResponse
from ottla.server.core.controller.security.client_quotas import AlterClientQuotas
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit

FORWARDED_BY = "pipeline"


def alter_client_quotas(
    request: AlterClientQuotasRequest, context: RequestContext
) -> Deferred[AlterClientQuotasResponse]:
    return submit(AlterClientQuotas(request), Operation.ALTER_CONFIGS, context)
