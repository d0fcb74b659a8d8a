"""A file lock that lets several `make` commands safely set up the same checkout at once."""

import fcntl
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tools.progress import progress


@contextmanager
def locked(name: str, waiting_label: str) -> Iterator[None]:
    """Hold the checkout's lock called `name`, showing `waiting_label` while waiting for it."""
    path = Path(f"build/{name}.lock")
    path.parent.mkdir(exist_ok=True)
    with path.open("w") as file:
        with progress(waiting_label):
            fcntl.flock(file, fcntl.LOCK_EX)
        yield
