"""Creates, renews, expires and describes delegation tokens (KIP-48)."""

from collections.abc import Sequence
from typing import NamedTuple

from ottla.client.core.call import ANYONE, Call, raise_error
from ottla.protocol.authorization import Principal
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.create_delegation_token_request import (
    CreatableRenewers,
    CreateDelegationTokenRequest,
)
from ottla.protocol.wire.messages.create_delegation_token_response import CreateDelegationTokenResponse
from ottla.protocol.wire.messages.describe_delegation_token_request import (
    DescribeDelegationTokenOwner,
    DescribeDelegationTokenRequest,
)
from ottla.protocol.wire.messages.describe_delegation_token_response import (
    DescribedDelegationToken,
    DescribeDelegationTokenResponse,
)
from ottla.protocol.wire.messages.expire_delegation_token_request import ExpireDelegationTokenRequest
from ottla.protocol.wire.messages.expire_delegation_token_response import ExpireDelegationTokenResponse
from ottla.protocol.wire.messages.renew_delegation_token_request import RenewDelegationTokenRequest
from ottla.protocol.wire.messages.renew_delegation_token_response import RenewDelegationTokenResponse


class DelegationToken(NamedTuple):
    """A delegation token with its secret. Times are wall-clock milliseconds. Java: `DelegationToken`."""

    id: str
    hmac: bytes
    owner: Principal
    requester: Principal
    renewers: tuple[Principal, ...]
    issue_ms: int
    expiry_ms: int
    max_ms: int

    def __repr__(self) -> str:
        return (
            f"DelegationToken(id={self.id!r}, hmac=[hidden], owner={self.owner}, expiry_ms={self.expiry_ms})"
        )


def create_token(
    renewers: Sequence[Principal] = (), max_lifetime_ms: int = -1, owner: Principal | None = None
) -> Call[DelegationToken]:
    """Create a token for `owner`, which defaults to the client's own principal.

    If `max_lifetime_ms` is -1, the token gets the longest lifetime that the brokers allow.

    Java: `Admin.createDelegationToken`.
    """
    request = CreateDelegationTokenRequest(
        owner_principal_type=owner.type if owner is not None else None,
        owner_principal_name=owner.name if owner is not None else None,
        renewers=[CreatableRenewers(principal_type=type_, principal_name=name) for type_, name in renewers],
        max_lifetime_ms=max_lifetime_ms,
    )

    def created(response: CreateDelegationTokenResponse) -> DelegationToken:
        _check(response.error_code)
        return DelegationToken(
            id=response.token_id,
            hmac=response.hmac,
            owner=Principal(response.principal_type, response.principal_name),
            requester=Principal(
                response.token_requester_principal_type, response.token_requester_principal_name
            ),
            renewers=tuple(renewers),
            issue_ms=response.issue_timestamp_ms,
            expiry_ms=response.expiry_timestamp_ms,
            max_ms=response.max_timestamp_ms,
        )

    return Call("createDelegationToken", ANYONE, request, created)


def renew_token(hmac: bytes, period_ms: int) -> Call[int]:
    """Renew the token with this secret, and return when it expires. Java: `Admin.renewDelegationToken`."""
    request = RenewDelegationTokenRequest(hmac=hmac, renew_period_ms=period_ms)
    return Call("renewDelegationToken", ANYONE, request, _expiry_ms)


def expire_token(hmac: bytes, period_ms: int = -1) -> Call[int]:
    """Expire the token with this secret after `period_ms`, and return the expiry time.

    If `period_ms` is -1, the token expires immediately.

    Java: `Admin.expireDelegationToken`.
    """
    request = ExpireDelegationTokenRequest(hmac=hmac, expiry_time_period_ms=period_ms)
    return Call("expireDelegationToken", ANYONE, request, _expiry_ms)


def describe_tokens(owners: Sequence[Principal] = ()) -> Call[list[DelegationToken]]:
    """List the tokens that belong to these owners, or by default all tokens visible to the client.

    Java: `Admin.describeDelegationToken`.
    """
    wanted = [DescribeDelegationTokenOwner(principal_type=kind, principal_name=name) for kind, name in owners]
    request = DescribeDelegationTokenRequest(owners=wanted or None)
    return Call("describeDelegationToken", ANYONE, request, _read_tokens)


def _read_tokens(response: DescribeDelegationTokenResponse) -> list[DelegationToken]:
    raise_error(response.error_code)
    return [_token(token) for token in response.tokens]


def _token(token: DescribedDelegationToken) -> DelegationToken:
    return DelegationToken(
        id=token.token_id,
        hmac=token.hmac,
        owner=Principal(token.principal_type, token.principal_name),
        requester=Principal(token.token_requester_principal_type, token.token_requester_principal_name),
        renewers=tuple(
            Principal(renewer.principal_type, renewer.principal_name) for renewer in token.renewers
        ),
        issue_ms=token.issue_timestamp,
        expiry_ms=token.expiry_timestamp,
        max_ms=token.max_timestamp,
    )


def _expiry_ms(response: RenewDelegationTokenResponse | ExpireDelegationTokenResponse) -> int:
    _check(response.error_code)
    return response.expiry_timestamp_ms


def _check(code: int) -> None:
    raise_error(code, retriable=(ErrorCode.NOT_CONTROLLER,))
