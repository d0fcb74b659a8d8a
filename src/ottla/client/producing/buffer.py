"""Buffers the records that a producer hasn't written yet, up to `buffer.memory`."""

import asyncio
from collections.abc import Hashable, Iterable, Sequence

from ottla.client.core.producer.appender import (
    Appender,
    Headers,
    as_bytes,
    as_headers,
    buffered_size,
)
from ottla.client.core.producer.batch import Batch, record_size
from ottla.client.core.producer.partition_queue import NO_BATCH, PartitionQueue
from ottla.client.core.producer.partitioner import Partitioner
from ottla.client.core.producer.producer import Failed, ProducerCore
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.core.producer.transactions import Transactions
from ottla.client.producing.deliveries import Deliveries
from ottla.client.producing.inbox import Inbox
from ottla.client.producing.partitioners import Partitioners
from ottla.client.producing.sender import Sender
from ottla.client.runtime.ports import current_ports
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.protocol.records.records import Header

_BYTES_PER_ITERATION = 65_536
"""The number of bytes to append before yielding to the event loop.

This keeps other tasks from waiting for more than a few milliseconds.
"""
_INBOX_BYTES_MAX = 262_144
_TIMESTAMP_MAX = 2**63 - 1
_CheckedRecord = tuple[
    Partitioner[PartitionQueue],
    int | None,
    bytes | None,
    bytes | None,
    Sequence[Header],
    int | None,
    int,
    Hashable | None,
]
"""A validated record, as (partitioner, partition, key, value, headers, timestamp, size, ticket)."""


