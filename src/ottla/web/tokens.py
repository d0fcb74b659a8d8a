"""Reads the tokens of users. The brokers verify them, so their signatures need no check here."""

from contextlib import suppress
from typing import Any

from ottla.client.runtime.ports import wall_ms
from ottla.web.users import Credentials


def _claims(credentials: Credentials) -> dict[str, Any]:
    """Return the claims of a JWT. They are empty for a password or an opaque token."""
    if not credentials.token:
        return {}
    import jwt  # imports cryptography

    with suppress(jwt.PyJWTError):
        return jwt.decode(credentials.token, options={"verify_signature": False})
    return {}


def login_name(credentials: Credentials, claim: str) -> str:
    """Return the user name that goes with a password, or that a token has in `claim`."""
    claims = _claims(credentials)
    return str(claims.get(claim) or claims.get("sub") or credentials.name)


def has_expired(credentials: Credentials) -> bool:
    expiry_s = _claims(credentials).get("exp")
    return isinstance(expiry_s, int | float) and expiry_s * 1000 <= wall_ms()
