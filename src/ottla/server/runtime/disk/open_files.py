"""The limit of open files of this process, and its division between logs and connections."""

import resource
from contextlib import suppress
from typing import Final, NamedTuple

_WANTED: Final = (1_048_576, 10_240)
"""Limits to try in this order. macOS refuses the first one, even if its hard limit is infinite."""
_LOG_FILES_MAX: Final = 1_024


class OpenFiles(NamedTuple):
    """How many file descriptors each use may have.

    The rest is for imports, connections to other nodes, and sockets that are being refused.
    """

    logs: int
    checkpoints: int
    syncs: int
    connections: int


def divide_open_files() -> OpenFiles:
    """Divide the current limit of this process."""
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    if limit == resource.RLIM_INFINITY:
        limit = _WANTED[0]
    logs = min(_LOG_FILES_MAX, limit // 4)
    syncs = limit // 16
    return OpenFiles(logs=logs, checkpoints=logs // 4, syncs=syncs, connections=limit - 2 * logs - syncs)


def raise_open_files_limit() -> None:
    """Raise the soft limit as far as the system allows, as Java does. Many systems start with 1,024."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    for wanted in _WANTED:
        limit = wanted if hard == resource.RLIM_INFINITY else min(wanted, hard)
        if soft == resource.RLIM_INFINITY or soft >= limit:
            return
        with suppress(ValueError, OSError):  # the node also works with the limit that it has
            resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))
            return
