"""The member epochs with a special meaning in consumer, share and streams groups (KIP-848)."""

from typing import Final

JOINING: Final = 0
"""The member epoch in the first heartbeat."""
LEAVING: Final = -1
"""The member epoch in the last heartbeat."""
LEAVING_FOR_RESTART: Final = -2
"""The member epoch in the last heartbeat of a static member that will return.

The group keeps the member with this epoch, and its assignment, until it returns or its session expires.
"""
