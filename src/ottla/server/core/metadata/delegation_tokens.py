"""The cluster's delegation tokens, keyed by id (KIP-900).

Token secrets aren't stored in the log, because they are derived from the token ids and a cluster-wide key.
"""

from __future__ import annotations

import hmac
from typing import TYPE_CHECKING, NamedTuple

from ottla.server.core.state_machine.maps import PersistentMap

if TYPE_CHECKING:
    from ottla.protocol.wire.messages.delegation_token_record import DelegationTokenRecord
    from ottla.protocol.wire.messages.remove_delegation_token_record import RemoveDelegationTokenRecord


class DelegationToken(NamedTuple):
    """A delegation token. Principals look like `User:alice`, and times are wall-clock milliseconds."""

    token_id: str
    owner: str
    requester: str
    renewers: tuple[str, ...]
    issue_ms: int
    max_ms: int
    expiry_ms: int

    @property
    def principals(self) -> tuple[str, ...]:
        """The token's owner, requester and renewers."""
        return (self.owner, self.requester, *self.renewers)


DelegationTokensImage = PersistentMap[str, DelegationToken]


class TokenSecret:
    """The cluster-wide key from which token secrets are derived (`delegation.token.secret.key`)."""

    __slots__ = ("_key",)

    def __init__(self, key: str) -> None:
        self._key = key.encode()

    def hmac_of(self, token_id: str) -> bytes:
        """Return a token's secret. Encoded as base64, this is the token's SCRAM password."""
        return hmac.digest(self._key, token_id.encode(), "sha512")

    def find(self, token_hmac: bytes, tokens: DelegationTokensImage) -> DelegationToken | None:
        """Return the token whose secret is `token_hmac`, or None if there isn't one."""
        for token_id, token in tokens.sorted_items():
            if hmac.compare_digest(self.hmac_of(token_id), token_hmac):
                return token
        return None


def set_token(image: DelegationTokensImage, record: DelegationTokenRecord) -> DelegationTokensImage:
    token = DelegationToken(
        record.token_id,
        record.owner,
        record.requester,
        tuple(record.renewers),
        record.issue_timestamp,
        record.max_timestamp,
        record.expiration_timestamp,
    )
    return image.set(token.token_id, token)


def record_of(token: DelegationToken) -> DelegationTokenRecord:
    from ottla.protocol.wire.messages.delegation_token_record import DelegationTokenRecord

    return DelegationTokenRecord(
        owner=token.owner,
        requester=token.requester,
        renewers=list(token.renewers),
        issue_timestamp=token.issue_ms,
        max_timestamp=token.max_ms,
        expiration_timestamp=token.expiry_ms,
        token_id=token.token_id,
    )


def remove_token(image: DelegationTokensImage, record: RemoveDelegationTokenRecord) -> DelegationTokensImage:
    """Remove a token, if it exists."""
    return image.remove(record.token_id)
