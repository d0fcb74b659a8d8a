"""The contexts through which custom processors reach records, stores, tables and timers."""

from collections import defaultdict
from collections.abc import Callable, Sequence
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final, Generic, Literal, Protocol, TypeVar, get_args

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.settings import check_choice
from ottla.protocol.records.records import Header
from ottla.streams.processor_api.stores import Opened, ProcessorStore
from ottla.streams.processor_api.write_back_cache import WriteBackCache
from ottla.streams.processors.deep_copy import copy_value
from ottla.streams.state.window_definitions import check_positive, milliseconds
from ottla.streams.topology.graph import ProcessorContext, ProcessorFactory, RecordHandler, TopologyError
from ottla.streams.topology.table_values import ValueGetter
from ottla.streams.topology.timers import Timer, TimerCallback
from ottla.streams.topology.types import check_time
from ottla.streams.topology.user_function import check_is_plain_result

if TYPE_CHECKING:
    from ottla.streams.dsl import GlobalTable, Table

InKey = TypeVar("InKey", contravariant=True)
InValue = TypeVar("InValue", contravariant=True)
OutKey = TypeVar("OutKey")
OutValue = TypeVar("OutValue")
K = TypeVar("K")
V = TypeVar("V")
Clock = Literal["wall", "stream"]
_TIMER_AFTER_START: Final = (
    "A timer must be created in the processor's constructor, because any other timer would be lost at the "
    "next restart. Store each deadline in a state store, and let one timer compare the deadlines with "
    "context.timestamp."
)


class _TaskAccess(Protocol):
    """The part of `ProcessorContext` that these contexts use."""

    @property
    def forward(self) -> RecordHandler: ...

    @property
    def partition(self) -> int: ...

    @property
    def only_writes(self) -> bool: ...

    @property
    def shared_stores(self) -> Sequence[str]: ...

    def record(self) -> RawRecord | None: ...

    def store(self, name: str) -> Any: ...

    def headers(self) -> Sequence[Header]: ...

    def set_headers(self, headers: Sequence[Header]) -> None: ...

    def call_every(self, interval_ms: int, function: TimerCallback, clock: Clock) -> Timer: ...

    def timer_result_ms(self) -> int: ...


class RecordProcessor(Protocol[InKey, InValue]):
    """Any object with a `process` method. Each task creates its own instance."""

    def process(self, key: InKey, value: InValue, /) -> object:
        """Called for each record."""


class TableReader(Generic[K, V]):
    """Gives a processor read access to a table's current values. Returned by `Context.table`.

    Example:
        ```
        bed = context.table(beds).get(patient)
        ```
    """

    def __init__(self, get: ValueGetter) -> None:
        self._get = get

    def get(self, key: K) -> V | None:
        """Return the value of a key, or None if the key is not in the table."""
        found = None if key is None else self._get(key)
        return None if found is None else found.value


