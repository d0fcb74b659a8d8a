"""Runs a blocking producer's `on_delivery` callbacks."""

import logging
import queue
import threading
from contextlib import suppress
from typing import Any

from ottla.client.blocking.greenlets import LazyQueue
from ottla.client.producing.deliveries import DeliveryCallback, RecordMetadata, notify
from ottla.protocol.errors import ApiError

_BACKLOG_MAX = 100_000
"""`enqueue` blocks while more than this many callbacks are pending, which keeps memory use bounded."""
_NAME = "ottla.client.on_delivery"
_log = logging.getLogger("ottla.client")


class DeliveryThread:
    """A dedicated thread that runs delivery callbacks in order.

    The callbacks run outside the event loop, so they may block and may call any client.
    """

    _due = LazyQueue[tuple[Any, Any] | None]()
    """The pending callbacks, each paired with its argument. None tells the thread to exit."""

    def __init__(self) -> None:
        self._thread: threading.Thread | None = None
        self._started = threading.Lock()
        """Acquired by the first caller of `prepare`, and never released."""
        self._has_ended = False
        """Whether the thread has exited.

        `Thread.is_alive` is not used, because once a KeyboardInterrupt has interrupted that method, it keeps
        returning False.
        """

    def prepare(self) -> None:
        """Get ready to enqueue a record with a callback, blocking if too many callbacks are pending."""
        if self._started.acquire(blocking=False):
            self._thread = threading.Thread(target=self._run, name=_NAME, daemon=True)
            self._thread.start()
        elif self._due.qsize() > _BACKLOG_MAX:
            self.wait()

    def post(self, on_delivery: DeliveryCallback, result: RecordMetadata | ApiError) -> None:
        self._due.put((on_delivery, result))

    def wait(self) -> None:
        """Wait for the pending callbacks. Inside a callback, return immediately to avoid a deadlock."""
        if self._thread and self._thread.ident is not None and threading.current_thread().name != _NAME:
            # Use a queue rather than an Event, whose internal lock could deadlock a signal handler.
            reached: queue.SimpleQueue[None] = queue.SimpleQueue()
            self._due.put((reached.put, None))
            while not self._has_ended:  # `close` may stop the thread first
                with suppress(queue.Empty):
                    return reached.get(timeout=1)
        return None

    def close(self) -> None:
        """Wait for the pending callbacks, and then stop the thread."""
        self._due.put(None)
        if self._thread and self._thread.is_alive() and threading.current_thread().name != _NAME:
            self._thread.join()

    def _run(self) -> None:
        try:
            for callback, argument in iter(self._due.get, None):
                try:
                    notify(callback, argument)
                except (SystemExit, KeyboardInterrupt):
                    _log.error(
                        "The on_delivery callback can't exit the program, because it runs in a thread."
                    )
        finally:
            self._has_ended = True
