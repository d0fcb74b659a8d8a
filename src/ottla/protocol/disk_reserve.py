"""The free space that a broker keeps in each log directory. Brokers and tools compute it alike."""

from typing import Final

RESERVE_BYTES_MAX: Final = 5 * 2**30


def reserve_bytes(log_bytes: int) -> int:
    """Return the reserve of a directory whose logs have this size: a tenth of it, and at most 5 GiB.

    A share of the volume would refuse producers on any laptop that other files fill.
    """
    return min(RESERVE_BYTES_MAX, log_bytes // 10)
