"""The free space that a broker keeps in each log directory. Brokers and tools compute it alike."""

import sys
from typing import Final

RESERVE_BYTES_MAX: Final = 5 * 2**30


def writable_bytes(total_bytes: int, usable_bytes: int) -> int:
    """Return how much can be written to a volume that reports these sizes.

    A total of 0, as of an unlimited tmpfs, means unknown, and so does Kafka's -1. Such a volume has no limit.
    """
    return usable_bytes if total_bytes > 0 else sys.maxsize


def reserve_bytes(log_bytes: int) -> int:
    """Return the reserve of a directory whose logs have this size: a tenth of it, and at most 5 GiB.

    A share of the volume would refuse producers on any laptop that other files fill.
    """
    return min(RESERVE_BYTES_MAX, log_bytes // 10)
