"""Reasons why a connection may temporarily stop starting requests, while still writing responses."""

from enum import Enum
from typing import Final


class PauseReason(Enum):
    """A reason to pause a connection. The connection resumes once no reasons remain."""

    CONNECTION_LIMIT = "max.connections is reached"
    CONNECTION_RATE = "clients open too many connections per second (KIP-612)"
    SLOW_READER = "the peer does not read its responses"
    QUOTA = "the client has used up its quota (KIP-219)"
    FLUSH = "records that were sent with acks=0 wait for the disk"
    WORKER = "a worker thread reads the records of the current request"
    LARGE_REQUEST = "a large request is not handled yet"
    FORWARDED = "the current request waits for the active controller"


WORKING: Final = frozenset({PauseReason.WORKER, PauseReason.LARGE_REQUEST, PauseReason.FORWARDED})
"""Pauses during which the node is working on the current request."""
ENDING_WITHOUT_PEER: Final = WORKING | {PauseReason.QUOTA, PauseReason.FLUSH}
"""Pauses that end on their own, even after the socket has closed."""
