"""The kinds of leader elections that administrators can start (`ElectionType`)."""

from enum import IntEnum


class ElectionType(IntEnum):
    """Which replicas can be elected, numbered as in ElectLeaders. Java: `ElectionType`."""

    PREFERRED = 0
    """The first replica of the assignment, if it is in sync."""
    UNCLEAN = 1
    """Any running replica, if the partition has no leader. Records that it does not have are lost."""
