"""Decodes the batches in a share fetch, without keeping too many decompressed bytes in memory."""

from itertools import chain

from ottla.client.core.consumer.decoding import decoded
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import BatchHeader, validate
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.records import record_bytes


class ShareBatch:
    """One batch, which can be decoded a second time when its records are delivered.

    A share consumer must know every record's offset as soon as it is fetched, to renew its lock and to
    acknowledge gaps. Beyond `DECODED_BYTES_MAX`, it therefore queues records without their content.
    """

    def __init__(self, partition: TopicPartition, buffer: Buffer, at: int, header: BatchHeader) -> None:
        self._partition = partition
        self._buffer = buffer
        self._at = at
        self._header = header
        self._by_offset: dict[int, RawRecord] = {}

    @property
    def is_in_memory(self) -> bool:
        """Whether `with_content` can return a record without decompressing the batch."""
        return bool(self._by_offset)

    def decode(self) -> tuple[list[RawRecord], int]:
        """Return the records and their uncompressed size. Raises one of the `DECODING_ERRORS`."""
        validate(self._buffer, self._at, self._header)
        data = record_bytes(self._buffer, self._at, self._header)
        return [*chain(*decoded(data, self._header, self._partition))], len(data)

    def with_content(self, record: RawRecord) -> RawRecord:
        """Restore the content of a record from `without_content`."""
        if not self._by_offset:
            self._by_offset = {whole.offset: whole for whole in self.decode()[0]}
        whole = self._by_offset[record.offset]
        return record._replace(key=whole.key, value=whole.value, headers=whole.headers)


def without_content(record: RawRecord) -> RawRecord:
    return record._replace(key=None, value=None, headers=())