class BaseContext:
    """The base class of `Context` and `ValuesContext`."""

    def __init__(self, task: _TaskAccess) -> None:
        self._task = task
        self._is_in_timer = False
        self._timer_result_ms = 0
        self.timestamp = 0
        """The current record's timestamp, in milliseconds since 1970.

        In a wall-clock timer's callback, this is the time up to which the task has processed all of its
        input. It is normally a moment ago, and stands still during a backlog.
        """
        self.caches = defaultdict[object, WriteBackCache](WriteBackCache)
        self.is_started = False

    @property
    def result_ms(self) -> int:
        """The timestamp for forwarded records and store changes.

        :meta private:
        """
        return self._timer_result_ms if self._is_in_timer else self.timestamp

    @property
    def topic(self) -> str | None:
        """The topic that the current record was read from. None if `offset` is None."""
        record = self._record()
        return None if record is None else record.topic

    @property
    def partition(self) -> int:
        """The task's partition. Every record that the task reads comes from this partition."""
        return self._task.partition

    @property
    def offset(self) -> int | None:
        """The current record's offset.

        This is None inside a timer callback, and for records that a timer callback forwarded. If an earlier
        step buffered the current record, this is either None or the offset of the input record that released
        the current record.
        """
        record = self._record()
        return None if record is None else record.offset

    def _record(self) -> RawRecord | None:
        return None if self._is_in_timer else self._task.record()

    @property
    def headers(self) -> Sequence[Header]:
        """The current record's headers, as (name, value) pairs."""
        return self._task.headers()

    def store(self, store: ProcessorStore[Opened]) -> Opened:
        """Return a store. Most stores work like a dictionary of the keys in this task's partition.

        Java: `ProcessingContext.getStateStore`.

        Raises:
            ValueError: If the store wasn't passed to the step.
        """
        return store.open(self._task.store(store.name), self)

    def table(self, table: "Table[K, V] | GlobalTable[K, V]") -> TableReader[K, V]:
        """Return a read-only view of a table. Unless the table is global, a task sees only its own partition.

        Raises:
            ValueError: If the table wasn't passed to the step.
        """
        task: Any = self._task  # getters only use `store`
        return TableReader(table.values.getter(task))

    def every(self, interval: timedelta, function: Callable[[], object], *, clock: Clock = "wall") -> Timer:
        """Call `function` periodically, until the timer is cancelled.

        Call this in the processor's constructor, and keep deadlines in a store. A wall-clock timer keeps its
        due time after a restart, at the cost of one commit per call. In a backlog, its calls continue, but
        `timestamp` stands still.

        The saved due time is lost if you change `interval`. A task saves one due time for each of its ten
        longest intervals. `timestamp` can step back after a stall, a restart or a clock change. A timer's
        results and store changes are stamped with `timestamp`, or with the stream time if that is later, but
        never with a time in the future.

        Java: `ProcessingContext.schedule`.

        Args:
            clock: With "stream", the timer uses the highest record timestamp, which only advances when
                records arrive. The function is called after each record that advances this time to or past a
                multiple of `interval`.

        Raises:
            TopologyError: If called from `process` or from a timer, because that timer would be lost at the
                next restart. This stops the application.

        Example:
            ```
            self.timer = context.every(timedelta(seconds=10), self.report)
            ```
        """
        check_positive(interval, "interval")
        check_choice("clock", clock, get_args(Clock))
        if self._has_started():
            raise TopologyError(_TIMER_AFTER_START)

        def call(now_ms: int) -> None:
            self.timestamp = now_ms
            # Stream timers keep their own time, because the task's stream time may be a whole batch ahead.
            self._timer_result_ms = max(now_ms, self._task.timer_result_ms()) if clock == "wall" else now_ms
            self._is_in_timer = True
            try:
                _call(self.caches, function)
            finally:
                self._is_in_timer = False

        return self._task.call_every(milliseconds(interval), call, clock)

    def _has_started(self) -> bool:
        """Return whether the processor's constructor has returned."""
        return self.is_started

    def _before_forward(self, value: V) -> V:
        """Flush changes to stores that later steps share, and return a copy of `value` to forward.

        The value may contain objects that were read from a store. Copying it prevents a later step from
        modifying the store through those objects, and prevents an asynchronous step from seeing the
        processor's subsequent changes to them.
        """
        for name in self._task.shared_stores:
            self.caches[self._task.store(name)].save()
        return copy_value(value)

    def _forward_with(self, headers: Sequence[Header], key: Any, value: Any, timestamp: int) -> None:
        """Forward a record with `headers`, leaving the current record's headers unchanged."""
        current = self._task.headers()
        self._task.set_headers(_checked_headers(headers))
        try:
            self._task.forward(key, value, timestamp)
        finally:
            self._task.set_headers(current)


