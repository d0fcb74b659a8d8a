"""The error for records that can't be read, whether the broker or the client found the damage."""

from typing import Final

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord, UnsupportedCompression

DECODING_ERRORS: Final = (CorruptBatch, InvalidRecord, UnsupportedCompression)
FOUND_BY_BROKER: Final = "The broker found that the batch is corrupt."
_REPAIR: Final = (
    "A broker's disk may have damaged it. Run `ottla status` to see which replica to repair, and repair it "
    "before you skip records. "
)


def damage_error(partition: TopicPartition, place: str, cause: Exception, *, advice: str = "") -> ApiError:
    """Build the error for one of the `DECODING_ERRORS`. `place` says where it is, as in `Offset 3`."""
    repair = _REPAIR if isinstance(cause, CorruptBatch) else ""
    return ApiError(
        ErrorCode.CORRUPT_MESSAGE,
        f"Received exception when fetching the next record from {partition}. {repair}{advice}"
        f"{place}: {cause}",
    )
