"""Reads the claims in users' tokens. Signatures aren't checked here, because the brokers verify them."""

from contextlib import suppress
from typing import Any, NamedTuple

from ottla.client.runtime.ports import wall_ms
from ottla.web.users import Credentials


class Person(NamedTuple):
    """A token's owner, identified by issuer and subject.

    Unlike a name, this pair is unique and stable (OpenID Connect Core, 5.7).
    """

    issuer: str
    sub: str


def _claims(credentials: Credentials) -> dict[str, Any]:
    """Return a JWT's claims, or an empty dict for a password or an opaque token."""
    if not credentials.token:
        return {}
    import jwt  # imports cryptography

    with suppress(jwt.PyJWTError):
        return jwt.decode(credentials.token, options={"verify_signature": False})
    return {}


def login_name(credentials: Credentials, claim: str) -> str:
    """Return the user name from a token's `claim`, or the one that was sent with a password."""
    claims = _claims(credentials)
    return str(claims.get(claim) or claims.get("sub") or credentials.name)


def token_owner(credentials: Credentials) -> Person | None:
    """Return a verified token's owner, or None for a password or a token without `iss` and `sub`."""
    match _claims(credentials):
        case {"iss": str(issuer), "sub": str(sub)} if sub:
            return Person(issuer, sub)
    return None


def issued_at_s(credentials: Credentials) -> float:
    """Return when a token was issued, in seconds since the Unix epoch, or 0 if that is unknown."""
    issued_s = _claims(credentials).get("iat")
    return issued_s if isinstance(issued_s, int | float) else 0


def has_expired(credentials: Credentials) -> bool:
    expiry_s = _claims(credentials).get("exp")
    return isinstance(expiry_s, int | float) and expiry_s * 1000 <= wall_ms()
