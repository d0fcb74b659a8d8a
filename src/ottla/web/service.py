"""The settings of an HTTP service."""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from socket import socket

from ottla.net.tls.settings import TlsSettings
from ottla.web.errors import HttpError
from ottla.web.listeners import Listener
from ottla.web.messages import Response
from ottla.web.proxies import Network
from ottla.web.users import Credentials, Login


@dataclass(frozen=True, kw_only=True)
class Service:
    """Where a service listens, who may use it, and its limits."""

    name: str
    """For log lines, such as "The REST interface"."""
    listeners: Sequence[Listener]
    sockets: Sequence[socket] = ()
    """Those of the only listener, if another process has opened its port."""
    tls: TlsSettings | None = None
    """Required if a listener has the scheme `https`."""
    login: Login | None = None
    cookie_credentials: Callable[[Mapping[str, str]], Credentials | None] | None = None
    """Finds the credentials of a browser in the headers of its request."""
    error_page: Callable[[HttpError, Mapping[str, str], str], Response] | None = None
    """Makes the response to a refused request, from its headers and its path with query. Default: JSON."""
    limits_failed_logins: bool = True
    """Wrong logins can then lock a user out. Turn it off only for a cheap login with a long secret."""
    on_refused_login: Callable[[Credentials, str], Awaitable[None]] | None = None
    """Gets a wrong password or token, and the address of its client."""
    proxies: Collection[Network] = ()
    """Those whose header `X-Forwarded-For` names the client."""
    is_behind_proxy: bool = False
    """Whether requests can have any `Host`, also at a listener on localhost."""
    host_names: Collection[str] = ()
    """Other names than `localhost` under which clients reach a listener on localhost."""
    checks_every_host: bool = False
    """Whether listeners for other machines also accept only addresses and `host_names` as `Host`."""
    allowed_origins: Collection[str] = ()
    """Sites whose pages may call the service, such as `https://portal.example`."""
    allowed_methods: Collection[str] = ("GET", "HEAD", "POST")
    """The methods that these pages may use."""
    base_path: str = ""
    """The beginning of all paths, such as `/console`."""
    body_bytes_max: int = 2**20
    line_bytes_max: int = 2**13
    timeout_s: float = 90
    """For one request, from the end of its headers."""
    idle_s: float = 60

    def weakness(self, listener: Listener) -> str | None:
        """Return what a listener lacks that other machines can reach, such as "TLS and a login"."""
        lacks = ["TLS"] * (listener.scheme == "http") + ["a login"] * (self.login is None)
        return " and ".join(lacks) if lacks and not listener.is_local else None
