"""CreateDelegationToken (key 38): create a token that a user can authenticate with (KIP-48).

Versions: 1 to 3. Version 2 adds the flexible encoding, and v3 can create tokens for other users (KIP-373).

Errors: DELEGATION_TOKEN_AUTH_DISABLED; INVALID_PRINCIPAL_TYPE; NOT_CONTROLLER;
DELEGATION_TOKEN_REQUEST_NOT_ALLOWED if the client is unauthenticated or authenticated with a token;
POLICY_VIOLATION if there are too many tokens or renewers.

Permission: creating a token for another user requires CREATE_TOKENS on that user.
"""

from ottla.protocol.authorization import Operation, Principal, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.create_delegation_token_request import CreateDelegationTokenRequest
from ottla.protocol.wire.messages.create_delegation_token_response import CreateDelegationTokenResponse
from ottla.server.core.controller.security.delegation_tokens import (
    CreateDelegationToken,
    token_error_response,
)
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.forwarding import forward_request
from ottla.server.requests.permissions import may_use_tokens

FORWARDED_BY = "handler"


def create_delegation_token(
    request: CreateDelegationTokenRequest, context: RequestContext
) -> CreateDelegationTokenResponse | Deferred[CreateDelegationTokenResponse]:
    owner = requester = context.session.principal
    if request.owner_principal_name:
        owner = Principal(request.owner_principal_type or "", request.owner_principal_name)

    if not may_use_tokens(context):
        return token_error_response(
            ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, owner, requester, context.version
        )
    user = Resource(ResourceType.USER, str(owner))
    if owner != requester and not context.authorize(Operation.CREATE_TOKENS, user):
        return token_error_response(
            ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED, owner, requester, context.version
        )
    if any(renewer.principal_type != "User" for renewer in request.renewers):
        return token_error_response(ErrorCode.INVALID_PRINCIPAL_TYPE, owner, requester, context.version)

    if context.listener.kind == "broker":
        return forward_request(request, context)
    return context.submit(CreateDelegationToken(request, owner, requester, context.version))