class RecordBuffer:
    """Appends each record to a batch for its partition.

    The fast path, `appender.append`, is synchronous, because creating a coroutine per record would be slower.
    It draws on a byte allowance that lasts for one event loop iteration. When there is no allowance left,
    `wait_and_append` waits for metadata and buffer space, and then renews the allowance. Records for the same
    topic are appended in call order. Other threads use `offer` instead of `append`.
    """

    def __init__(
        self,
        settings: ProducerSettings,
        core: ProducerCore,
        partitioners: Partitioners,
        sender: Sender,
        deliveries: Deliveries,
        transactions: Transactions | None,
    ) -> None:
        self._transactions = transactions
        self._settings = settings
        self._core = core
        self._partitioners = partitioners
        self._sender = sender
        self.deliveries = deliveries
        self._wall_s = current_ports().wall_s

        self._allowance_max = min(settings.max_request_size, settings.buffer_memory) - HEADER_SIZE
        self._iteration_bytes_left: int | None = None
        """The bytes that may still be appended before yielding to the event loop.

        It is None until the first record in each event loop iteration.
        """
        self._waiting = partitioners.waiting_records
        self._in_order: dict[str, asyncio.Lock] = {}
        """A FIFO lock per topic, which keeps `wait_and_append` calls in order."""
        self._now_ms = 0
        """The monotonic time of the current event loop iteration."""
        self._allocating = asyncio.Lock()
        """A FIFO lock for callers that are waiting for buffer space."""

        self._inbox = Inbox[_CheckedRecord](self._append_all)
        self._is_closed = False
        self.has_new_records = False
        """Whether any task or thread has tried to append a record since `reset_new_records`."""
        self.appender = Appender(partitioners, self._in_order, self._add_batch)

    def offer(
        self,
        topic: str,
        value: bytes | None,
        key: bytes | None,
        headers: Headers,
        partition: int | None,
        timestamp_ms: int | None,
        ticket: Hashable | None,
    ) -> bool:
        """Accept a record from another thread. Returns False if it needs `wait_and_append`."""
        headers = check_record(topic, headers, partition, timestamp_ms)
        partitioner = self._partitioners.get(topic)
        if partitioner is None or self.deliveries.has_failure:
            return False
        if partition is not None and not 0 <= partition < len(partitioner.partitions):
            return False

        key = as_bytes(key)
        value = as_bytes(value)
        size = buffered_size(key, value, headers)
        return self._inbox.put(
            (partitioner, partition, key, value, headers, timestamp_ms, size, ticket), size
        )

    async def wait_and_append(
        self,
        topic: str,
        value: bytes | None,
        key: bytes | None,
        headers: Headers,
        partition: int | None,
        timestamp_ms: int | None,
        ticket: Hashable | None = None,
    ) -> Batch:
        """Add a record to a batch after waiting for earlier calls, metadata and memory. Raises ApiError."""
        self.has_new_records = True
        transaction = self.check_open()
        self.deliveries.raise_failure()

        headers = check_record(topic, headers, partition, timestamp_ms)
        key = as_bytes(key)
        value = as_bytes(value)
        size = buffered_size(key, value, headers)

        try:
            self._check_size(record_size(key, value, headers))
            free = await self._wait_in_order(topic, partition, size)
        except ApiError as error:
            if self._transactions is not None and transaction is not None:
                self._transactions.prevent_commit(transaction, error)
            raise

        self._check_still_open(transaction)
        batch = self._append_all(
            [(self._partitioners[topic], partition, key, value, headers, timestamp_ms, size, ticket)]
        )
        must_yield = not self._is_closed and self._renew_allowance(free, size)
        if must_yield:
            await asyncio.sleep(0)  # yield after appending, so that no later record overtakes this one
        return batch

    def check_open(self, transaction: int | None = None) -> int | None:
        """Raise unless records are being accepted, and return the open transaction's number, if any.

        After any wait, call this again with that number.
        """
        self.check_not_closed()
        return self._check_still_open(transaction)

    def check_not_closed(self) -> None:
        if self._is_closed:
            raise RuntimeError("The producer is closed. Create another one.")

    def disable_fast_path(self) -> None:
        """Force the next record through `wait_and_append`, since the fast paths don't check the state."""
        self.appender.bytes_left = 0
        self._inbox.close()

    def reset_new_records(self) -> None:
        """Reset `has_new_records`. Calls that are still waiting to append count as new."""
        self.disable_fast_path()  # the fast paths don't set the flag
        self.has_new_records = bool(self._waiting)

    def halt(self, failure: Failed) -> None:
        """Fail all later records in a failed batch's partition.

        Call this from `deliveries.on_outcome`, before those records are sent.
        """
        self._core.halt(failure)

    def drain_inbox(self) -> None:
        """Append the records that `offer` has accepted."""
        self._inbox.drain()

    async def close(self) -> None:
        """Reject new records, and wait for any calls that are already appending one."""
        self._is_closed = True
        self.disable_fast_path()
        for lock in list(self._in_order.values()):
            async with lock:
                pass

    def _check_still_open(self, transaction: int | None) -> int | None:
        self._sender.check_open()
        return None if self._transactions is None else self._transactions.check_open(transaction)

    def _append_all(self, records: Iterable[_CheckedRecord]) -> Batch:
        """Append the records, and return the batch that holds the last one."""
        self._now_ms = int(asyncio.get_running_loop().time() * 1000)
        self.appender.wall_ms = wall_ms = int(self._wall_s() * 1000)
        batch = NO_BATCH
        for partitioner, partition, key, value, headers, timestamp_ms, size, ticket in records:
            queue = (
                partitioner.partition(key, size) if partition is None else partitioner.partitions[partition]
            )
            batch = queue.open if size <= queue.open.room else self._add_batch(queue)
            batch.append(wall_ms if timestamp_ms is None else timestamp_ms, key, value, headers, size)
            if ticket is not None:
                batch.tickets.append((batch.count - 1, ticket))
        return batch

    def _add_batch(self, queue: PartitionQueue) -> Batch:
        self._sender.wake()
        return self._core.add_batch(queue, self._now_ms)

    async def _wait_in_order(self, topic: str, partition: int | None, size: int) -> int:
        """Wait up to `max_block_ms` for earlier calls, metadata and memory. Returns the free bytes."""
        if not self._waiting and self._partitioners.knows(topic, partition):
            free = self._settings.buffer_memory - self._core.buffered_bytes
            if size <= free:
                return free

        now_s = asyncio.get_running_loop().time
        deadline_s = now_s() + self._settings.max_block_ms / 1000
        if topic not in self._waiting:
            self._in_order[topic] = asyncio.Lock()
        self._waiting[topic] += 1

        try:
            async with self._in_order[topic]:  # earlier calls have earlier deadlines
                if not self._partitioners.knows(topic, partition):
                    await self._partitioners.find(topic, partition, deadline_s)
                free = self._settings.buffer_memory - self._core.buffered_bytes
                if size > free or self._allocating.locked():
                    free = await self._wait_for_memory(size, deadline_s)
                return free
        finally:
            self._waiting[topic] -= 1
            if not self._waiting[topic]:
                del self._waiting[topic], self._in_order[topic]

    def _renew_allowance(self, free: int, size: int) -> bool:
        """Renew the allowance after appending `size` bytes, and return whether to yield to other tasks."""
        assert size <= free, "a record is appended only if the buffer has room for it"
        self._inbox.open(min(free - size, self._allowance_max, _INBOX_BYTES_MAX))
        if self._iteration_bytes_left is None:
            self._iteration_bytes_left = _BYTES_PER_ITERATION
            asyncio.get_running_loop().call_soon(self._end_iteration)

        remaining = self._iteration_bytes_left + self.appender.bytes_left - size
        self.appender.bytes_left = max(0, min(free - size, remaining, self._allowance_max))
        self._iteration_bytes_left = remaining - self.appender.bytes_left
        return remaining < 0

    def _end_iteration(self) -> None:
        self.appender.bytes_left = 0
        self._iteration_bytes_left = None

    def _check_size(self, size: int) -> None:
        size += HEADER_SIZE
        request_max = self._settings.max_request_size
        memory = self._settings.buffer_memory

        if size > request_max:
            larger_than = f"{request_max}, which is the value of the max.request.size configuration."
        elif size > memory:
            larger_than = "the total memory buffer you have configured with the buffer.memory configuration."
        else:
            return
        text = f"The message is {size} bytes when serialized which is larger than {larger_than}"
        raise ApiError(ErrorCode.MESSAGE_TOO_LARGE, text)

    async def _wait_for_memory(self, size: int, deadline_s: float) -> int:
        """Wait until the buffer has `size` bytes free, and return the number of free bytes."""
        within_ms = self._settings.max_block_ms
        memory = self._settings.buffer_memory
        try:
            async with asyncio.timeout_at(deadline_s), self._allocating:
                while (free := memory - self._core.buffered_bytes) < size:
                    await self.deliveries.wait_for_next()
                return free
        except TimeoutError:
            free = memory - self._core.buffered_bytes
            raise ApiError(
                ErrorCode.REQUEST_TIMED_OUT,
                f"Failed to allocate {size} bytes within the configured max blocking time {within_ms} ms. "
                f"Total memory: {memory} bytes. Available memory: {free} bytes. "
                f"Poolable size: {self._settings.batch_size} bytes",
            ) from None


def check_record(
    topic: str, headers: Headers, partition: int | None, timestamp_ms: int | None
) -> Sequence[Header]:
    """Validate a record's arguments, and return a copy of its headers. Raises TypeError, ValueError."""
    if not isinstance(topic, str):
        raise TypeError(f"topic must be a string or a Topic, not {type(topic).__name__}.")
    if partition is not None and not isinstance(partition, int):
        raise TypeError(f"partition must be a partition number, not {partition!r}.")
    if timestamp_ms is not None:
        _check_timestamp(timestamp_ms)
    return as_headers(headers)


def _check_timestamp(timestamp_ms: int) -> None:
    if not isinstance(timestamp_ms, int):
        raise TypeError(f"timestamp_ms must be a whole number of milliseconds, not {timestamp_ms!r}.")
    if not 0 <= timestamp_ms <= _TIMESTAMP_MAX:
        raise ValueError(f"timestamp_ms must be in milliseconds since 1970, not {timestamp_ms}.")
