"""Member epochs that have a special meaning in consumer, share and streams groups (KIP-848)."""

from typing import Final

JOINING: Final = 0
"""The epoch that a member sends in its first heartbeat, to join the group."""
LEAVING: Final = -1
"""The epoch that a member sends in its last heartbeat, to leave the group."""
LEAVING_FOR_RESTART: Final = -2
"""The epoch that a static member sends in its last heartbeat if it intends to return.

The group keeps the member at this epoch, along with its assignment, until the member returns or its session
expires.
"""
