"""Helpers for choosing an asyncio server's addresses, and for closing it without leaking sockets."""

import asyncio
from functools import lru_cache
from ipaddress import ip_address

from ottla.host.system_calls import stop_watching


async def stop_listening(server: asyncio.Server) -> None:
    """Close a server, leaving its existing connections open.

    asyncio's default loop takes two iterations to turn an accepted socket into a connection, and leaks the
    socket if the server closes in between.
    """
    try:
        for bound in server.sockets:
            stop_watching(server.get_loop(), bound.fileno())
        await asyncio.sleep(0)
        await asyncio.sleep(0)
    finally:
        server.close()


def bind_hosts(host: str) -> str | list[str] | None:
    """Return the addresses to bind for `host`, expanding `localhost` to IPv4 and, if available, IPv6."""
    if host != "localhost":
        return host or None
    return ["127.0.0.1", "::1"] if _has_ipv6_loopback() else ["127.0.0.1"]


@lru_cache(maxsize=16)
def is_loopback(host: str) -> bool:
    """Return whether a host is `localhost` or a loopback address. Other names are not resolved."""
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host.lower() == "localhost"


def _has_ipv6_loopback() -> bool:
    """Return whether this machine has an IPv6 loopback address, which many containers lack."""
    import socket

    try:
        with socket.socket(socket.AF_INET6, socket.SOCK_STREAM) as probe:
            probe.bind(("::1", 0))
    except OSError:
        return False
    return True


def is_private(url: str) -> bool:
    """Return whether a URL uses TLS or a loopback address, so that it is safe to send credentials."""
    from urllib.parse import urlsplit  # imported lazily to keep node startup fast

    parts = urlsplit(url)
    return parts.scheme == "https" or is_loopback(parts.hostname or "")
