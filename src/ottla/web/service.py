"""The settings of an HTTP service."""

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
    """The name in log lines, such as "The REST interface"."""
    listeners: Sequence[Listener]
    sockets: Sequence[socket] = ()
    """Listening sockets inherited from another process. The service must then have exactly one listener."""
    tls: TlsSettings | None = None
    """Required if a listener has the scheme `https`."""
    tls_context: Callable[[], SSLContext] | None = None
    """Returns the context for each new connection. By default, it is created from `tls`."""
    authenticator: Authenticator | None = None
    browser_credentials: Callable[[Mapping[str, str]], Credentials | None] | None = None
    """Finds the credentials of a browser in the headers of its request."""
    error_page: Callable[[HttpError, Mapping[str, str], str], Response] | None = None
    """Builds the error response from the error, the request headers, and the path with its query string.

    By default, the response is JSON.
    """
    limits_failed_authentications: bool = True
    """Whether failed logins are rate-limited. Disable it only for long secrets that are cheap to verify."""
    on_refused_credentials: Callable[[Credentials, str], Awaitable[None]] | None = None
    """Called with the credentials and the client's address when a password or token is refused."""
    proxies: Collection[Network] = ()
    """The proxies whose `X-Forwarded-For` header is trusted."""
    is_behind_proxy: bool = False
    """Whether any `Host` header is accepted, even on a localhost listener."""
    host_names: Collection[str] = ()
    """The names that are accepted in the `Host` header, besides `localhost` and IP addresses."""
    checks_every_host: bool = False
    """Whether the `Host` header is checked on all listeners, and not only on loopback listeners."""
    allows_navigation: bool = False
    """Whether other sites may send the browser here without a click, as an identity provider does."""
    allowed_origins: Collection[str] = ()
    """Sites whose pages may call the service, such as `https://portal.example`."""
    allowed_methods: Collection[str] = ("GET", "HEAD", "POST")
    """The methods that pages of `allowed_origins` may use."""
    base_path: str = ""
    """The prefix of all paths, such as `/console`."""
    body_bytes_max: int = 2**20
    size_advice: str = ""
    """What the response to a larger body says about its limits."""
    line_bytes_max: int = 2**13
    timeout_s: float = 90
    """The time limit of one request, counted from the end of its headers."""
    idle_s: float = 60

    def weakness(self, listener: Listener) -> str | None:
        """Return the protection that a non-local listener lacks, such as "TLS", or None."""
        lacks = ["TLS"] * (listener.scheme == "http") + ["authentication"] * (self.authenticator is None)
        return " and ".join(lacks) if lacks and not listener.is_local else None
