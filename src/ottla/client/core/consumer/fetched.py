"""Reads the records in a fetch response, skipping control records and aborted transactions."""

from collections.abc import Iterator
from typing import Final

from ottla.client.core.consumer.damage import FOUND_BY_BROKER
from ottla.client.core.consumer.decoding import decoded
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import BatchHeader, batches, validate
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.control import ControlType, control_type
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.records import record_bytes, records
from ottla.protocol.wire.messages.fetch_response import PartitionData

DECODED_BYTES_MAX: Final = 16 * 2**20
"""How many bytes a consumer decodes ahead. The fetch size isn't a limit, because a few kilobytes can
decompress to many megabytes."""
_JOINED_RECORDS_MAX: Final = 200
_JOINED_BYTES_MAX: Final = 64 * 1024

_Part = tuple[BatchHeader, list[RawRecord], int, bool]
"""A list of records, along with the header of the last batch that they came from, their batches' uncompressed
size, and whether that batch is the last one in the response."""


class FetchedPartition:
    """The data that one fetch returned for a partition.

    `position` is the offset of the next record. When there are no more records, the next fetch starts there.
    `leader_epoch` is the epoch of the batch before `position`, or -1 if unknown.
    """

    def __init__(
        self,
        partition: TopicPartition,
        data: PartitionData,
        position: int,
        *,
        read_committed: bool,
        check_crcs: bool,
        leader_epoch: int = -1,
        headers_max: int | None = None,
    ) -> None:
        self.partition = partition
        self.position = position
        self.leader_epoch = leader_epoch
        self.is_decoded = False
        """Whether every record has been returned."""
        self.returned_bytes = 0
        """An upper bound on the size of the records that `next_records` last returned."""
        reader = _Reader(data, read_committed=read_committed, check_crcs=check_crcs)
        self._parts = _join_small_batches(reader.parts(partition, headers_max))

    def next_records(self) -> list[RawRecord]:
        """Return the next few hundred records, or [] after the last one.

        Raises one of the `DECODING_ERRORS`, also if the broker answered with CORRUPT_MESSAGE.
        """
        for header, part_records, size, is_last_batch in self._parts:
            end = part_records[-1].offset + 1 if part_records else header.last_offset + 1
            if end <= self.position:
                continue

            start = self.position
            self.position = end
            self.leader_epoch = header.leader_epoch
            if part_records:
                self.returned_bytes = size
                self.is_decoded = is_last_batch and end > header.last_offset
                return (
                    part_records
                    if part_records[0].offset >= start
                    else [record for record in part_records if record.offset >= start]
                )
        self.is_decoded = True
        return []


def _join_small_batches(parts: Iterator[_Part]) -> Iterator[_Part]:
    """Merge consecutive parts, because each list has a fixed cost and live producers write tiny batches.

    Parts are only merged if their offsets ascend, because a batch's base offset isn't covered by its
    checksum. If a batch with a corrupt base offset ended a list, the whole list would appear to come before
    the position.
    """
    joined: list[RawRecord] = []
    joined_bytes = 0
    newest: _Part | None = None  # the last part in `joined`
    trailing: _Part | None = None  # a later part with no records, which only advances the position

    def flush() -> Iterator[_Part]:
        nonlocal joined, joined_bytes, newest, trailing
        if newest is not None:
            header, _, _, is_last = newest
            yield header, joined, joined_bytes, is_last
        if trailing is not None:
            yield trailing
        joined, joined_bytes, newest, trailing = [], 0, None, None

    try:
        for part in parts:
            _, found, size, _ = part
            if not found:
                trailing = part
                continue

            fits = (
                len(joined) + len(found) <= _JOINED_RECORDS_MAX and joined_bytes + size <= _JOINED_BYTES_MAX
            )
            if joined and not (fits and joined[-1].offset < found[0].offset):
                yield from flush()

            joined += found
            joined_bytes += size
            newest = part
            trailing = None
            if len(joined) >= _JOINED_RECORDS_MAX or joined_bytes >= _JOINED_BYTES_MAX:
                yield from flush()  # flush now, so that a large batch isn't decoded too far ahead
    except Exception:
        yield from flush()  # the records before a corrupt batch are still good
        raise
    yield from flush()


class _Reader:
    """Reads the record batches on behalf of a `FetchedPartition`.

    The reader doesn't refer back to its owner, because a reference cycle would keep megabytes alive until the
    next garbage collection.
    """

    def __init__(self, data: PartitionData, *, read_committed: bool, check_crcs: bool) -> None:
        self._buffer: Buffer = data.records or b""
        self._read_committed = read_committed
        self._check_crcs = check_crcs
        self._ends_at_damage = data.error_code == ErrorCode.CORRUPT_MESSAGE
        aborted = data.aborted_transactions or []
        self._aborted = sorted(
            ((transaction.first_offset, transaction.producer_id) for transaction in aborted), reverse=True
        )
        self._aborting: set[int] = set()

    def parts(self, partition: TopicPartition, headers_max: int | None) -> Iterator[_Part]:
        """Yield each batch's records in lists of a few hundred, followed by an empty list."""
        for at, header in batches(self._buffer):
            if self._check_crcs:
                validate(self._buffer, at, header)
            is_last = at + header.size >= len(self._buffer)
            if not self._is_hidden(at, header):
                data = record_bytes(self._buffer, at, header)
                for found in decoded(data, header, partition, headers_max):
                    yield header, found, len(data), is_last
            yield header, [], 0, is_last

        if self._ends_at_damage:
            raise CorruptBatch(FOUND_BY_BROKER)

    def _is_hidden(self, at: int, header: BatchHeader) -> bool:
        """Return whether to skip the batch: a control batch or, with read_committed, an aborted one."""
        if self._read_committed and header.has_producer:
            while self._aborted and self._aborted[-1][0] <= header.last_offset:
                self._aborting.add(self._aborted.pop()[1])
            if header.is_control and self._is_abort_marker(at, header):
                self._aborting.discard(header.producer_id)

        if header.is_control:
            return True
        return header.is_transactional and header.producer_id in self._aborting

    def _is_abort_marker(self, at: int, header: BatchHeader) -> bool:
        first = next(records(self._buffer, at, header), None)
        return first is not None and control_type(first) is ControlType.ABORT
