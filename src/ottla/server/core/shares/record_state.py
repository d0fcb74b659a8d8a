"""Record delivery states in a share group, and the acknowledgements that change them (KIP-932)."""

from enum import IntEnum
from typing import Final, NamedTuple


class RecordState(IntEnum):
    """A record's delivery state. The values match those in Kafka's records and requests."""

    AVAILABLE = 0
    ACQUIRED = 1
    """A member holds the record, and has a limited time to acknowledge it."""
    ACKNOWLEDGED = 2
    ARCHIVING = 3
    """The record won't be delivered again, and is being copied to a dead-letter queue (KIP-1191)."""
    ARCHIVED = 4
    """The record won't be delivered again, because it was rejected, reached the delivery limit or doesn't
    exist."""


FINAL_STATES: Final = frozenset({RecordState.ACKNOWLEDGED, RecordState.ARCHIVED})


class AcknowledgeType(IntEnum):
    """The outcome that a member reports for a record."""

    GAP = 0
    """There is no deliverable record at this offset."""
    ACCEPT = 1
    RELEASE = 2
    REJECT = 3
    RENEW = 4
    """The member needs more time (KIP-1222)."""


class StateBatch(NamedTuple):
    """The state of all records from `first` to `last`, inclusive."""

    first: int
    last: int
    state: RecordState
    delivery_count: int
