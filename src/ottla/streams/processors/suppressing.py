"""The `suppress` step, which buffers a table's updates and forwards only some of them."""

from collections.abc import Iterable, Iterator
from typing import Any, Literal, NamedTuple

from ottla.streams.processors.idling import IdleTimer
from ottla.streams.processors.tables import release_changes
from ottla.streams.state.stores.pending import PendingChange, PendingStore
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.topology.failures import BufferFull
from ottla.streams.topology.graph import ProcessorContext, ProcessorFactory, RecordHandler

WhenFull = Literal["fail", "emit"]


class BufferConfig(NamedTuple):
    """The limits of a task's suppression buffer, and what happens when the buffer is full."""

    max_records: int | None
    max_bytes: int | None
    when_full: WhenFull

    @property
    def has_limit(self) -> bool:
        return self.max_records is not None or self.max_bytes is not None

    def exceeded_by(self, records: int, size_bytes: int) -> Literal["records", "bytes"] | None:
        """Return which limit is exceeded, if any."""
        if self.max_records is not None and records > self.max_records:
            return "records"
        return "bytes" if self.max_bytes is not None and size_bytes > self.max_bytes else None


def suppress(
    store_name: str, wait_ms: int, idle_ms: int | None, buffer: BufferConfig, *, is_final: bool
) -> ProcessorFactory:
    """Buffer each key's updates for `wait_ms` after the first one, and then emit the latest.

    With `is_final`, the keys are windows, and the wait starts when the window ends. Time is measured by
    record timestamps, but advances with the wall clock once no record has arrived for `idle_ms`.
    """

    def start(context: ProcessorContext) -> RecordHandler:
        return _Suppression(context, store_name, wait_ms, idle_ms, buffer, is_final=is_final).process

    return start


class _Suppression:
    def __init__(
        self,
        context: ProcessorContext,
        store_name: str,
        wait_ms: int,
        idle_ms: int | None,
        buffer: BufferConfig,
        *,
        is_final: bool,
    ) -> None:
        self._context = context
        self._wait_ms = wait_ms
        self._is_final = is_final
        self._pending: PendingStore[Any, Any] = context.store(store_name)
        self._store_name = store_name
        self._buffer = buffer
        if buffer.has_limit:
            self._pending.start_counting()

        self._latest = context.saved_time(store_name)
        """The latest timestamp of any record."""
        self._idle = IdleTimer(context, idle_ms, self._latest, self._on_idle, self._held_ms)
        self._release = release_changes(context, *self._pending.serdes)

    def process(self, key: Any, change: tuple[Any, Any], timestamp: int) -> None:
        self._latest.ms = max(self._latest.ms, timestamp)
        self._idle.reset()

        if not self._is_final:
            self._pending.put(key, change, timestamp, timestamp, self._context.headers())
        elif key.end_ms > self._pending.closed_ms:
            self._pending.put(key, (change[0], None), key.end_ms, timestamp, self._context.headers())
        else:
            self._context.drop()
            self._context.pass_late(key, change[0], timestamp)

        self._emit(self._pending.until(self._latest.ms - self._wait_ms), timestamp)
        if self._buffer.has_limit:
            self._emit(self._excess(), timestamp)

    def _excess(self) -> Iterator[tuple[bytes, PendingChange]]:
        """Yield the oldest change for as long as the buffer is full.

        The caller must remove each yielded change. Raises BufferFull.
        """
        while unit := self._buffer.exceeded_by(*self._pending.size):
            if self._buffer.when_full == "fail":
                limit = self._buffer.max_records if unit == "records" else self._buffer.max_bytes
                raise BufferFull(
                    f"{self._store_name} has buffered more than {limit} {unit}. Increase max_{unit} on its "
                    "suppress step."
                )
            yield self._pending.oldest()

    def _emit(self, changes: Iterable[tuple[bytes, PendingChange]], now_ms: int) -> None:
        """Forward changes, and remove them from the store."""
        headers = self._context.headers()
        for key, change in changes:
            if change.new is not None or not self._is_final:  # never emit a deletion as a final result
                self._context.set_headers(change.headers)
                self._release(key, change.new, change.old, change.timestamp)
            self._pending.remove(key, now_ms)
        self._context.set_headers(headers)

    def _held_ms(self) -> int:
        """Return the end of the oldest pending window, or of the oldest change's time limit."""
        for _, oldest in self._pending.until(TIME_MAX - 1):
            return oldest.start_ms if self._is_final else oldest.start_ms + self._wait_ms
        return TIME_MAX

    def _on_idle(self, now_ms: int) -> None:
        until_ms = now_ms - self._wait_ms
        if any(self._pending.until(until_ms)):
            if self._is_final:
                self._pending.close_windows(until_ms)
            self._emit(self._pending.until(until_ms), now_ms)
