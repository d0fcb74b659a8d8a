"""The quota that limits how fast a client can create and delete partitions (KIP-599)."""

from collections.abc import Callable

MutationCounter = Callable[[int], None]
"""Counts created or deleted partitions. Raises THROTTLING_QUOTA_EXCEEDED if the quota is already used up."""


def no_quota(partitions: int) -> None:
    """Do nothing. This is the counter for clients that have no quota."""
