"""AlterUserScramCredentials (key 51): set or remove users' SCRAM credentials (KIP-554).

Versions: 0.

Errors, per user: RESOURCE_NOT_FOUND, DUPLICATE_RESOURCE, UNACCEPTABLE_CREDENTIAL, UNSUPPORTED_SASL_MECHANISM,
NOT_CONTROLLER.

Permission: ALTER on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.alter_user_scram_credentials_request import AlterUserScramCredentialsRequest
from ottla.protocol.wire.messages.alter_user_scram_credentials_response import (
    AlterUserScramCredentialsResponse,
)
from ottla.server.core.controller.security.scram import AlterUserScramCredentials
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit

FORWARDED_BY = "pipeline"


def alter_user_scram_credentials(
    request: AlterUserScramCredentialsRequest, context: RequestContext
) -> Deferred[AlterUserScramCredentialsResponse]:
    return submit(AlterUserScramCredentials(request), Operation.ALTER, context)
