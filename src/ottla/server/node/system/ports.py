"""Checks that the listeners' ports are free before the node starts."""

import errno
import os
import socket
from typing import Final

from ottla.net.listening import bind_hosts
from ottla.server.network.listener import Listener

_NEVER_OUTGOING: Final = range(16_384, 32_768)
"""Ports below the ephemeral range, so the operating system won't use them for outgoing connections."""


class PortTaken(Exception):
    """A port is already in use, or this process isn't allowed to bind it."""


def check_ports(listeners: tuple[Listener, ...]) -> None:
    """Raise PortTaken for the first listener that can't be bound."""
    for listener in listeners:
        if (error := _listener_error(listener)) is not None:
            raise bind_failure(listener, error)


def check_metrics_port(port: int, listeners: tuple[Listener, ...]) -> None:
    """Raise PortTaken if the metrics listener, which is already open, uses another listener's address."""
    for listener in listeners:
        if listener.port == port and _listener_error(listener) is not None:
            raise PortTaken(
                f"ottla.metrics.listener and the listener {listener.name} both use port {port}. "
                "Choose another port for one of them."
            )


def bind_failure(listener: Listener, error: OSError) -> PortTaken:
    """Return the exception that explains why a listener can't be bound."""
    address = f"{listener.host or '0.0.0.0'}:{listener.port}"
    return PortTaken(
        f"Socket server failed to bind to {address}: {error.strerror or error}. {_advice(error)}"
    )


def is_free(port: int) -> bool:
    """Return whether `port` is free on localhost, for both IPv4 and IPv6."""
    return not any(_bind_error(host, port) for host in bind_hosts("localhost") or ())


def free_port() -> int:
    """Return a random port that is currently free."""
    while True:
        port = _NEVER_OUTGOING[int.from_bytes(os.urandom(2), "big") % len(_NEVER_OUTGOING)]
        if is_free(port):
            return port


def _advice(error: OSError) -> str:
    if error.errno == errno.EADDRINUSE:
        return "Stop the program that is using the port, or change listeners (--port)."
    return "Change listeners (--port)."


def _listener_error(listener: Listener) -> OSError | None:
    hosts = bind_hosts(listener.host)
    for host in [hosts] if isinstance(hosts, str) or hosts is None else hosts:
        if (error := _bind_error(host, listener.port)) is not None:
            return error
    return None


def _bind_error(host: str | None, port: int) -> OSError | None:
    family = socket.AF_INET6 if host is not None and ":" in host else socket.AF_INET
    try:
        with socket.socket(family, socket.SOCK_STREAM) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind((host or "", port))
    except socket.gaierror as error:
        return OSError(error.errno, f"unknown host {host}")
    except OSError as error:
        return error
    return None
