"""Parses the addresses that a service listens on, and binds their sockets."""

import asyncio
import errno
import socket
from contextlib import ExitStack
from typing import NamedTuple
from urllib.parse import urlsplit

from ottla.config.config_exception import ConfigException, invalid
from ottla.net.listening import is_loopback

BACKLOG = 4096
"""How many connections may be waiting to be accepted. We avoid `socket.SOMAXCONN`, which is only 128 in some
Python builds."""
_NO_SUCH_FAMILY = (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT)
"""The errors raised on a machine that resolves `localhost` to `::1` but doesn't support IPv6."""


class ListenFailed(ConfigException):
    """The port is already in use, or the host isn't this machine."""


class Listener(NamedTuple):
    """An address such as `https://host:8083`. An empty host means all interfaces."""

    scheme: str
    host: str
    port: int

    @property
    def url(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{self.scheme}://{host}:{self.port}"

    @property
    def is_local(self) -> bool:
        return is_loopback(self.host)

    @property
    def is_wildcard(self) -> bool:
        return self.host in ("", "0.0.0.0", "::")


def parse_listener(text: str) -> Listener:
    """Parse a URL such as `https://host:8083`. Raises ValueError."""
    url = urlsplit(text.strip())
    if url.scheme not in ("http", "https") or url.port is None or url.path not in ("", "/"):
        raise ValueError("A listener must have the form http://HOST:PORT or https://HOST:PORT")
    return Listener(url.scheme, url.hostname or "", url.port)


def parse_listeners(key: str, urls: list[str]) -> list[Listener]:
    """Parse the value of the setting `key`. Raises ConfigException."""
    if not urls:
        raise invalid(key, "", "Specify an address, such as http://localhost:8083")
    try:
        return [parse_listener(url) for url in urls]
    except ValueError as error:
        raise invalid(key, ",".join(urls), str(error)) from None


async def bind(listener: Listener, sockets: ExitStack) -> list[socket.socket]:
    """Bind a socket for each of the host's addresses, all on the same port. Raises ListenFailed."""
    bound: list[socket.socket] = []
    try:
        addresses = await asyncio.get_running_loop().getaddrinfo(
            listener.host or None, listener.port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
        )
        for family, host in sorted({(info[0], str(info[4][0])) for info in addresses}):
            port = bound[0].getsockname()[1] if bound else listener.port
            try:
                bound.append(sockets.enter_context(socket.create_server((host, port), family=family)))
            except OSError as error:
                if not bound or error.errno not in _NO_SUCH_FAMILY:
                    raise
    except (OSError, UnicodeError) as error:
        reason = str(getattr(error, "strerror", error)).partition(" (while")[0]
        raise ListenFailed(f"Can't listen at {listener.url}: {reason}.") from None
    return bound
