"""The PLAIN mechanism, which sends the password in the clear (RFC 4616). Use it only with TLS."""

import hmac
from collections.abc import Mapping

from ottla.net.sasl.jaas import LoginModule
from ottla.server.core.security.sasl.mechanism import AuthenticationError, Identity

_USER = "user_"


def users_of(module: LoginModule) -> dict[str, str]:
    """Return each user's password, from the `user_NAME="PASSWORD"` options of `PlainLoginModule`."""
    options = module.options.items()
    return {name.removeprefix(_USER): password for name, password in options if name.startswith(_USER)}


class PlainServer:
    """Checks a client's password against the configured passwords (`PlainSaslServer`)."""

    def __init__(self, passwords: Mapping[str, str]) -> None:
        self._passwords = passwords
        self.identity: Identity | None = None
        self.claimed_user: str | None = None

    def respond(self, message: bytes) -> bytes:
        parts = message.decode(errors="replace").split("\0")
        if len(parts) != 3:
            raise AuthenticationError(
                f"Invalid SASL/PLAIN response: expected 3 tokens, got {min(len(parts), 4)}"
            )

        authorization_id, user, password = parts
        self.claimed_user = user
        if not user:
            raise AuthenticationError("Authentication failed: username not specified")
        if not password:
            raise AuthenticationError("Authentication failed: password not specified")

        # The comparison time depends only on the second argument, so it doesn't reveal whether the user
        # exists.
        expected = self._passwords.get(user)
        is_equal = hmac.compare_digest((expected or "").encode(), password.encode())
        if expected is None or not is_equal:
            raise AuthenticationError("Authentication failed: Invalid username or password")
        if authorization_id not in ("", user):
            raise AuthenticationError(
                "Authentication failed: Client requested an authorization id that is different from username"
            )

        self.identity = Identity(user)
        return b""
