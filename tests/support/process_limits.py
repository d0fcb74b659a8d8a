"""Read and change another process's resource limits. This works only on Linux."""

import resource
import sys


def process_limits(pid: int, kind: int, new: tuple[int, int] | None = None) -> tuple[int, int]:
    """Return a process's soft and hard limit, and replace them with `new` if it is given."""
    if sys.platform != "linux":
        raise NotImplementedError("This test needs Linux's prlimit.")
    return resource.prlimit(pid, kind) if new is None else resource.prlimit(pid, kind, new)
