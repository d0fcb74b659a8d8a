"""Stores, timers and output of the processors that users write."""

from collections.abc import Callable, Sequence
from datetime import timedelta
from typing import Any, Generic, Literal, Protocol, TypeVar

from ottla.protocol.records.records import Header
from ottla.streams.processor_stores import Opened, ProcessorStore
from ottla.streams.timers import TimerCallback
from ottla.streams.topology import ProcessorContext, ProcessorFactory, RecordHandler
from ottla.streams.types import check_time
from ottla.streams.windows import milliseconds

InKey = TypeVar("InKey", contravariant=True)
InValue = TypeVar("InValue", contravariant=True)
OutKey = TypeVar("OutKey")
OutValue = TypeVar("OutValue")


class _TaskAccess(Protocol):
    """The part of `ProcessorContext` that these contexts use."""

    @property
    def forward(self) -> RecordHandler: ...

    def store(self, name: str) -> Any: ...

    def headers(self) -> Sequence[Header]: ...

    def call_every(
        self, interval_ms: int, function: TimerCallback, clock: Literal["wall", "stream"]
    ) -> None: ...


class RecordProcessor(Protocol[InKey, InValue]):
    """An object with the method `process`. Each task has one of its own."""

    def process(self, key: InKey, value: InValue, /) -> object:
        """Called for each record."""


class BaseContext:
    """The common part of both kinds of contexts."""

    def __init__(self, task: _TaskAccess) -> None:
        self._task, self._is_in_timer = task, False
        self.timestamp = 0
        """Timestamp of the current record, or current time in a timer, in milliseconds since 1970."""

    @property
    def headers(self) -> Sequence[Header]:
        """The headers of the current record."""
        return self._task.headers()

    def store(self, store: ProcessorStore[Opened]) -> Opened:
        """Return a store. Most kinds work like a dictionary. Each task has the keys of its partition."""
        return store.open(self._task.store(store.name), self)

    def every(
        self,
        interval: timedelta,
        function: Callable[[], object],
        *,
        clock: Literal["wall", "stream"] = "wall",
    ) -> None:
        """Call `function` regularly.

        The time of the clock `stream` is the latest timestamp of all records. It stops when none arrive.
        """

        def call(now_ms: int) -> None:
            self.timestamp, self._is_in_timer = now_ms, True
            try:
                function()
            finally:
                self._is_in_timer = False

        self._task.call_every(milliseconds(interval), call, clock)


class Context(BaseContext, Generic[OutKey, OutValue]):
    """Gives a processor of `Stream.process` its stores, timers and output."""

    def forward(self, key: OutKey, value: OutValue, *, timestamp: int | None = None) -> None:
        """Pass on a record. By default, it has the timestamp of the current one."""
        if timestamp is not None:
            check_time(timestamp, "timestamp")
        self._task.forward(key, value, self.timestamp if timestamp is None else timestamp)


class ValuesContext(BaseContext, Generic[OutValue]):
    """Gives a processor of `Stream.process_values` its stores, timers and output."""

    key: Any = None
    """The key of the current record."""

    def forward(self, value: OutValue) -> None:
        """Pass on a value with the key and timestamp of the current record. Raises ValueError in a timer."""
        if self._is_in_timer:
            raise ValueError(
                "A timer has no record whose key `forward` could use. Use `process` instead of "
                "`process_values`: its context has `forward(key, value)`."
            )
        self._task.forward(self.key, value, self.timestamp)


def process_with(create: Callable[[Context[Any, Any]], RecordProcessor[Any, Any]]) -> ProcessorFactory:
    """Return a step that passes records to the processors that `create` returns."""

    def start(task: ProcessorContext) -> RecordHandler:
        context = Context[Any, Any](task)
        process_record = create(context).process

        def process(key: Any, value: Any, timestamp: int) -> None:
            context.timestamp = timestamp
            process_record(key, value)

        return process

    return start


def process_values_with(
    create: Callable[[ValuesContext[Any]], RecordProcessor[Any, Any]],
) -> ProcessorFactory:
    """Like `process_with`, for processors that pass on values only."""

    def start(task: ProcessorContext) -> RecordHandler:
        context = ValuesContext[Any](task)
        process_record = create(context).process

        def process(key: Any, value: Any, timestamp: int) -> None:
            context.key, context.timestamp = key, timestamp
            process_record(key, value)

        return process

    return start
