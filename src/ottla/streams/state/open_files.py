"""The limit of open files. Each task with state on disk needs several, and so do connections."""

import os
import resource
from contextlib import suppress
from typing import Final

from ottla.streams.state.task_state import StateFailed

TOO_MANY_FILES: Final = (
    "The state of the tasks needs more files than this process may open. Raise the limit with `ulimit -n`, "
    "or run more processes."
)
_MACOS_MAX: Final = 10_240
"""macOS reports no hard limit, but may refuse a higher number."""
_RESERVE: Final = 32
"""Files that state must leave for connections. Without any, the process would only wait for its brokers."""


def raise_limit() -> None:
    """Raise the soft limit of this process to its hard limit, as Java does."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = max(soft, _MACOS_MAX) if hard == resource.RLIM_INFINITY else hard
    with suppress(ValueError, OSError):  # `check_reserve` reports a limit that is too low
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def check_reserve() -> None:
    """Raise StateFailed if the process has almost reached its limit."""
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    with suppress(FileNotFoundError):
        if limit != resource.RLIM_INFINITY and len(os.listdir("/dev/fd")) + _RESERVE > limit:  # noqa: PTH208
            raise StateFailed(TOO_MANY_FILES)
