"""CreateDelegationToken (38), RenewDelegationToken (39) and ExpireDelegationToken (40), from KIP-48.

See `DelegationTokenControlManager`. `controller/periodic.py` removes expired tokens.
"""

from typing import Final, NamedTuple

from ottla.protocol.authorization import ANONYMOUS, Principal
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.uuid import format_uuid
from ottla.protocol.wire.messages.create_delegation_token_request import CreateDelegationTokenRequest
from ottla.protocol.wire.messages.create_delegation_token_response import CreateDelegationTokenResponse
from ottla.protocol.wire.messages.expire_delegation_token_request import ExpireDelegationTokenRequest
from ottla.protocol.wire.messages.expire_delegation_token_response import ExpireDelegationTokenResponse
from ottla.protocol.wire.messages.remove_delegation_token_record import RemoveDelegationTokenRecord
from ottla.protocol.wire.messages.renew_delegation_token_request import RenewDelegationTokenRequest
from ottla.protocol.wire.messages.renew_delegation_token_response import RenewDelegationTokenResponse
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.delegation_tokens import DelegationToken, TokenSecret, record_of
from ottla.server.core.metadata.record import MetadataRecord

REQUESTER_SINCE_VERSION: Final = 3
"""The first response version that includes the token's requester."""
TOKENS_PER_REQUESTER_MAX: Final = 5_000
_RENEWERS_MAX: Final = 20
_RENEWER_CHARACTERS_MAX: Final = 2_000
"""The maximum combined length of a token's renewer names."""


class CreateDelegationToken(NamedTuple):
    """Create a token that its owner can use to authenticate."""

    request: CreateDelegationTokenRequest
    owner: Principal
    requester: Principal
    version: int
    """The request version, which determines the fields in the response."""

    def decide(self, context: ControllerContext) -> CreateDelegationTokenResponse:
        try:
            secret = _require_secret(context)
        except ApiError as error:
            return _create_response(error.code, self.owner, self.requester, self.version)

        now_ms = context.now.wall_ms
        config = context.config
        lifetime_ms = _cap_duration(self.request.max_lifetime_ms, config.delegation_token_max_lifetime_ms)
        token = DelegationToken(
            token_id=format_uuid(context.entropy.uuid()),
            owner=str(self.owner),
            requester=str(self.requester),
            renewers=tuple(
                f"{renewer.principal_type}:{renewer.principal_name}" for renewer in self.request.renewers
            ),
            issue_ms=now_ms,
            max_ms=now_ms + lifetime_ms,
            expiry_ms=now_ms + min(lifetime_ms, config.delegation_token_expiry_time_ms),
        )
        if _exceeds_limits(token, context):
            return token_error_response(ErrorCode.POLICY_VIOLATION, self.owner, self.requester, self.version)

        context.write(MetadataRecord(record_of(token), 0))
        response = _create_response(ErrorCode.NONE, self.owner, self.requester, self.version)
        response.issue_timestamp_ms = token.issue_ms
        response.max_timestamp_ms = token.max_ms
        response.expiry_timestamp_ms = token.expiry_ms
        response.token_id = token.token_id
        response.hmac = secret.hmac_of(token.token_id)
        return response

    def refused(self, error: ApiError) -> CreateDelegationTokenResponse:
        return token_error_response(error.code, ANONYMOUS, ANONYMOUS, self.version)


class RenewDelegationToken(NamedTuple):
    """Extend a token's validity, up to its maximum lifetime."""

    request: RenewDelegationTokenRequest
    requester: Principal

    def decide(self, context: ControllerContext) -> RenewDelegationTokenResponse:
        token = _find(self.request.hmac, context)
        _check_not_expired(token, context)
        _check_renewer(token, self.requester)

        period_ms = _cap_duration(
            self.request.renew_period_ms, context.config.delegation_token_expiry_time_ms
        )
        expiry_ms = min(token.max_ms, context.now.wall_ms + period_ms)
        context.write(MetadataRecord(record_of(token._replace(expiry_ms=expiry_ms)), 0))
        return RenewDelegationTokenResponse(expiry_timestamp_ms=expiry_ms)

    def refused(self, error: ApiError) -> RenewDelegationTokenResponse:
        return RenewDelegationTokenResponse(error_code=error.code)


