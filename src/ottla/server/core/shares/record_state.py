"""States of records in a share group, and acknowledgements that change them (KIP-932)."""

from enum import IntEnum
from typing import Final, NamedTuple


class RecordState(IntEnum):
    """The state of a record, with the numbers of Kafka's records and requests."""

    AVAILABLE = 0
    ACQUIRED = 1
    """A member has the record, and a limited time to acknowledge it."""
    ACKNOWLEDGED = 2
    ARCHIVING = 3
    """The record is not delivered again, and is being copied to a dead-letter queue (KIP-1191)."""
    ARCHIVED = 4
    """The record is not delivered again: it was rejected, was delivered too often, or does not exist."""


FINAL_STATES: Final = frozenset({RecordState.ACKNOWLEDGED, RecordState.ARCHIVED})


class AcknowledgeType(IntEnum):
    """What a member reports about a record."""

    GAP = 0
    """The log has no record for members at this offset."""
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
