"""The free space that a broker reserves in each log directory, as computed by brokers and tools."""

import sys
from typing import Final

RESERVE_BYTES_MAX: Final = 5 * 2**30


def writable_bytes(total_bytes: int, usable_bytes: int) -> int:
    """Return how much can be written to a volume that reports these sizes.

    A total of 0 (which an unlimited tmpfs reports) or Kafka's -1 means that the size is unknown. Such a
    volume is treated as unlimited.
    """
    return usable_bytes if total_bytes > 0 else sys.maxsize


def reserve_bytes(log_bytes: int) -> int:
    """Return the reserve for a directory: a tenth of the size of its logs, up to 5 GiB.

    Reserving a share of the volume instead would reject producers on any laptop whose disk is nearly full of
    other files.
    """
    return min(RESERVE_BYTES_MAX, log_bytes // 10)


def kept_on_full_disk(kept_bytes: int) -> int:
    """Return how much of a log without a chosen retention outlives the week, on a disk below its reserve.

    It isn't zero, because deleting a small catalog frees nothing when another program has filled the disk.
    """
    return kept_bytes // 1024
