"""Blocks of producer ids, which the controller assigns to brokers (KIP-730)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from ottla.server.core.metadata.record import ReplayError

if TYPE_CHECKING:
    from ottla.protocol.wire.messages.producer_ids_record import ProducerIdsRecord

NONE_GIVEN: Final = -1
BLOCK_SIZE: Final = 1000


def advance(next_producer_id: int, record: ProducerIdsRecord) -> int:
    """Return the next unassigned producer id. Raises ReplayError if the record doesn't increase it."""
    if next_producer_id != NONE_GIVEN and record.next_producer_id <= next_producer_id:
        raise ReplayError(
            record, f"next producer id {record.next_producer_id} is not greater than {next_producer_id}"
        )
    return record.next_producer_id
