"""The records that a producer has not written yet, up to `buffer.memory`."""

import asyncio
from collections.abc import Sequence

from ottla.client.core.producer.batch import Batch, record_size
from ottla.client.core.producer.partition_queue import PartitionQueue
from ottla.client.core.producer.producer import ProducerCore
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.ports import current_ports
from ottla.client.producing.deliveries import Deliveries
from ottla.client.producing.partitioners import Partitioners
from ottla.client.producing.sender import Sender
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.protocol.records.records import Header

_RECORD_OVERHEAD = 34
"""Upper bound for a record's fields besides its content, with the sizes of key, value and headers."""
_BYTES_PER_ITERATION = 65_536
"""Bytes to append before other tasks may run, so that they never wait for more than a few milliseconds."""
_TIMESTAMP_MAX = 2**63 - 1


class RecordBuffer:
    """Appends records to the batches of their partitions.

    `append` is a plain method, because a coroutine for each record would take longer. It works until
    `prepare` must wait for something.
    """

    def __init__(
        self,
        settings: ProducerSettings,
        core: ProducerCore,
        partitioners: Partitioners,
        sender: Sender,
        deliveries: Deliveries,
    ) -> None:
        self._settings, self._core, self._partitioners = settings, core, partitioners
        self._sender, self._deliveries = sender, deliveries
        self._wall_s = current_ports().wall_s
        self._bytes_left = 0
        """Bytes that can be appended before `prepare` must be called again."""
        self._now_ms = self._wall_ms = 0
        """Monotonic and wall-clock time of this event-loop iteration."""
        self._allocating = asyncio.Lock()
        """FIFO lock for callers that wait for buffer space."""

    def append(
        self,
        topic: str,
        value: bytes | None,
        key: bytes | None,
        headers: Sequence[Header],
        partition: int | None,
        timestamp_ms: int | None,
    ) -> Batch | None:
        """Add a record to a batch. Returns None if `prepare` must be called before."""
        size = _RECORD_OVERHEAD
        if key is not None:
            size += len(key)
        if value is not None:
            size += len(value)
        if headers:
            _check_headers(headers)
            size = record_size(key, value, headers)
        if size > self._bytes_left or (partitioner := self._partitioners.get(topic)) is None:
            return None
        if timestamp_ms is None:
            timestamp_ms = self._wall_ms
        elif timestamp_ms.__class__ is not int or not 0 <= timestamp_ms <= _TIMESTAMP_MAX:
            _check_timestamp(timestamp_ms)
        self._bytes_left -= size
        if partition is None:
            queue = partitioner.partition(key, size)
        else:
            queue = _chosen_partition(topic, partitioner.partitions, partition)
        batch = queue.open
        if size > batch.room:
            batch = self._core.add_batch(queue, self._now_ms)
            self._sender.wake()
        batch.append(timestamp_ms, key, value, headers, size)
        return batch

    async def prepare(self, topic: str, size: int) -> None:
        """Wait until a record of `size` bytes can be appended.

        Called at least once in each event-loop iteration that appends records.
        """
        self._sender.check_open()
        self._deliveries.raise_failure()
        self._check_size(size)
        if topic not in self._partitioners:
            await self._partitioners.find(topic)
        elif self._bytes_left:
            await asyncio.sleep(0)
        free = self._settings.buffer_memory - self._core.buffered_bytes
        if size > free or self._allocating.locked():
            free = await self._wait_for_memory(size)
            self._sender.check_open()  # it may have been closed meanwhile
        loop = asyncio.get_running_loop()
        self._now_ms, self._wall_ms = int(loop.time() * 1000), int(self._wall_s() * 1000)
        self._bytes_left = min(free, max(size, _BYTES_PER_ITERATION))
        loop.call_soon(self._end_iteration)

    def _end_iteration(self) -> None:
        self._bytes_left = 0

    def _check_size(self, size: int) -> None:
        size += HEADER_SIZE
        most, memory = self._settings.max_request_size, self._settings.buffer_memory
        if size > most:
            larger_than = f"{most}, which is the value of the max.request.size configuration."
        elif size > memory:
            larger_than = "the total memory buffer you have configured with the buffer.memory configuration."
        else:
            return
        text = f"The message is {size} bytes when serialized which is larger than {larger_than}"
        raise ApiError(ErrorCode.MESSAGE_TOO_LARGE, text)

    async def _wait_for_memory(self, size: int) -> int:
        """Wait until `size` bytes of the buffer are free. Returns the number of free bytes."""
        within_ms, memory = self._settings.max_block_ms, self._settings.buffer_memory
        try:
            async with asyncio.timeout(within_ms / 1000), self._allocating:
                while (free := memory - self._core.buffered_bytes) < size:
                    await self._deliveries.wait_for_next()
                return free
        except TimeoutError:
            free = memory - self._core.buffered_bytes
            raise ApiError(
                ErrorCode.REQUEST_TIMED_OUT,
                f"Failed to allocate {size} bytes within the configured max blocking time {within_ms} ms. "
                f"Total memory: {memory} bytes. Available memory: {free} bytes. "
                f"Poolable size: {self._settings.batch_size} bytes",
            ) from None


def _check_headers(headers: Sequence[Header]) -> None:
    for header in headers:
        match header:
            case (str(), bytes() | None):
                continue
        raise TypeError(f"headers is a list of names and bytes, as in [('source', b'ward')], not {header!r}.")


def _check_timestamp(timestamp_ms: int) -> None:
    if not isinstance(timestamp_ms, int):
        raise TypeError(f"timestamp_ms is a number of milliseconds without fraction, not {timestamp_ms!r}.")
    if not 0 <= timestamp_ms <= _TIMESTAMP_MAX:
        raise ValueError(f"timestamp_ms is a number of milliseconds since 1970, not {timestamp_ms}.")


def _chosen_partition(topic: str, queues: Sequence[PartitionQueue], partition: int) -> PartitionQueue:
    if not isinstance(partition, int):
        raise TypeError(f"partition is the number of a partition, not {partition!r}.")
    if not 0 <= partition < len(queues):
        text = f"Partition {partition} of topic {topic} with partition count {len(queues)} is not present."
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, text)
    return queues[partition]
