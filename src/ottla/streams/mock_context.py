"""Contexts for tests of one processor, without an application (`MockProcessorContext`)."""

from collections.abc import Sequence
from datetime import timedelta
from typing import Any, Literal

from ottla.protocol.records.records import Header
from ottla.streams.context import BaseContext, Context, OutKey, OutValue, ValuesContext
from ottla.streams.processor_stores import ProcessorStore
from ottla.streams.state.expiring import ExpiringStore
from ottla.streams.state.key_value import log_nothing
from ottla.streams.state.storage import MemoryStorage
from ottla.streams.subjects import changelog_of
from ottla.streams.timers import TimerCallback, Timers
from ottla.streams.windows import milliseconds


class _MockTask:
    """Keeps the stores, timers and results of one processor."""

    def __init__(self, stores: Sequence[ProcessorStore[Any]], headers: Sequence[Header]) -> None:
        for each in stores:
            changelog_of("mock", each.definition).register_blocking()
        self.stores = {each.name: each.definition.create(MemoryStorage(), log_nothing) for each in stores}
        self.timers, self._headers = Timers(), headers
        self.forwarded: list[tuple[Any, Any, int]] = []

    def forward(self, key: Any, value: Any, timestamp: int) -> None:
        self.forwarded.append((key, value, timestamp))

    def store(self, name: str) -> Any:
        if name not in self.stores:
            raise ValueError(f"The context has no store {name!r}. Pass the store when you create it.")
        return self.stores[name]

    def headers(self) -> Sequence[Header]:
        return self._headers

    def call_every(self, interval_ms: int, function: TimerCallback, clock: Literal["wall", "stream"]) -> None:
        self.timers.add(interval_ms, interval_ms, function)


class _BaseMock(BaseContext):
    def __init__(self, *stores: ProcessorStore[Any], headers: Sequence[Header] = ()) -> None:
        self._mock = _MockTask(stores, headers)
        super().__init__(self._mock)
        self.forwarded = self._mock.forwarded
        """Key, value and timestamp of all records that the processor has passed on."""

    def advance(self, duration: timedelta) -> None:
        """Increase `timestamp`, delete expired keys, and call the timers of both clocks that are due."""
        self.timestamp += milliseconds(duration)
        for store in self._mock.stores.values():
            if isinstance(store, ExpiringStore):
                store.expire(self.timestamp)
        self._mock.timers.run(self.timestamp)


class MockContext(_BaseMock, Context[OutKey, OutValue]):
    """A `Context` with empty stores in memory, which collects the results. Its time starts at 0."""


class MockValuesContext(_BaseMock, ValuesContext[OutValue]):
    """Like `MockContext`, for processors of `process_values`. Set `key` before you call `process`."""
