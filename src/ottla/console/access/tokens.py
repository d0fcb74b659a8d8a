"""Reads the tokens of users. The brokers verify them, so their signatures need no check here."""

from contextlib import suppress
from typing import Any

import jwt

from ottla.client.runtime.ports import wall_ms
from ottla.web.users import Credentials


def token_claims(credentials: Credentials) -> dict[str, Any]:
    """Return the claims of a JWT. They are empty for a password or an opaque token."""
    with suppress(jwt.PyJWTError):
        return jwt.decode(credentials.token, options={"verify_signature": False}) if credentials.token else {}
    return {}


def has_expired(credentials: Credentials) -> bool:
    expiry_s = token_claims(credentials).get("exp")
    return isinstance(expiry_s, int | float) and expiry_s * 1000 <= wall_ms()
