"""A blocking wrapper around a source task, for synchronous `run` methods and threaded callbacks."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import CancelledError, Future
from contextlib import contextmanager
from threading import Event, Lock
from typing import Any, TypeVar

from ottla.connect.api.errors import ConnectError, TaskStopped
from ottla.connect.api.records import Position, SourceRecord
from ottla.connect.api.task import SourceTask

Result = TypeVar("Result")


class BlockingTask:
    """The synchronous version of `SourceTask`. Use it from any thread except the event loop's.

    Its methods raise TaskStopped when the task stops.

    Java: `SourceTaskContext`.

    Example:
        ```python
        class Sensors(Source):
            port: int
            topic: str

            def run(self) -> None:
                with subscribe(self.port, self.on_message) as subscription:
                    while not self.blocking.wait_for_stop(timeout_ms=1000):
                        if not subscription.is_connected:
                            raise Retry("The sensors are not connected.")

            def on_message(self, text: str) -> None:
                self.blocking.send(SourceRecord(topic=self.topic, value=text))
        ```
    """

    def __init__(self, task: SourceTask) -> None:
        self._task = task
        self._loop = running_loop()
        self._stopped = Event()
        self._lock = Lock()
        self._calls: set[Future[Any]] = set()

    def enqueue(self, record: SourceRecord, on_durable: Callable[[], object] | None = None) -> None:
        """Add a record to the buffer. `on_durable` is called in the event loop, and must not block."""
        self._call(self._task.enqueue, record, on_durable)

    def send(self, record: SourceRecord) -> None:
        """Write a record, and block until it is durable."""
        self._call(self._task.send, record)

    def offer(self, record: SourceRecord) -> bool:
        """Like `send`, but raise DataError if the record is invalid.

        Returns whether the record was written.
        """
        return self._call(self._task.offer, record)

    def advance(self, partition: Position, offset: Position | None) -> None:
        """Set the offset of a source partition without writing a record.

        If `offset` is None, delete the offset.
        """
        self._call(self._task.advance, partition, offset)

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """With exactly-once delivery, write all records in the `with` block atomically."""
        block = self._task.transaction()
        self._call(block.__aenter__)
        try:
            yield
        except BaseException:
            aborted = ConnectError("The block has failed.")
            self._call(block.__aexit__, ConnectError, aborted, None)
            raise
        self._call(block.__aexit__, None, None, None)

    def wait_for_stop(self, timeout_ms: int | None = None) -> bool:
        """Wait for the task to stop. Returns True if it stopped, or False on timeout."""
        return self._stopped.wait(None if timeout_ms is None else timeout_ms / 1000)

    def stop(self) -> None:
        """Make all pending and later calls raise TaskStopped. Only the worker calls this method.

        :meta private:
        """
        with self._lock:
            self._stopped.set()
            calls = list(self._calls)
        for call in calls:
            call.cancel()

    def _call(self, method: Callable[..., Awaitable[Result]], *arguments: Any) -> Result:
        async def call() -> Result:
            return await method(*arguments)

        if self._loop is None or running_loop() is self._loop:
            raise ConnectError("In an `async` method, use `await self.task...` instead of `self.blocking`.")

        with self._lock:
            if self._stopped.is_set():
                raise TaskStopped
            future = asyncio.run_coroutine_threadsafe(call(), self._loop)
            self._calls.add(future)

        try:
            return future.result()
        except CancelledError:
            raise TaskStopped from None
        finally:
            with self._lock:
                self._calls.remove(future)


def running_loop() -> asyncio.AbstractEventLoop | None:
    """Return the event loop that is running in this thread, or None."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None
