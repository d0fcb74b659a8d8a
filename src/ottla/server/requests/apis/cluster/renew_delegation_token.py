"""RenewDelegationToken (key 39): extend a delegation token's lifetime (KIP-48).

Versions: 1 and 2. Version 2 uses the flexible encoding.

Errors: DELEGATION_TOKEN_AUTH_DISABLED, DELEGATION_TOKEN_NOT_FOUND, DELEGATION_TOKEN_EXPIRED, NOT_CONTROLLER;
DELEGATION_TOKEN_REQUEST_NOT_ALLOWED if the client is unauthenticated or authenticated with a token;
DELEGATION_TOKEN_OWNER_MISMATCH unless the client is the token's owner or one of its renewers.

Permission: none.
"""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.renew_delegation_token_request import RenewDelegationTokenRequest
from ottla.protocol.wire.messages.renew_delegation_token_response import RenewDelegationTokenResponse
from ottla.server.core.controller.security.delegation_tokens import RenewDelegationToken
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.forwarding import forward_request
from ottla.server.requests.permissions import may_use_tokens

FORWARDED_BY = "handler"


def renew_delegation_token(
    request: RenewDelegationTokenRequest, context: RequestContext
) -> RenewDelegationTokenResponse | Deferred[RenewDelegationTokenResponse]:
    if not may_use_tokens(context):
        return RenewDelegationTokenResponse(
            error_code=ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, expiry_timestamp_ms=-1
        )
    if context.listener.kind == "broker":
        return forward_request(request, context)
    return context.submit(RenewDelegationToken(request, context.session.principal))
