"""Mock contexts for testing a processor on its own, like Java's `MockProcessorContext`."""

from collections.abc import Mapping, Sequence
from datetime import timedelta
from traceback import walk_stack
from typing import Any

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.protocol.records.records import Header
from ottla.streams.dsl import GlobalTable, Table
from ottla.streams.processor_api.context import (
    BaseContext,
    Clock,
    Context,
    K,
    OutKey,
    OutValue,
    TableReader,
    V,
    ValuesContext,
)
from ottla.streams.processor_api.stores import ProcessorStore
from ottla.streams.state.backends.storage import MemoryStorage
from ottla.streams.state.stores.expiring import ExpiringStore
from ottla.streams.state.stores.key_value import Timestamped, log_nothing
from ottla.streams.state.window_definitions import milliseconds
from ottla.streams.topology.subjects import changelog_of
from ottla.streams.topology.timers import Timer, TimerCallback, Timers


class _MockTask:
    """Stands in for a task, holding one processor's current record, stores, timers and results."""

    only_writes = False
    shared_stores = ()

    def __init__(self, stores: Sequence[ProcessorStore[Any]]) -> None:
        for store in stores:
            changelog_of("mock", store.definition).register_blocking()
        self.stores = {store.name: store.definition.create(MemoryStorage(), log_nothing) for store in stores}
        self.timers = Timers()
        self.now_ms = 0
        self.current: RawRecord = ConsumerRecord("input", 0, 0, 0, None, None, ())
        self.forwarded: list[tuple[Any, Any, int]] = []
        self.forwarded_headers: list[list[Header]] = []

    @property
    def partition(self) -> int:
        return self.current.partition

    def record(self) -> RawRecord:
        return self.current

    def forward(self, key: Any, value: Any, timestamp: int) -> None:
        self.forwarded.append((key, value, timestamp))
        self.forwarded_headers.append(list(self.current.headers))

    def store(self, name: str) -> Any:
        if name not in self.stores:
            raise ValueError(f"The context has no store {name!r}. Pass the store when you create it.")
        return self.stores[name]

    def headers(self) -> Sequence[Header]:
        return self.current.headers

    def set_headers(self, headers: Sequence[Header]) -> None:
        self.current = self.current._replace(headers=tuple(headers))

    def call_every(self, interval_ms: int, function: TimerCallback, clock: Clock) -> Timer:
        return self.timers.add(self.now_ms + interval_ms, interval_ms, function)

    def timer_result_ms(self) -> int:
        return self.now_ms


class _BaseMock(BaseContext):
    def __init__(
        self,
        *stores: ProcessorStore[Any],
        tables: Mapping[Any, Mapping[Any, Any]] | None = None,
        headers: Sequence[Header] = (),
    ) -> None:
        """`tables` maps each `Table` or `GlobalTable` that the processor reads to a dict of its values."""
        self._mock = _MockTask(stores)
        self._tables = tables or {}
        self._mock.set_headers(headers)
        super().__init__(self._mock)
        self.forwarded = self._mock.forwarded
        """The key, value and timestamp of every record that the processor has forwarded."""
        self.forwarded_headers = self._mock.forwarded_headers
        """The headers of each record in `forwarded`."""

    def _has_started(self) -> bool:
        # A test calls its processor directly, so only the stack shows that `process` is running.
        callers = (frame.f_code for frame, _ in walk_stack(None))
        return self._is_in_timer or any(
            code.co_name == "process" and code.co_varnames[:1] == ("self",) for code in callers
        )

    def set_record(
        self, *, topic: str = "input", partition: int = 0, offset: int = 0, headers: Sequence[Header] = ()
    ) -> None:
        """Set the topic, partition, offset and headers that the processor sees in its next calls."""
        self._mock.current = ConsumerRecord(topic, partition, offset, 0, None, None, tuple(headers))

    def table(self, table: Table[K, V] | GlobalTable[K, V]) -> TableReader[K, V]:
        """Return a live view of the dictionary that was passed for this table in `tables`."""
        if table not in self._tables:
            raise ValueError("The context has no such table. Pass its values: tables={table: {key: value}}.")
        values = self._tables[table]
        return TableReader(lambda key: Timestamped(values[key], 0) if key in values else None)

    def advance(self, duration: timedelta) -> None:
        """Increase `timestamp`, delete expired keys, and call the due stream-time and wall-clock timers."""
        self.timestamp += milliseconds(duration)
        self._mock.now_ms = self.timestamp

        for store in self._mock.stores.values():
            if isinstance(store, ExpiringStore):
                store.expire(self.timestamp)

        record = self._mock.current
        self._mock.set_headers(())  # as in an application, timers have no headers
        try:
            self._mock.timers.run(self.timestamp)
        finally:
            self._mock.current = record


class MockContext(_BaseMock, Context[OutKey, OutValue]):
    """A `Context` that collects forwarded records, and starts at time 0 with empty in-memory stores.

    Java: `MockProcessorContext`.

    Example:
        ```
        context = MockContext(silent_checks, tables={beds: {"ana": 3}})
        Silence(context).process("ana", 72)
        for _ in range(7):
            context.advance(timedelta(seconds=10))
        assert context.forwarded == [("ana", "silent", 70_000)]
        ```
    """


class MockValuesContext(_BaseMock, ValuesContext[OutValue]):
    """Like `MockContext`, for `process_values` processors. Set `key` before you call `process`.

    Example:
        ```
        context = MockValuesContext(previous)
        context.key = "ana"
        Difference(context).process("ana", 72)
        ```
    """
