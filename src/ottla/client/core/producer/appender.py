"""The producer's fast path, which appends a record immediately if it has nothing to wait for."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, final

from ottla.client.core.producer.batch import Batch, record_size
from ottla.client.core.producer.partition_queue import PartitionQueue
from ottla.client.core.producer.partitioner import Partitioner
from ottla.protocol.records.records import Header

_USUAL_TIMESTAMPS_END: Final = 2**61
"""Compiled code can compare numbers up to this size without allocating objects."""
_RECORD_OVERHEAD: Final = 34
"""An upper bound on a record's encoding overhead, including the key, value and header length fields."""
_HEADERS_EXPECTED: Final = (
    "headers must be a list of (name, value) pairs or a dict, such as {'source': 'ward'}."
)
Headers = Sequence[tuple[str, bytes | str | None]] | Mapping[str, bytes | str | None]
"""The forms in which an application can pass headers."""


@final
class Appender:
    """The fast path for appending records.

    `RecordBuffer` configures the appender, and handles any records that the appender declines.
    """

    def __init__(
        self,
        partitioners: dict[str, Partitioner[PartitionQueue]],
        waiting: dict[str, Any],
        add_batch: Callable[[PartitionQueue], Batch],
    ) -> None:
        """`waiting` contains the topics that still have earlier records waiting to be appended."""
        self._partitioners = partitioners
        self._waiting = waiting
        self._add_batch = add_batch
        self.bytes_left = 0
        """The number of bytes that may still be appended.

        This never exceeds the size limits, so `append` doesn't need to check them.
        """
        self.wall_ms = 0
        """The timestamp to use for records that don't specify one."""

    def append(
        self,
        topic: object,
        value: object,
        key: object,
        headers: Any,
        partition: object,
        timestamp_ms: object,
    ) -> Batch | None:
        """Add a record to a batch.

        Returns None if the record has to wait, or if its arguments need full validation.
        """
        if not isinstance(topic, str) or topic in self._waiting:
            return None

        key = as_bytes(key)
        value = as_bytes(value)
        headers = as_headers(headers)
        if timestamp_ms is None:
            timestamp = self.wall_ms
        elif isinstance(timestamp_ms, int) and 0 <= timestamp_ms < _USUAL_TIMESTAMPS_END:
            timestamp = timestamp_ms
        else:
            return None

        size = buffered_size(key, value, headers)
        partitioner = self._partitioners.get(topic)
        if size > self.bytes_left or partitioner is None:
            return None

        if partition is None:
            queue = partitioner.partition(key, size)
        elif isinstance(partition, int) and 0 <= partition < len(partitioner.partitions):
            queue = partitioner.partitions[partition]
        else:
            return None

        self.bytes_left -= size
        batch = queue.open if size <= queue.open.room else self._add_batch(queue)
        batch.append(timestamp, key, value, headers, size)
        return batch

    def append_all(self, records: Iterator[Any]) -> Any:
        """Append each `EncodedRecord`.

        Returns the first record that must wait, or None if all were appended.
        """
        for record in records:
            topic, partition_hash, key, value, timestamp_ms, headers = record
            partition = None
            if partition_hash is not None:
                if topic not in self._partitioners:
                    return record
                partition = partition_hash % len(self._partitioners[topic].partitions)
            if self.append(topic, value, key, headers, partition, timestamp_ms) is None:
                return record
        return None


def as_bytes(data: Any) -> bytes | None:
    """Convert a serde's result to immutable bytes. Raises TypeError."""
    if data is None or isinstance(data, bytes):
        return data
    if isinstance(data, bytearray | memoryview) or _is_array_of_bytes(data):
        return bytes(data)
    raise TypeError(f"A serde must return bytes or None, not {type(data).__name__}.")


def _is_array_of_bytes(data: Any) -> bool:
    """Return whether `data` is a byte buffer, such as an Arrow buffer.

    NumPy numbers are buffers too, but they don't count.
    """
    try:
        view = memoryview(data)
    except (TypeError, ValueError):
        return False
    return view.itemsize == 1 and view.ndim == 1


def as_headers(headers: object) -> Sequence[Header]:
    """Copy the headers into a sequence of (name, value) tuples. Raises TypeError."""
    if not headers:
        return ()
    if isinstance(headers, list | tuple):  # reject iterators, which validation would exhaust
        return [_as_header(header) for header in headers]
    if isinstance(headers, Mapping):
        return [_as_header(header) for header in headers.items()]
    raise TypeError(_HEADERS_EXPECTED)


def _as_header(header: object) -> Header:
    if isinstance(header, tuple | Sequence) and len(header) == 2:  # checking for tuple first is faster
        name = header[0]
        content = header[1]
        if isinstance(name, str) and (content is None or isinstance(content, bytes)):
            return name, content
        if isinstance(name, str) and isinstance(content, str) and not isinstance(header, str):
            return name, content.encode()
    raise TypeError(_HEADERS_EXPECTED)


def buffered_size(key: bytes | None, value: bytes | None, headers: Sequence[Header]) -> int:
    """Return the buffer space that a record takes up, as a cheap upper bound on `record_size`."""
    if headers:
        return record_size(key, value, headers)
    return _RECORD_OVERHEAD + (0 if key is None else len(key)) + (0 if value is None else len(value))
