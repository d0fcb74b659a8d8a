"""The settings for an HTTP service."""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from socket import socket
from ssl import SSLContext

from ottla.net.tls.settings import TlsSettings
from ottla.web.errors import HttpError
from ottla.web.listeners import Listener
from ottla.web.messages import Response
from ottla.web.proxies import Network
from ottla.web.users import Authenticator, Credentials


@dataclass(frozen=True, kw_only=True)
class Service:
    """Where a service listens, who may use it, and its limits."""

    name: str
    """The name to use in log messages, such as "The REST interface"."""
    listeners: Sequence[Listener]
    sockets: Sequence[socket] = ()
    """Listening sockets inherited from another process. The service must then have exactly one listener."""
    tls: TlsSettings | None = None
    """The TLS settings, which are required if any listener uses `https`."""
    tls_context: Callable[[], SSLContext] | None = None
    """A function that returns the TLS context for each new connection. By default, the context is built from
    `tls`."""
    authenticator: Authenticator | None = None
    browser_credentials: Callable[[Mapping[str, str]], Credentials | None] | None = None
    """A function that extracts a browser's credentials from the request headers."""
    error_page: Callable[[HttpError, Mapping[str, str], str], Response] | None = None
    """A function that builds an error response from the error, the request headers, and the path with its
    query string.

    By default, the response is JSON.
    """
    limits_failed_authentications: bool = True
    """Whether failed logins are rate-limited. Disable it only for long secrets that are cheap to verify."""
    on_refused_credentials: Callable[[Credentials, str], Awaitable[None]] | None = None
    """Called with the credentials and the client's address when a password or token is rejected."""
    proxies: Collection[Network] = ()
    """The proxies whose `X-Forwarded-For` header is trusted."""
    is_behind_proxy: bool = False
    """Whether any `Host` header is accepted, even on a localhost listener."""
    host_names: Collection[str] = ()
    """The names that are accepted in the `Host` header, besides `localhost` and IP addresses."""
    checks_every_host: bool = False
    """Whether the `Host` header is checked on every listener, rather than only on loopback listeners."""
    allows_navigation: bool = False
    """Whether other sites may redirect the browser here without a click, as identity providers do."""
    allowed_origins: Collection[str] = ()
    """The origins whose pages may call the service, such as `https://portal.example`."""
    allowed_methods: Collection[str] = ("GET", "HEAD", "POST")
    """The HTTP methods that pages from `allowed_origins` may use."""
    base_path: str = ""
    """A prefix for all paths, such as `/console`."""
    body_bytes_max: int = 2**20
    size_advice: str = ""
    """Advice that is appended to the error message when a body is too large."""
    line_bytes_max: int = 2**13
    timeout_s: float = 90
    """The time limit for one request, counted from the end of its headers."""
    idle_s: float = 60

    def missing_protection(self, listener: Listener) -> str | None:
        """Return the protection that a non-local listener is missing, such as "TLS", or None."""
        lacks = ["TLS"] * (listener.scheme == "http") + ["authentication"] * (self.authenticator is None)
        return " and ".join(lacks) if lacks and not listener.is_local else None
