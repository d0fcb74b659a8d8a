"""How connections are encrypted and authenticated."""

import ssl
from collections.abc import Callable
from typing import Final, NamedTuple

from ottla.net.sasl.client_login import ClientLogin
from ottla.protocol.errors import ApiError, ErrorCode


class Security(NamedTuple):
    """Encryption and authentication of new connections."""

    tls: Callable[[], ssl.SSLContext] | None = None
    """Returns the TLS context for a new connection. None if it is not encrypted."""
    authenticate: Callable[[str], ClientLogin] | None = None
    """Returns a mechanism for one authentication at a host. This may take seconds."""


PLAINTEXT: Final = Security()


class AuthenticationFailed(ApiError):
    """The client or the node refused the connection. The same settings would fail again."""

    def __init__(self, message: str) -> None:
        super().__init__(ErrorCode.SASL_AUTHENTICATION_FAILED, message)
