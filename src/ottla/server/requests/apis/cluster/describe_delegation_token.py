"""DescribeDelegationToken (key 41): list delegation tokens with their secrets (KIP-48).

Versions: 1 to 3. Version 2 adds the flexible encoding, and v3 returns each token's requester (KIP-373).

Errors: DELEGATION_TOKEN_AUTH_DISABLED; DELEGATION_TOKEN_REQUEST_NOT_ALLOWED if the client is unauthenticated
or authenticated with a token.

Permission: seeing another user's token requires DESCRIBE on the token or DESCRIBE_TOKENS on its owner.
"""

from ottla.protocol.authorization import Operation, Principal, Resource, ResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.describe_delegation_token_request import DescribeDelegationTokenRequest
from ottla.protocol.wire.messages.describe_delegation_token_response import (
    DescribedDelegationToken,
    DescribedDelegationTokenRenewer,
    DescribeDelegationTokenResponse,
)
from ottla.server.core.controller.security.delegation_tokens import REQUESTER_SINCE_VERSION
from ottla.server.core.metadata.delegation_tokens import DelegationToken
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import may_use_tokens
from ottla.server.requests.steps import Steps


def describe_delegation_token(
    request: DescribeDelegationTokenRequest, context: RequestContext
) -> Steps[DescribeDelegationTokenResponse]:
    if context.listener.kind == "controller":  # Kafka's controllers don't implement this API
        raise ApiError(ErrorCode.UNKNOWN_SERVER_ERROR)
    if not may_use_tokens(context):
        raise ApiError(ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED)
    secret = context.broker.settings.token_secret
    if secret is None:
        raise ApiError(ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED)

    owners = (
        None
        if request.owners is None
        else {f"{owner.principal_type}:{owner.principal_name}" for owner in request.owners}
    )

    response = DescribeDelegationTokenResponse()
    for _, token in context.image.delegation_tokens.sorted_items():
        if (owners is None or not owners.isdisjoint(token.principals)) and _is_visible(token, context):
            response.tokens.append(_describe_token(token, secret.hmac_of(token.token_id), context.version))
        yield
    return response


def _is_visible(token: DelegationToken, context: RequestContext) -> bool:
    return (
        str(context.session.principal) in token.principals
        or context.authorize(Operation.DESCRIBE, Resource(ResourceType.DELEGATION_TOKEN, token.token_id))
        or context.authorize(Operation.DESCRIBE_TOKENS, Resource(ResourceType.USER, token.owner))
    )


def _describe_token(token: DelegationToken, hmac: bytes, version: int) -> DescribedDelegationToken:
    owner = Principal.parse(token.owner)
    requester = Principal.parse(token.requester)
    described = DescribedDelegationToken(
        principal_type=owner.type,
        principal_name=owner.name,
        issue_timestamp=token.issue_ms,
        expiry_timestamp=token.expiry_ms,
        max_timestamp=token.max_ms,
        token_id=token.token_id,
        hmac=hmac,
        renewers=[
            DescribedDelegationTokenRenewer(principal_type=type_, principal_name=name)
            for type_, name in map(Principal.parse, token.renewers)
        ],
    )

    if version >= REQUESTER_SINCE_VERSION:
        described.token_requester_principal_type = requester.type
        described.token_requester_principal_name = requester.name
    return described
