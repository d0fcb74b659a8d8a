"""Validates batches whose offsets and epochs were already assigned by a partition or Raft leader."""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import ATTRIBUTES_AT, MAGIC, batches
from ottla.protocol.records.crc32c import crc32c
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.segments.segment import BatchAt


class UnexpectedOffset(Exception):
    """The batches start before the log end offset. An empty log can restart at `first_offset`."""

    def __init__(self, message: str, first_offset: int, last_offset: int) -> None:
        super().__init__(message)
        self.first_offset = first_offset
        self.last_offset = last_offset


class OffsetsOutOfOrder(Exception):
    """The batches' offsets are not in ascending order."""


def check_assigned(
    data: memoryview | bytearray | bytes,
    leader_epoch: int,
    log_end: int,
    log_start: int,
    origin: Origin,
    max_bytes: int,
    partition: TopicPartition,
) -> list[BatchAt]:
    """Return the batches in `data` that can be appended. An incomplete last batch is ignored.

    A follower also stops at the first batch whose epoch is above `leader_epoch`. Such a batch comes from an
    earlier fetch, and the leader has changed since (KAFKA-18723).

    Raises AppendRefused, CorruptBatch, UnexpectedOffset or OffsetsOutOfOrder.
    """
    accepted: list[BatchAt] = []
    view = memoryview(data)
    last = -1
    is_replicated = origin is Origin.REPLICATION
    is_from_raft_leader = origin is Origin.RAFT_LEADER

    for position, header in batches(data):
        if is_from_raft_leader and header.leader_epoch != leader_epoch:
            raise AppendRefused(
                ErrorCode.INVALID_RECORD,
                "Append from Raft leader did not set the batch epoch correctly, expected "
                f"{leader_epoch} but the batch has {header.leader_epoch}",
            )
        if is_replicated and header.leader_epoch > leader_epoch:
            break
        if not is_replicated and header.size > max_bytes:
            raise AppendRefused(
                ErrorCode.MESSAGE_TOO_LARGE,
                f"The record batch size in the append to {partition} is {header.size} bytes "
                f"which exceeds the maximum configured value of {max_bytes}).",
            )

        # `batches` has already verified the checksums for older formats.
        if (
            header.magic == MAGIC
            and crc32c(view[position + ATTRIBUTES_AT : position + header.size]) != header.crc
        ):
            raise CorruptBatch(
                f"Record is corrupt (stored crc = {header.crc}) in topic partition {partition}."
            )

        accepted.append(BatchAt(position, header))
        previous_last = last
        last = header.last_offset
        if not previous_last < header.base_offset <= last:
            offsets = ",".join(str(batch.header.base_offset) for batch in accepted)
            raise OffsetsOutOfOrder(f"Out of order offsets found in append to {partition}: {offsets}")

    if accepted and accepted[0].header.base_offset < log_end:
        first = accepted[0].header.base_offset
        offsets = ", ".join(str(batch.header.base_offset) for batch in accepted[:10])
        raise UnexpectedOffset(
            f"Unexpected offset in append to {partition}. First offset {first} is less than the next offset "
            f"{log_end}. First 10 offsets in append: {offsets}, last offset in append: {last}. "
            f"Log start offset = {log_start}",
            first,
            last,
        )

    return accepted
