"""A batch of records that the producer collects and sends."""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, final

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import (
    HEADER_SIZE,
    LOG_OVERHEAD,
    MAGIC,
    NO_PRODUCER_EPOCH,
    NO_PRODUCER_ID,
    TRANSACTIONAL_FLAG,
    BatchHeader,
)
from ottla.protocol.records.batch_builder import assemble
from ottla.protocol.records.compression import Codec, compress
from ottla.protocol.records.record_encoding import put_record
from ottla.protocol.records.records import Header, records

EncodedRecord = tuple[str, int | None, bytes | None, bytes | None, int, Sequence[Header]]
"""See `Producer.enqueue_all`. This is a plain tuple because a NamedTuple takes several times as long to
create."""
_RECORD_OVERHEAD_MAX: Final = 21
"""An upper bound on the size of a record's fields, excluding its content
(`DefaultRecord.MAX_RECORD_OVERHEAD`)."""


@dataclass(slots=True)
class ProducerIdentity:
    """A producer id and epoch, along with the next sequence number for each partition."""

    id: int
    epoch: int
    sequences: dict[TopicPartition, int] = field(default_factory=dict)


@final
class Batch:
    """Encoded records for one partition. Times are in milliseconds on a monotonic clock.

    Records are encoded as they are appended, so the batch doesn't keep an object for each one. If the caller
    needs a record's result, it attaches a ticket, which can be any object that identifies the record.
    """

    def __init__(self, partition: TopicPartition, created_ms: int, size_max: int) -> None:
        """`size_max` is the batch's maximum size in bytes."""
        self.partition = partition
        self.created_ms = created_ms
        self._size_max = size_max
        self.room = size_max - HEADER_SIZE
        """A lower bound on the bytes that can still be added. It is negative if the batch holds one oversized
        record."""
        self.number = 0
        """The batch's serial number within the producer. Both halves of a split batch keep this number."""
        self.count = 0
        """The number of records in the batch."""
        self.tickets: list[tuple[int, Hashable]] = []
        """The tickets, each paired with its record's index in the batch."""
        self.awaited = False
        """Whether the application is waiting for a record's result, in which case the batch is due
        immediately."""

        self.attempts = 0
        self.not_before_ms = 0
        self.sequence = -1
        """The first record's sequence number, which stays the same across retries.

        It is -1 before the first attempt.
        """
        self.identity: ProducerIdentity | None = None

        self._records = bytearray()
        self._compressed: Any = None
        self._base_timestamp = self._max_timestamp = 0

    @property
    def size(self) -> int:
        """An upper bound on the uncompressed size in bytes."""
        return self._size_max - self.room

    def append(
        self, timestamp: int, key: bytes | None, value: bytes | None, headers: Sequence[Header], size: int
    ) -> None:
        """Encode a record of at most `size` bytes. `timestamp` is wall-clock time in milliseconds."""
        assert not self.attempts, "a batch can't grow once it has been sent"
        index = self.count
        if not index:
            self._base_timestamp = self._max_timestamp = timestamp
        elif timestamp > self._max_timestamp:
            self._max_timestamp = timestamp
        put_record(self._records, timestamp - self._base_timestamp, index, key, value, headers)
        self.count = index + 1
        self.room -= size

    def compress(self, codec: Codec, level: int | None) -> None:
        """Compress the records once, for reuse by every attempt. This may run in another thread."""
        if self._compressed is None:
            self._compressed = compress(codec, self._records, level)

    def encode(self, codec: Codec, *, transactional: bool = False) -> bytearray:
        """Return the batch in Kafka's format. `compress` must have been called with the same codec."""
        assert self._compressed is not None, "the records are compressed first"
        return assemble(self._header(codec | (TRANSACTIONAL_FLAG if transactional else 0)), self._compressed)

    def split(self) -> "tuple[Batch, Batch]":
        """Split the batch in two, after the broker has rejected it as too large."""
        assert self.count > 1, "both halves have records"
        first, second = [Batch(self.partition, self.created_ms, self._size_max) for _ in range(2)]
        first.number = second.number = self.number
        middle = self.count // 2

        header = self._header(Codec.NONE)
        for record in records(assemble(header, self._records), 0, header):
            half = first if record.offset < middle else second
            size = record_size(record.key, record.value, record.headers)
            half.append(record.timestamp, record.key, record.value, record.headers, size)

        for index, ticket in self.tickets:
            if index < middle:
                first.tickets.append((index, ticket))
            else:
                second.tickets.append((index - middle, ticket))
        return first, second

    def _header(self, attributes: int) -> BatchHeader:
        identity = self.identity
        return BatchHeader(
            base_offset=0,
            length=HEADER_SIZE + len(self._records) - LOG_OVERHEAD,  # the uncompressed length
            leader_epoch=-1,
            magic=MAGIC,
            crc=0,
            attributes=attributes,
            last_offset_delta=self.count - 1,
            base_timestamp=self._base_timestamp,
            max_timestamp=self._max_timestamp,
            producer_id=NO_PRODUCER_ID if identity is None else identity.id,
            producer_epoch=NO_PRODUCER_EPOCH if identity is None else identity.epoch,
            base_sequence=self.sequence,
            record_count=self.count,
        )


def record_size(key: bytes | None, value: bytes | None, headers: Sequence[Header]) -> int:
    """Return an upper bound on a record's size in bytes (`DefaultRecord.recordSizeUpperBound`)."""
    size = _RECORD_OVERHEAD_MAX
    size += 1 if key is None else len(key) + _varint_size(len(key))
    size += 1 if value is None else len(value) + _varint_size(len(value))
    size += _varint_size(len(headers))
    for header in headers:
        name_size = len(header[0].encode())
        content = header[1]
        size += _varint_size(name_size) + name_size
        size += 1 if content is None else len(content) + _varint_size(len(content))
    return size


def _varint_size(value: int) -> int:
    return max(1, ((2 * value).bit_length() + 6) // 7)
