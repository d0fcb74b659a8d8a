"""Steps that pass on only some changes of a table."""

from collections.abc import Iterable, Iterator
from typing import Any, Literal, NamedTuple

from ottla.streams.failures import BufferFull
from ottla.streams.state.pending import PendingChange, PendingStore
from ottla.streams.topology import Process, ProcessorContext, Start

WhenFull = Literal["fail", "emit"]


class Bound(NamedTuple):
    """How many changes a task holds back at most, and what it does with more."""

    max_records: int
    when_full: WhenFull


def suppress(
    store_name: str, wait_ms: int, idle_ms: int | None, bound: Bound | None, *, is_final: bool
) -> Start:
    """Hold back the changes of each key for `wait_ms` after the first one, and then pass on the latest.

    With `is_final`, keys are windows, and the waiting time starts at their end. Time is measured by the
    timestamps of records. When none has arrived for `idle_ms`, it is measured by the clock.
    """

    def start(context: ProcessorContext) -> Process:
        return _Suppression(context, store_name, wait_ms, idle_ms, bound, is_final=is_final).process

    return start


class _Suppression:
    def __init__(
        self,
        context: ProcessorContext,
        store_name: str,
        wait_ms: int,
        idle_ms: int | None,
        bound: Bound | None,
        *,
        is_final: bool,
    ) -> None:
        self._context, self._wait_ms, self._is_final = context, wait_ms, is_final
        self._pending: PendingStore[Any, Any] = context.store(store_name)
        self._store_name, self._bound = store_name, bound
        if bound is not None:
            self._pending.start_counting()
        self._latest = context.saved_time(store_name)
        """The latest timestamp of all records."""
        self._silent_ms = -1
        """How long no record has arrived, or -1 if one arrived since the last call of `_pass_time`."""
        if idle_ms is not None:
            self._idle_ms = idle_ms
            context.call_every(idle_ms, self._pass_time, "wall")

    def process(self, key: Any, change: tuple[Any, Any], timestamp: int) -> None:
        self._latest.ms, self._silent_ms = max(self._latest.ms, timestamp), -1
        if not self._is_final:
            self._pending.put(key, change, timestamp, timestamp, self._context.headers())
        elif key.end_ms > self._pending.closed_ms:
            self._pending.put(key, (change[0], None), key.end_ms, timestamp, self._context.headers())
        self._pass_on(self._pending.until(self._latest.ms - self._wait_ms), timestamp)
        if self._bound is not None:
            self._pass_on(self._excess(self._bound), timestamp)

    def _excess(self, bound: Bound) -> Iterator[tuple[Any, PendingChange[Any]]]:
        """Yield the oldest change while there are too many. The caller removes each. Raises BufferFull."""
        while self._pending.count > bound.max_records:
            if bound.when_full == "fail":
                raise BufferFull(
                    f"{self._store_name} holds back more than {bound.max_records} records. Increase "
                    "max_records of its suppress step."
                )
            yield self._pending.oldest()

    def _pass_on(self, changes: Iterable[tuple[Any, PendingChange[Any]]], now_ms: int) -> None:
        """Forward changes, and remove them from the store."""
        headers = self._context.headers()
        for key, change in changes:
            if change.new is not None or not self._is_final:  # a final result is not a deletion
                self._context.set_headers(change.headers)
                self._context.forward(key, (change.new, change.old), change.timestamp)
            self._pending.remove(key, now_ms)
        self._context.set_headers(headers)

    def _pass_time(self, _: int) -> None:
        """Called every `idle_ms`: continue with the time of the clock if no record has arrived."""
        if self._silent_ms < 0:
            self._silent_ms = 0
            return
        self._silent_ms += self._idle_ms
        now_ms = self._latest.ms + self._silent_ms
        until_ms = now_ms - self._wait_ms
        if any(self._pending.until(until_ms)):
            if self._is_final:
                self._pending.close_windows(until_ms)
            self._pass_on(self._pending.until(until_ms), now_ms)
