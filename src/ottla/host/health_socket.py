"""The socket through which a container's main process reports its health to `ottla health`.

On Linux this is an abstract Unix socket, so the check doesn't need a port, certificate, configuration or
writable file. On other systems, the socket is created in the temporary directory.
"""

import os
import socket
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, closing
from errno import EADDRINUSE, ECONNREFUSED
from typing import Final

CONTAINER_VARIABLE: Final = "OTTLA_CONTAINER"
"""An environment variable that the container image sets. Its value becomes part of the socket's name."""
HealthCheck = Callable[[], Awaitable[str | None]]
"""A function that describes the process's problem in one sentence, or returns None if it is healthy."""
_HEALTHY: Final = "healthy"
_TIMEOUT_S: Final = 5


def is_in_container() -> bool:
    return bool(os.environ.get(CONTAINER_VARIABLE))


@asynccontextmanager
async def serve_health_checks(check: HealthCheck) -> AsyncIterator[None]:
    """Answer `query_health_problem` while the block runs.

    This only applies in a container, and only if no other process is already answering.
    """
    import asyncio  # a top-level import would double the cost of `ottla health`

    async def respond(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            writer.write((await check() or _HEALTHY).encode())

    if is_in_container() and (bound := _bind()):
        with closing(await asyncio.start_server(respond, sock=bound)):
            yield
    else:
        yield


def query_health_problem() -> str | None:
    """Return the problem that the container's node or service reports, or None if it is healthy."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(_TIMEOUT_S)
        try:
            connection.connect(_address())
            response = connection.recv(4096).decode(errors="replace")
        except (ConnectionRefusedError, FileNotFoundError):
            return (
                "No node or service has started in this container. Check the log to see what it is waiting "
                "for."
            )
        except OSError:
            response = ""

    return None if response == _HEALTHY else response or f"No response within {_TIMEOUT_S} seconds."


def _bind() -> socket.socket | None:
    """Return the listening socket, or None if another process has already bound it."""
    address = _address()
    if not address.startswith("\0"):
        _remove_if_abandoned(address)

    try:
        return socket.create_server(address, family=socket.AF_UNIX)
    except OSError as error:
        if error.errno != EADDRINUSE:
            raise
        return None


def _remove_if_abandoned(path: str) -> None:
    """Remove a socket file that was left behind by a process that has exited."""
    with socket.socket(socket.AF_UNIX) as probe:
        if probe.connect_ex(path) == ECONNREFUSED:
            os.remove(path)  # noqa: PTH107


def _address() -> str:
    name = f"{os.environ[CONTAINER_VARIABLE]}-health"
    try:
        # Containers that share a network also share abstract names, but each has its own mount namespace.
        namespace = os.stat("/proc/self/ns/mnt").st_ino  # noqa: PTH116  # pathlib is slow to import
    except FileNotFoundError:
        from tempfile import gettempdir

        return f"{gettempdir()}/{name}"
    return f"\0{name}-{namespace}"
