"""The kinds of leader election that an administrator can trigger (`ElectionType`)."""

from enum import IntEnum


class ElectionType(IntEnum):
    """Which replicas may be elected, using the codes from ElectLeaders. Java: `ElectionType`."""

    PREFERRED = 0
    """Elect the first replica in the assignment, provided that it is in sync."""
    UNCLEAN = 1
    """Elect any live replica if the partition has no leader. Any records that this replica is missing are
    lost."""
