"""Socket activation for `ottla start`, which launches a service when a client first connects to it."""

import asyncio
import errno
import logging
import socket
import sys
from collections.abc import Sequence
from typing import Final

_PAUSE_S: Final = 1
_log = logging.getLogger("kafka.server.KafkaRaftServer")


def serve_on_demand(command: str, port: int, arguments: Sequence[str]) -> bool:
    """Listen on localhost, and launch `command` with `--socket` when the first client connects.

    Returns False if the port is already in use.
    """
    sockets: list[socket.socket] = []
    for family, host in ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")):
        try:
            sockets.append(socket.create_server((host, port), family=family))
        except OSError as error:
            if not sockets or error.errno == errno.EADDRINUSE:  # tolerate a machine without IPv6
                _log.warning(
                    "The %s can't listen on port %d. Choose another with --%s-port.", command, port, command
                )
                for listener in sockets:
                    listener.close()
                return False

    descriptors = [listener.detach() for listener in sockets]  # these stay open until this process exits
    _wait(descriptors, [sys.executable, "-m", "ottla", command, *arguments])
    return True


def _wait(descriptors: list[int], command: list[str]) -> None:
    loop = asyncio.get_running_loop()

    def start() -> None:
        import subprocess

        for descriptor in descriptors:
            loop.remove_reader(descriptor)

        # The service exits when its standard input closes, which also happens if the node is killed.
        ours, theirs = socket.socketpair()
        with theirs:
            sockets = [f"--socket={descriptor}" for descriptor in descriptors]
            process = subprocess.Popen(
                [*command, *sockets], stdin=theirs.fileno(), pass_fds=descriptors, start_new_session=True
            )

        def restart() -> None:
            loop.remove_reader(ours)
            ours.close()
            process.wait()
            loop.call_later(_PAUSE_S, _wait, descriptors, command)

        loop.add_reader(ours, restart)

    for descriptor in descriptors:
        loop.add_reader(descriptor, start)