class ExpireDelegationToken(NamedTuple):
    """Change a token's expiry time. A negative period expires the token immediately."""

    request: ExpireDelegationTokenRequest
    requester: Principal

    def decide(self, context: ControllerContext) -> ExpireDelegationTokenResponse:
        token = _find(self.request.hmac, context)
        now_ms = context.now.wall_ms
        _check_renewer(token, self.requester)

        if self.request.expiry_time_period_ms < 0:
            context.write(MetadataRecord(RemoveDelegationTokenRecord(token_id=token.token_id), 0))
            return ExpireDelegationTokenResponse(expiry_timestamp_ms=now_ms)

        _check_not_expired(token, context)
        expiry_ms = min(token.max_ms, now_ms + self.request.expiry_time_period_ms)
        context.write(MetadataRecord(record_of(token._replace(expiry_ms=expiry_ms)), 0))
        return ExpireDelegationTokenResponse(expiry_timestamp_ms=expiry_ms)

    def refused(self, error: ApiError) -> ExpireDelegationTokenResponse:
        return ExpireDelegationTokenResponse(error_code=error.code)


def token_error_response(
    code: ErrorCode, owner: Principal, requester: Principal, version: int
) -> CreateDelegationTokenResponse:
    """Return the response for a token request that was rejected."""
    response = _create_response(code, owner, requester, version)
    response.issue_timestamp_ms = response.expiry_timestamp_ms = response.max_timestamp_ms = -1
    return response


def _create_response(
    code: ErrorCode, owner: Principal, requester: Principal, version: int
) -> CreateDelegationTokenResponse:
    response = CreateDelegationTokenResponse(
        error_code=code, principal_type=owner.type, principal_name=owner.name
    )
    if version >= REQUESTER_SINCE_VERSION:
        response.token_requester_principal_type = requester.type
        response.token_requester_principal_name = requester.name
    return response


def _exceeds_limits(new: DelegationToken, context: ControllerContext) -> bool:
    """Return whether a new token would exceed a limit.

    The limits are needed because creating a token doesn't require an ACL, and every node keeps all tokens in
    memory.
    """
    if len(new.renewers) > _RENEWERS_MAX or sum(map(len, new.renewers)) > _RENEWER_CHARACTERS_MAX:
        return True

    tokens = context.image.delegation_tokens
    return len(tokens) >= TOKENS_PER_REQUESTER_MAX and (
        sum(token.requester == new.requester for _, token in tokens.sorted_items())
        >= TOKENS_PER_REQUESTER_MAX
    )


def _require_secret(context: ControllerContext) -> TokenSecret:
    """Return the cluster's token secret. Raises ApiError if delegation tokens are disabled."""
    if context.config.token_secret is None:
        raise ApiError(ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED)
    if context.level < metadata_version.DELEGATION_TOKENS:
        raise ApiError(ErrorCode.UNSUPPORTED_VERSION)
    return context.config.token_secret


def _find(token_hmac: bytes, context: ControllerContext) -> DelegationToken:
    token = _require_secret(context).find(token_hmac, context.image.delegation_tokens)
    if token is None:
        raise ApiError(ErrorCode.DELEGATION_TOKEN_NOT_FOUND)
    return token


def _check_not_expired(token: DelegationToken, context: ControllerContext) -> None:
    if min(token.expiry_ms, token.max_ms) < context.now.wall_ms:
        raise ApiError(ErrorCode.DELEGATION_TOKEN_EXPIRED)


def _check_renewer(token: DelegationToken, requester: Principal) -> None:
    if str(requester) not in (token.owner, *token.renewers):
        raise ApiError(ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH)


def _cap_duration(requested_ms: int, limit_ms: int) -> int:
    """Return the requested duration, capped at `limit_ms`. Default to `limit_ms` if none was requested."""
    return min(requested_ms, limit_ms) if requested_ms > 0 else limit_ms
