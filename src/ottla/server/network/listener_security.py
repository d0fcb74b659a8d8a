"""Per-listener encryption and authentication settings."""

import ssl
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from ottla.server.core.security.sasl.authenticator import EnabledMechanism


class ListenerSecurity(NamedTuple):
    """A listener's security settings. By default, there is no encryption and clients are anonymous."""

    mechanisms: Mapping[str, EnabledMechanism] | None = None
    """The enabled SASL mechanisms, or None if the listener doesn't use SASL."""
    tls: Callable[[], ssl.SSLContext] | None = None
    """Returns the TLS context. It is called for each new connection, because certificates can change."""
    user_of_certificate: Callable[[bytes], str] | None = None
    """Maps a client's DER-encoded certificate to a user name, or raises AuthenticationError.

    None if clients are not identified by certificates.
    """
    failed_authentication_delay_ms: int = 100
    """How long to delay the response to a failed authentication
    (`connection.failed.authentication.delay.ms`)."""
    authentication_bytes_max: int = 512 * 1024
    """The largest request accepted before authentication (`sasl.server.max.receive.size`)."""
    frame_bytes_max: int = 100 * 1024 * 1024
    """The largest request accepted after authentication (`socket.request.max.bytes`)."""


OPEN: Final = ListenerSecurity()
