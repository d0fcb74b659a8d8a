"""Divides the process's open-file limit between logs and connections."""

from typing import Final, NamedTuple

from ottla.host.system_calls import open_files_limit

_UNLIMITED: Final = 1_048_576


class OpenFiles(NamedTuple):
    """How many file descriptors may be used for each purpose.

    The remaining descriptors are reserved for Python imports, connections to other nodes, and sockets that
    are being rejected.
    """

    logs: int
    checkpoints: int
    syncs: int
    connections: int


def divide_open_files(log_files_max: int = 1_024) -> OpenFiles:
    """Divide the process's current open-file limit among its uses."""
    limit = open_files_limit() or _UNLIMITED
    logs = min(log_files_max, limit // 4)
    syncs = limit // 16
    return OpenFiles(logs=logs, checkpoints=logs // 4, syncs=syncs, connections=limit - 2 * logs - syncs)
