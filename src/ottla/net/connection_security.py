"""How connections are encrypted and authenticated."""

import ssl
from collections.abc import Callable
from typing import Final, NamedTuple

from ottla.net.sasl.mechanism import SaslClient
from ottla.protocol.errors import AuthenticationFailed, ErrorCode


class Security(NamedTuple):
    """The encryption and authentication to use for new connections."""

    tls: Callable[[], ssl.SSLContext] | None = None
    """A function that returns the TLS context for a new connection. The field is None if connections aren't
    encrypted."""
    authenticate: Callable[[str], SaslClient] | None = None
    """A function that creates a SASL mechanism for one authentication with a host. It may take several
    seconds."""


PLAINTEXT: Final = Security()


def authentication_failed(message: str) -> AuthenticationFailed:
    return AuthenticationFailed(ErrorCode.SASL_AUTHENTICATION_FAILED, message)
