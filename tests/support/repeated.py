"""Repeat a function in a background thread."""

import threading
from collections.abc import Callable
from types import TracebackType
from typing import Self


class Repeated:
    """Calls `step` repeatedly in a thread while the `with` block runs, with pauses of `pause_s` seconds."""

    def __init__(self, step: Callable[[], None], pause_s: float) -> None:
        self._step, self._pause_s = step, pause_s
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._stopping.set()
        self._thread.join()

    @property
    def is_running(self) -> bool:
        """Whether the thread is running. It stops when `step` raises an exception."""
        return self._thread.is_alive()

    def _run(self) -> None:
        while not self._stopping.wait(self._pause_s):
            self._step()
