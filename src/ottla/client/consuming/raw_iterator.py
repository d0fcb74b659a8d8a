"""Iterates over undecoded records, for topics that have no key or value types.

This is a class because an asynchronous generator is slower.
"""

from collections.abc import Callable, Coroutine
from typing import Any, final


@final
class RawIterator:
    """Pops records from a `RecordQueue`. It runs on the event loop, so it doesn't need a lock."""

    def __init__(self, queue: Any, wait: Callable[[], Coroutine[Any, Any, object]]) -> None:
        """`wait` must return once the queue has records."""
        self._queue = queue
        self._runs = queue.runs
        self._wait = wait
        self._yielder = queue.yielder
        self._now_s = queue.yielder.now_s

    def __aiter__(self) -> "RawIterator":
        return self

    async def __anext__(self) -> Any:
        if self._now_s() >= self._yielder.due_s:
            await _Delegate(self._yielder.yield_if_due())
        while not (self._queue.is_open and self._runs):
            await _Delegate(self._wait())
        return self._pop()

    def _pop(self) -> Any:
        run = self._runs[0]
        self._queue.held = record = run.popleft()
        if not run:
            self._runs.popleft()
        return record


@final
class _Delegate:
    """A wrapper for awaiting a coroutine from compiled code.

    Without it, compiled code would cancel the coroutine with a form of `throw` that Python 3.12 deprecates.
    """

    def __init__(self, coroutine: Coroutine[Any, Any, object]) -> None:
        self._coroutine = coroutine

    def __await__(self) -> Any:
        return self

    def __next__(self) -> Any:
        return self._coroutine.send(None)

    def throw(self, kind: Any, error: Any = None, traceback: Any = None) -> Any:
        return self._coroutine.throw(kind if error is None else error)

    def close(self) -> None:
        self._coroutine.close()
