"""Checks the open-file limit. Connections and tasks with on-disk state both use file descriptors."""

import os
from contextlib import suppress
from typing import Final

from ottla.host.system_calls import open_files_limit
from ottla.streams.state.backends.task_state import StateFailed

TOO_MANY_FILES: Final = (
    "The tasks' state stores need more files than this process may open. Raise the limit with `ulimit -n`, "
    "or run more processes."
)
_RESERVE: Final = 32
"""File descriptors reserved for connections. Without them, the process could not reach its brokers."""


def check_reserve() -> None:
    """Raise StateFailed if the process is close to its open-file limit."""
    limit = open_files_limit()
    with suppress(FileNotFoundError):
        if limit is not None and len(os.listdir("/dev/fd")) + _RESERVE > limit:  # noqa: PTH208
            raise StateFailed(TOO_MANY_FILES)
