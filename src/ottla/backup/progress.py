"""Progress reporting for long-running operations."""

from collections.abc import Callable

ProgressCallback = Callable[[int, int], None]
"""A callback that receives the amount of work completed and the total amount, in any unit."""


def no_progress(completed: int, total: int) -> None:
    """Discard a progress report. This is the default callback."""
