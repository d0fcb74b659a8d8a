"""Lets several `make` commands set up one checkout at the same time."""

import fcntl
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tools.progress import progress


@contextmanager
def locked(name: str, waiting_label: str) -> Iterator[None]:
    """Hold the checkout's lock with this name. Shows the label while another command holds the lock."""
    path = Path(f"build/{name}.lock")
    path.parent.mkdir(exist_ok=True)
    with path.open("w") as file:
        with progress(waiting_label):
            fcntl.flock(file, fcntl.LOCK_EX)
        yield
