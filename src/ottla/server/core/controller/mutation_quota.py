"""The quota for partitions that a client creates and deletes (KIP-599)."""

from collections.abc import Callable

MutationCounter = Callable[[int], None]
"""Counts changed partitions. Raises ApiError with THROTTLING_QUOTA_EXCEEDED if there were too many before."""


def no_quota(partitions: int) -> None:
    """Count nothing, for clients without a quota."""