class Context(BaseContext, Generic[OutKey, OutValue]):
    """Gives a `Stream.process` processor access to its current record, stores, tables, timers and output.

    Java: `ProcessorContext`.

    Example:
        ```
        class Trace:
            def __init__(self, context: Context[str, int]) -> None:
                self.context = context

            def process(self, patient: str, pulse: int) -> None:
                source = f"{self.context.topic}-{self.context.partition}@{self.context.offset}"
                self.context.forward(patient, pulse, headers=[("source", source.encode())])
        ```
    """

    def forward(
        self,
        key: OutKey,
        value: OutValue,
        *,
        timestamp_ms: int | None = None,
        headers: Sequence[Header] | None = None,
    ) -> None:
        """Forward a record downstream, by default with the current record's timestamp and headers.

        Java: `ProcessorContext.forward`.

        Args:
            timestamp_ms: The new record's timestamp, in milliseconds since 1970.
            headers: Replaces all headers. To add a header, pass `[*context.headers, (name, value)]`.
        """
        if timestamp_ms is None:
            timestamp_ms = self.result_ms if self._is_in_timer else self.timestamp  # saves a call per record
        else:
            check_time(timestamp_ms, "timestamp_ms")

        if not self._task.only_writes:
            key = copy_value(key)
            value = self._before_forward(value)
        if headers is None:
            self._task.forward(key, value, timestamp_ms)
        else:
            self._forward_with(headers, key, value, timestamp_ms)


class ValuesContext(BaseContext, Generic[OutValue]):
    """Like `Context`, for a `Stream.process_values` processor, which keeps the key of each record.

    Java: `FixedKeyProcessorContext`.

    Example:
        ```
        def process(self, patient: str, pulse: int) -> None:
            self.context.forward(pulse - self.previous.get(patient, pulse))
            self.previous[patient] = pulse
        ```
    """

    key: Any = None
    """The key of the current record."""

    def forward(self, value: OutValue, *, headers: Sequence[Header] | None = None) -> None:
        """Forward a value with the key and timestamp of the current record. See `Context.forward`.

        Java: `FixedKeyProcessorContext.forward`.

        Raises:
            ValueError: If called from a timer callback, where there is no current key.
        """
        if self._is_in_timer:
            raise ValueError(
                "A timer has no current record, so `forward` has no key to use. Use `process` instead of "
                "`process_values`: its context provides `forward(key, value)`."
            )

        if not self._task.only_writes:
            value = self._before_forward(value)
        if headers is None:
            self._task.forward(self.key, value, self.timestamp)
        else:
            self._forward_with(headers, self.key, value, self.timestamp)


def _call(caches: dict[object, WriteBackCache], function: Callable[..., object], *arguments: Any) -> None:
    """Call a processor or timer callback, then write back any store values that it modified."""
    try:
        if (result := function(*arguments)) is not None:
            check_is_plain_result(result)
        for cache in caches.values():
            if cache:
                cache.save()
    finally:
        for cache in caches.values():
            cache.clear()


def _checked_headers(headers: Sequence[Header]) -> tuple[Header, ...]:
    """Validate headers, or raise TypeError.

    Checking here attributes the error to the current record. Otherwise, a whole batch would fail later.
    """
    checked = tuple(headers)
    for header in checked:
        match header:
            case (str(), bytes() | None):
                pass
            case _:
                raise TypeError("headers must be pairs of a str and bytes or None, as in [('unit', b'bpm')].")
    return checked


def process_with(create: Callable[[Context[Any, Any]], RecordProcessor[Any, Any]]) -> ProcessorFactory:
    """Return a step that passes records to the processors that `create` returns."""

    def start(task: ProcessorContext) -> RecordHandler:
        context = Context[Any, Any](task)
        process_record = create(context).process
        context.is_started = True

        def process(key: Any, value: Any, timestamp: int) -> None:
            context.timestamp = timestamp
            _call(context.caches, process_record, key, value)

        return process

    return start


def process_values_with(
    create: Callable[[ValuesContext[Any]], RecordProcessor[Any, Any]],
) -> ProcessorFactory:
    """Like `process_with`, but for processors that forward only values."""

    def start(task: ProcessorContext) -> RecordHandler:
        context = ValuesContext[Any](task)
        process_record = create(context).process
        context.is_started = True

        def process(key: Any, value: Any, timestamp: int) -> None:
            context.key = key
            context.timestamp = timestamp
            _call(context.caches, process_record, key, value)

        return process

    return start
