"""How long work reports its progress."""

from collections.abc import Callable

ProgressCallback = Callable[[int, int], None]
"""A callback that gets the completed and the total amount of work, in any unit."""


def no_progress(completed: int, total: int) -> None:
    """Ignore the progress."""
