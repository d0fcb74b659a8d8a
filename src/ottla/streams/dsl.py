"""Streams and tables: the steps that an application consists of."""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from datetime import timedelta
from typing import Any, Generic, Literal, TypeVar, overload

from ottla.client.serde import serde_for
from ottla.streams import aggregations, joins, table_steps
from ottla.streams.context import (
    Context,
    RecordProcessor,
    ValuesContext,
    process_values_with,
    process_with,
)
from ottla.streams.processor_stores import ProcessorStore
from ottla.streams.processors import joining, stateless, suppressing, tables
from ottla.streams.processors.aggregating import COUNTING, Aggregation, reduction
from ottla.streams.processors.emitting import Emit, EmitOn, checked_emit
from ottla.streams.state.window_keys import Windowed
from ottla.streams.steps import Step
from ottla.streams.table_values import StoredValues, Values
from ottla.streams.topology import Processor
from ottla.streams.types import (
    Format,
    Type,
    WritableTopic,
    check_is_function,
    check_is_function_or_none,
    check_is_topic,
    check_takes,
    format_of,
)
from ottla.streams.windows import (
    JoinWindows,
    SessionWindows,
    SlidingWindows,
    TimeWindows,
    Windows,
    check_are_windows,
)

K = TypeVar("K", covariant=True)
V = TypeVar("V", covariant=True)
NewKey = TypeVar("NewKey")
NewValue = TypeVar("NewValue")
Other = TypeVar("Other")
Total = TypeVar("Total")
_NO_TIME = timedelta(0)
_EACH_UPDATE = Emit()


class Stream(Generic[K, V]):
    """A stream of records. Each record is an event.

    Functions get the value of a record. Only the functions of `map`, `flat_map`, `peek` and `foreach` get its
    key too.
    """

    def __init__(self, step: Step) -> None:
        self.step = step

    # --- one record after the other --------------------------------------------------------------

    def filter(self, predicate: Callable[[V], object]) -> "Stream[K, V]":
        """Keep the records for which `predicate` is true."""
        check_takes(predicate, "value")
        return Stream(self.step.then("KSTREAM-FILTER-", stateless.filter_records(predicate)))

    def filter_not(self, predicate: Callable[[V], object]) -> "Stream[K, V]":
        """Leave out the records for which `predicate` is true."""
        check_takes(predicate, "value")
        return self.filter(stateless.negate(predicate))

    def map_values(
        self, function: Callable[[V], NewValue], *, value: Type[NewValue] | None = None
    ) -> "Stream[K, NewValue]":
        """Replace each value by the result of `function`."""
        check_takes(function, "value")
        step = self.step.then("KSTREAM-MAPVALUES-", stateless.map_values(function))
        return Stream(replace(step, value=format_of(function, value, step.name, "value")))

    def map_values_async(
        self, function: Callable[[V], Awaitable[NewValue]], *, value: Type[NewValue] | None = None
    ) -> "Stream[K, NewValue]":
        """Replace each value by the result of a coroutine function, such as a request to a service.

        Calls for different keys run at the same time, and those for the same key one after the other. Records
        keep their order. The transaction waits for all calls, so they must end within
        `transaction_timeout_ms`.
        """
        check_takes(function, "value")
        step = self.step.then("KSTREAM-MAPVALUES-", stateless.map_values_async(function))
        step.topology.has_async_steps = True
        return Stream(replace(step, value=format_of(function, value, step.name, "value")))

    def flat_map_values(
        self, function: Callable[[V], Iterable[NewValue]], *, value: Type[NewValue] | None = None
    ) -> "Stream[K, NewValue]":
        """Replace each value by all values that `function` returns for it."""
        check_takes(function, "value")
        step = self.step.then("KSTREAM-FLATMAPVALUES-", stateless.flat_map_values(function))
        return Stream(replace(step, value=format_of(function, value, step.name, "value", 0)))

    def map(
        self,
        function: Callable[[K, V], tuple[NewKey, NewValue]],
        *,
        key: Type[NewKey] | None = None,
        value: Type[NewValue] | None = None,
    ) -> "Stream[NewKey, NewValue]":
        """Replace each key and value by the result of `function`."""
        check_takes(function, "key", "value")
        step = self.step.then("KSTREAM-MAP-", stateless.map_records(function))
        new_key = format_of(function, key, step.name, "key", 0)
        new_value = format_of(function, value, step.name, "value", 1)
        return Stream(replace(step, key=new_key, value=new_value, has_new_key=True))

    def flat_map(
        self,
        function: Callable[[K, V], Iterable[tuple[NewKey, NewValue]]],
        *,
        key: Type[NewKey] | None = None,
        value: Type[NewValue] | None = None,
    ) -> "Stream[NewKey, NewValue]":
        """Replace each record by all pairs of key and value that `function` returns for it."""
        check_takes(function, "key", "value")
        step = self.step.then("KSTREAM-FLATMAP-", stateless.flat_map(function))
        new_key = format_of(function, key, step.name, "key", 0, 0)
        new_value = format_of(function, value, step.name, "value", 0, 1)
        return Stream(replace(step, key=new_key, value=new_value, has_new_key=True))

    def select_key(
        self, function: Callable[[V], NewKey], *, key: Type[NewKey] | None = None
    ) -> "Stream[NewKey, V]":
        """Replace each key by the result of `function`."""
        check_takes(function, "value")
        step = self.step.then("KSTREAM-KEY-SELECT-", stateless.select_key(function))
        return Stream(replace(step, key=format_of(function, key, step.name, "key"), has_new_key=True))

    def peek(self, function: Callable[[K, V], object]) -> "Stream[K, V]":
        """Call `function` for each record, and pass on the record unchanged."""
        check_takes(function, "key", "value")
        return Stream(self.step.then("KSTREAM-PEEK-", stateless.peek(function)))

    def foreach(self, function: Callable[[K, V], object]) -> None:
        """Call `function` for each record."""
        check_takes(function, "key", "value")
        self.step.then("KSTREAM-FOREACH-", stateless.peek(function))

    # --- several streams -------------------------------------------------------------------------

    def split(self, *predicates: Callable[[V], object]) -> "list[Stream[K, V]]":
        """Return a stream for each predicate, and one for the other records.

        Each record goes to the first stream whose predicate is true.
        """
        for predicate in predicates:
            check_takes(predicate, "value")
        topology = self.step.topology
        name = topology.new_name("KSTREAM-BRANCH-")
        children = [f"{name}{at}" for at in (*range(1, len(predicates) + 1), 0)]
        branching = self.step.then_named(name, stateless.split(predicates, children))
        for child in children:
            topology.new_name(child)  # Kafka Streams uses a number for each branch
        return [Stream(branching.then_named(child, stateless.pass_through)) for child in children]

    def merge(self, other: "Stream[K, V]") -> "Stream[K, V]":
        """Return the records of both streams."""
        if not isinstance(other, Stream):
            raise TypeError(f"merge needs a stream, not {other!r}. Create one with app.stream or to_stream.")
        self.step.check_same_app(other.step)
        topology, mine, others = self.step.topology, self.step, other.step
        name = topology.new_name("KSTREAM-MERGE-")
        topology.add(Processor(name, (mine.name, others.name), stateless.pass_through))
        return Stream(replace(mine, name=name, has_new_key=mine.has_new_key or others.has_new_key))

    def repartition(
        self, name: str, *, partitions: int | None = None, partitioner: Callable[[K, V], int] | None = None
    ) -> "Stream[K, V]":
        """Write the records to the topic `APPLICATION_ID-NAME-repartition`, and read them again.

        `partitioner` is as in `to`. Later steps with state need all records of a key in the same partition.
        """
        check_is_function_or_none(partitioner)
        return Stream(self.step.repartitioned(name, partitions, partitioner))

    @overload
    def join(
        self,
        other: "Table[K, Other]",
        function: Callable[[V, Other], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
        grace: timedelta = _NO_TIME,
    ) -> "Stream[K, NewValue]": ...

    @overload
    def join(
        self,
        other: "GlobalTable[NewKey, Other]",
        function: Callable[[V, Other], NewValue],
        *,
        on: Callable[[V], NewKey | None],
        value: Type[NewValue] | None = None,
    ) -> "Stream[K, NewValue]": ...

    @overload
    def join(
        self,
        other: "Stream[K, Other]",
        function: Callable[[V, Other], NewValue],
        *,
        within: timedelta | JoinWindows,
        name: str,
        grace: timedelta = _NO_TIME,
        value: Type[NewValue] | None = None,
    ) -> "Stream[K, NewValue]": ...

    def join(self, other: Any, function: Any, **options: Any) -> "Stream[Any, Any]":
        """Replace each value by the result of `function` for this value and a matching one of `other`.

        Records without a match are left out. A record matches

        - in a table: the value of the same key. If the table has a `history`, this is the value at the
          timestamp of the record, and with `grace` the record waits this long for late values.
        - in a global table: the value of the key that `on` returns.
        - in a stream: all records with the same key whose timestamps differ by at most `within`, or lie in
          these `JoinWindows`. They may arrive up to `grace` late.

        `name` is part of the names of the join's stores and topics. A join with a table only needs it for
        `grace`, or if the stream has new keys.
        """
        return self._join(other, function, **options)

    @overload
    def left_join(
        self,
        other: "Table[K, Other]",
        function: Callable[[V, Other | None], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
        grace: timedelta = _NO_TIME,
    ) -> "Stream[K, NewValue]": ...

    @overload
    def left_join(
        self,
        other: "GlobalTable[NewKey, Other]",
        function: Callable[[V, Other | None], NewValue],
        *,
        on: Callable[[V], NewKey | None],
        value: Type[NewValue] | None = None,
    ) -> "Stream[K, NewValue]": ...

    @overload
    def left_join(
        self,
        other: "Stream[K, Other]",
        function: Callable[[V, Other | None], NewValue],
        *,
        within: timedelta | JoinWindows,
        name: str,
        grace: timedelta = _NO_TIME,
        value: Type[NewValue] | None = None,
    ) -> "Stream[K, NewValue]": ...

    def left_join(self, other: Any, function: Any, **options: Any) -> "Stream[Any, Any]":
        """Like `join`, but a record without a match is combined with None."""
        return self._join(other, function, keeps_left=True, **options)

    def outer_join(
        self,
        other: "Stream[K, Other]",
        function: Callable[[V | None, Other | None], NewValue],
        *,
        within: timedelta | JoinWindows,
        name: str,
        grace: timedelta = _NO_TIME,
        value: Type[NewValue] | None = None,
    ) -> "Stream[K, NewValue]":
        """Like `join`, but records of both streams without a match are combined with None."""
        return self._join(
            other,
            function,
            value=value,
            name=name,
            within=within,
            grace=grace,
            keeps_left=True,
            keeps_right=True,
        )

    def _join(
        self,
        other: Any,
        function: Any,
        *,
        value: Any = None,
        name: Any = None,
        within: timedelta | JoinWindows | None = None,
        grace: timedelta = _NO_TIME,
        on: Any = None,
        keeps_left: bool = False,
        keeps_right: bool = False,
    ) -> "Stream[Any, Any]":
        if not isinstance(other, Stream | Table | GlobalTable):
            raise TypeError(f"{other!r} is not a stream or table. Create one with app.stream or app.table.")
        if isinstance(other, GlobalTable) != (on is not None):
            raise TypeError("Joins with a global table need the argument `on`. Other joins do not have it.")
        if isinstance(other, Stream) != (within is not None):
            raise TypeError("Joins of two streams need the argument `within`. Other joins do not have it.")
        self.step.check_same_app(other.step)
        if isinstance(other, GlobalTable):
            start = joining.join_global(other.values, on, function, is_left=keeps_left)
            step = self.step.then("KSTREAM-LEFTJOIN-", start)
        elif isinstance(other, Table):
            step = joins.join_stream_with_table(
                self.step, other.step, other.values, function, name, grace, is_left=keeps_left
            )
        else:
            assert within is not None
            if name is None:
                raise TypeError("Joins of two streams need a `name` for their stores.")
            windows = within if isinstance(within, JoinWindows) else JoinWindows(within, within)
            step = joins.join_streams(
                self.step,
                other.step,
                function,
                name,
                windows,
                grace,
                keeps_left=keeps_left,
                keeps_right=keeps_right,
            )
        return Stream(replace(step, value=format_of(function, value, step.name, "value")))

    # --- state -----------------------------------------------------------------------------------

    def group_by(
        self, function: Callable[[V], NewKey], *, key: Type[NewKey] | None = None
    ) -> "GroupedStream[NewKey, V]":
        """Group by the result of `function`, which becomes the key."""
        return self.select_key(function, key=key).group_by_key()

    def group_by_key(self) -> "GroupedStream[K, V]":
        """Group the records, to aggregate them."""
        return GroupedStream(self.step)

    def to_table(
        self, name: str, *, ttl: timedelta | None = None, history: timedelta | None = None
    ) -> "Table[K, V]":
        """Keep the latest value of each key in the store `name`.

        With a `ttl`, a key is deleted when it has had no record for this duration. With a `history`, the
        table also keeps earlier values for this duration. See `App.table`.
        """
        return Table(*table_steps.stream_to_table(self.step, name, ttl, history))

    def process(
        self,
        create: Callable[[Context[NewKey, NewValue]], RecordProcessor[K, V]],
        *stores: ProcessorStore[Any],
        key: Type[NewKey] | None = None,
        value: Type[NewValue] | None = None,
    ) -> "Stream[NewKey, NewValue]":
        """Process the records with a class of your own, which can have state and timers.

        `create` is the class. It gets a `Context`, and has a method `process(key, value)`.
        """
        check_is_function(create)
        for store in stores:
            self.step.topology.share_store(store.definition)
        names = tuple(store.name for store in stores)
        step = self.step.then("KSTREAM-PROCESSOR-", process_with(create), names)
        new_key = format_of(None, key, step.name, "key")
        new_value = format_of(None, value, step.name, "value")
        return Stream(replace(step, key=new_key, value=new_value, has_new_key=True))

    def process_values(
        self,
        create: Callable[[ValuesContext[NewValue]], RecordProcessor[K, V]],
        *stores: ProcessorStore[Any],
        value: Type[NewValue] | None = None,
    ) -> "Stream[K, NewValue]":
        """Like `process`, for processors that keep the key of each record.

        Their context passes on values only, so that the next step needs no repartitioning.
        """
        check_is_function(create)
        for store in stores:
            self.step.topology.share_store(store.definition)
        names = tuple(store.name for store in stores)
        step = self.step.then("KSTREAM-PROCESSVALUES-", process_values_with(create), names)
        return Stream(replace(step, value=format_of(None, value, step.name, "value")))

    def to(
        self,
        topic: WritableTopic[K, V] | Callable[[K, V], WritableTopic[K, V]],
        *,
        partitioner: Callable[[K, V], int] | None = None,
    ) -> None:
        """Write the records to a topic.

        `topic` can also be a function, which gets the key and value of a record and returns its topic.

        `partitioner` gets the key and value, and returns a number. The partition of the record is this number
        modulo the number of partitions. By default, the number is the hash of the key.
        """
        check_is_function_or_none(partitioner)
        check_is_topic(topic)
        if callable(topic):
            self.step.write_to_chosen("KSTREAM-SINK-", topic, partitioner)
        else:
            self.step.write("KSTREAM-SINK-", topic.name, topic.key, topic.value, partitioner)


class _Groups(Generic[K, V]):
    """Records grouped by key, or by key and window. `K` is the type of the keys of the resulting tables.

    With a `ttl`, the result of a key is deleted when the key has had no record for this duration. Results of
    windows can't have one.
    """

    def __init__(self, step: Step, windows: Windows | None = None, emit: Emit = _EACH_UPDATE) -> None:
        self.step, self._windows, self._emit = step, windows, emit

    def count(self, name: str, *, ttl: timedelta | None = None) -> "Table[K, int]":
        """Count the records of each group, in the store `name`."""
        return self._aggregate(name, "AGGREGATE", COUNTING, serde_for(int), ttl)

    def reduce(
        self, name: str, function: Callable[[V, V], V], *, ttl: timedelta | None = None
    ) -> "Table[K, V]":
        """Combine the values of each group, like `functools.reduce`. The results are in the store `name`."""
        return self._aggregate(name, "REDUCE", reduction(function), self.step.value, ttl)

    def _aggregate(
        self, name: str, kind: str, aggregation: Aggregation, value: Format, ttl: timedelta | None = None
    ) -> "Table[K, Any]":
        return Table(
            *aggregations.aggregate(self.step, self._windows, self._emit, name, kind, aggregation, value, ttl)
        )


class _FixedGroups(_Groups[K, V]):
    """Groups that never merge, unlike sessions."""

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        function: Callable[[Total, V], Total],
        *,
        value: Type[Total] | None = None,
        ttl: timedelta | None = None,
    ) -> "Table[K, Total]":
        """Combine the values of each group into an object of another type.

        `initial` returns the object for no values, and `function` returns it with a value added. If it
        returns None, the key is deleted. The results are in the store `name`.
        """
        format_ = format_of(initial, value, name, "value")
        return self._aggregate(name, "AGGREGATE", Aggregation(initial, function), format_, ttl)


class GroupedStream(_FixedGroups[K, V]):
    """Records grouped by key."""

    def cogroup(self, function: Callable[[Total, V], Total]) -> "CogroupedStream[K, Total]":
        """Begin an aggregation of several streams. `function` adds a value of this stream."""
        return CogroupedStream([(self.step, function)])

    @overload
    def windowed_by(
        self, windows: TimeWindows | SlidingWindows, *, emit: EmitOn = "update", idle: timedelta | None = None
    ) -> "WindowedStream[K, V]": ...

    @overload
    def windowed_by(
        self, windows: SessionWindows, *, emit: EmitOn = "update", idle: timedelta | None = None
    ) -> "SessionStream[K, V]": ...

    def windowed_by(self, windows: Any, *, emit: EmitOn = "update", idle: timedelta | None = None) -> Any:
        """Aggregate the records of each window separately.

        With `emit="close"`, later steps only get the final result of each window, when its grace period is
        over (KIP-825). Queries still see each change.

        A window closes when a record in the same partition has a timestamp after its grace period. If such a
        record may never come, set `idle`: after this duration without records, time advances with the wall
        clock. `idle` needs `emit="close"`.
        """
        check_are_windows(windows)
        create = SessionStream if isinstance(windows, SessionWindows) else WindowedStream
        return create(self.step, windows, checked_emit(emit, idle))


class WindowedStream(_FixedGroups[Windowed[K], V], Generic[K, V]):
    """Records grouped by key and window."""


class SessionStream(_Groups[Windowed[K], V], Generic[K, V]):
    """Records grouped by key and session."""

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        function: Callable[[Total, V], Total],
        merge: Callable[[Total, Total], Total],
        *,
        value: Type[Total] | None = None,
    ) -> "Table[Windowed[K], Total]":
        """Like `GroupedStream.aggregate`, for each session. `merge` combines two sessions that become one."""
        format_ = format_of(initial, value, name, "value")
        return self._aggregate(name, "AGGREGATE", Aggregation(initial, function, merge), format_)


class _Cogroups(Generic[K, Total]):
    """Records of several streams, grouped by key, or by key and window."""

    def __init__(
        self, parts: list[tuple[Step, Callable[[Any, Any], Any]]], windows: Windows | None = None
    ) -> None:
        """`parts` are the streams, each with the function that adds one of its values."""
        self._parts, self._windows = parts, windows

    def _aggregate(
        self, name: str, initial: Any, value: Any, merge: Any = None, ttl: timedelta | None = None
    ) -> "Table[K, Total]":
        format_ = format_of(initial, value, name, "value")
        return Table(
            *aggregations.aggregate_cogrouped(self._parts, self._windows, name, initial, format_, merge, ttl)
        )


class _FixedCogroups(_Cogroups[K, Total]):
    """Groups that never merge, unlike sessions."""

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        *,
        value: Type[Total] | None = None,
        ttl: timedelta | None = None,
    ) -> "Table[K, Total]":
        """Combine the values of all streams. The results are in the store `name`."""
        return self._aggregate(name, initial, value, ttl=ttl)


class CogroupedStream(_FixedCogroups[K, Total]):
    """Several streams that are grouped by the same keys, to aggregate them together."""

    def cogroup(
        self, other: GroupedStream[K, Other], function: Callable[[Total, Other], Total]
    ) -> "CogroupedStream[K, Total]":
        """Add another stream. `function` adds a value of this stream to the result."""
        self._parts[0][0].check_same_app(other.step)
        return CogroupedStream([*self._parts, (other.step, function)])

    @overload
    def windowed_by(self, windows: TimeWindows | SlidingWindows) -> "WindowedCogroupedStream[K, Total]": ...

    @overload
    def windowed_by(self, windows: SessionWindows) -> "SessionCogroupedStream[K, Total]": ...

    def windowed_by(self, windows: Any) -> Any:
        """Aggregate the records of each window separately."""
        check_are_windows(windows)
        create = SessionCogroupedStream if isinstance(windows, SessionWindows) else WindowedCogroupedStream
        return create(self._parts, windows)


class WindowedCogroupedStream(_FixedCogroups[Windowed[K], Total], Generic[K, Total]):
    """Records of several streams, grouped by key and window."""


class SessionCogroupedStream(_Cogroups[Windowed[K], Total], Generic[K, Total]):
    """Records of several streams, grouped by key and session."""

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        merge: Callable[[Total, Total], Total],
        *,
        value: Type[Total] | None = None,
    ) -> "Table[Windowed[K], Total]":
        """Combine the values of all streams. `merge` combines two sessions that become one."""
        return self._aggregate(name, initial, value, merge)


class Table(Generic[K, V]):
    """The latest value of each key."""

    def __init__(self, step: Step, values: Values) -> None:
        self.step, self.values = step, values

    def filter(self, predicate: Callable[[V], object], *, name: str | None = None) -> "Table[K, V]":
        """Keep the keys whose value makes `predicate` true. With a `name`, the result has a store."""
        check_takes(predicate, "value")

        def keep(value: Any) -> V | None:
            return value if predicate(value) else None

        step, values, value = self.step, self.values, self.step.value
        return Table(
            *table_steps.replace_values(step, values, "KTABLE-FILTER-", keep, value, name, is_filter=True)
        )

    def filter_not(self, predicate: Callable[[V], object], *, name: str | None = None) -> "Table[K, V]":
        """Leave out the keys whose value makes `predicate` true. With a `name`, the result has a store."""
        check_takes(predicate, "value")
        return self.filter(stateless.negate(predicate), name=name)

    def map_values(
        self,
        function: Callable[[V], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
    ) -> "Table[K, NewValue]":
        """Replace each value by the result of `function`. With a `name`, the result has a store."""
        check_takes(function, "value")
        format_ = format_of(function, value, name or "map_values", "value")
        step, values, prefix = self.step, self.values, "KTABLE-MAPVALUES-"
        return Table(
            *table_steps.replace_values(step, values, prefix, function, format_, name, is_filter=False)
        )

    @overload
    def join(
        self,
        other: "Table[K, Other]",
        function: Callable[[V, Other], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
    ) -> "Table[K, NewValue]": ...

    @overload
    def join(
        self,
        other: "Table[NewKey, Other]",
        function: Callable[[V, Other], NewValue],
        *,
        on: Callable[[V], NewKey | None],
        name: str,
        value: Type[NewValue] | None = None,
    ) -> "Table[K, NewValue]": ...

    def join(
        self, other: Any, function: Any, *, on: Any = None, value: Any = None, name: Any = None
    ) -> "Table[Any, Any]":
        """Combine the values of keys that both tables have. With a `name`, the result has a store.

        With `on`, the key of the other table is a foreign key, which `on` returns for each value of this one.
        """
        return self._join(other, function, on, value, name)

    @overload
    def left_join(
        self,
        other: "Table[K, Other]",
        function: Callable[[V, Other | None], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
    ) -> "Table[K, NewValue]": ...

    @overload
    def left_join(
        self,
        other: "Table[NewKey, Other]",
        function: Callable[[V, Other | None], NewValue],
        *,
        on: Callable[[V], NewKey | None],
        name: str,
        value: Type[NewValue] | None = None,
    ) -> "Table[K, NewValue]": ...

    def left_join(
        self, other: Any, function: Any, *, on: Any = None, value: Any = None, name: Any = None
    ) -> "Table[Any, Any]":
        """Like `join`, but keys that only this table has are combined with None."""
        return self._join(other, function, on, value, name, keeps_left=True)

    def outer_join(
        self,
        other: "Table[K, Other]",
        function: Callable[[V | None, Other | None], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
    ) -> "Table[K, NewValue]":
        """Like `join`, but keys that only one of the tables has are combined with None."""
        return self._join(other, function, None, value, name, keeps_left=True, keeps_right=True)

    def _join(
        self,
        other: "Table[Any, Any]",
        function: Any,
        on: Any,
        value: Any,
        name: Any,
        *,
        keeps_left: bool = False,
        keeps_right: bool = False,
    ) -> "Table[Any, Any]":
        self.step.check_same_app(other.step)
        if on is not None:
            format_ = format_of(function, value, name, "value")
            step, joined = joins.join_by_foreign_key(
                self.step,
                other.step,
                self.values,
                other.values,
                on,
                function,
                format_,
                name,
                is_left=keeps_left,
            )
            return Table(step, joined)
        merged = self.step.topology.new_name("KTABLE-MERGE-")
        values = joining.JoinedValues(
            self.values, other.values, function, keeps_left=keeps_left, keeps_right=keeps_right
        )
        format_ = format_of(function, value, merged, "value")
        return Table(joins.join_tables(self.step, other.step, values, format_, merged, name), values)

    def suppress(
        self,
        name: str,
        *,
        time_limit: timedelta | None = None,
        idle: timedelta | None = None,
        max_records: int | None = None,
        max_bytes: int | None = None,
        when_full: Literal["fail", "emit"] = "fail",
    ) -> "Table[K, V]":
        """Pass on only the final result of each window, when its grace period is over.

        With a `time_limit`, any table can pass on fewer changes: the first change of a key starts the time
        limit, and at its end only the latest value is passed on.

        Time is measured by the timestamps of the records in the same partition. If there may be no further
        record, set `idle`: when none arrives for this duration, time continues by the clock. Records that
        arrive after their window has ended in this way are left out.

        Changes that are held back are in the store `NAME-store`. If it has more than `max_records` keys or
        `max_bytes` bytes in one task, the application ends with BufferFull. With a `time_limit` and
        `when_full="emit"`, the oldest changes are passed on early instead.
        """
        buffer = suppressing.BufferConfig(max_records, max_bytes, when_full)
        return Table(*table_steps.suppress(self.step, self.values, name, time_limit, idle, buffer))

    def group_by(
        self, function: Callable[[V], NewKey], *, key: Type[NewKey] | None = None
    ) -> "GroupedTable[NewKey, V]":
        """Group by the result of `function`, which becomes the key."""
        check_takes(function, "value")
        self.values.require_old_values()
        start = tables.without_late_changes(self.values, tables.group_by(function))
        step = self.step.then("KTABLE-SELECT-", start)
        return GroupedTable(replace(step, key=format_of(function, key, step.name, "key")))

    @overload
    def to_stream(self) -> Stream[K, V]: ...

    @overload
    def to_stream(self, *, deletions: Literal[True]) -> Stream[K, V | None]: ...

    def to_stream(self, *, deletions: bool = False) -> Stream[K, Any]:
        """Return a stream of all new values. With `deletions`, it also has None for each deleted value."""
        start = tables.new_values_and_deletions if deletions else tables.new_values
        return Stream(self.step.then("KTABLE-TOSTREAM-", start))

    def to(
        self, topic: WritableTopic[K, V], *, partitioner: Callable[[K, V | None], int] | None = None
    ) -> None:
        """Write all new values to a topic, and null for each deleted value. See `Stream.to`."""
        changes: Stream[Any, Any] = self.to_stream(deletions=True)
        changes.to(topic, partitioner=partitioner)

    @property
    def store(self) -> str:
        """The name of the store. Raises ValueError if the table has none."""
        if self.values.store is None:
            raise ValueError(f"{self.step.name} has no store to query. Pass a name to this step.")
        return self.values.store


class GlobalTable(Generic[K, V]):
    """A table that is complete in each process, so that streams can be joined with any of its keys."""

    def __init__(self, step: Step, store: str) -> None:
        self.step, self.values = step, StoredValues(store)
        self.store = store
        """The name of the store."""


class GroupedTable(Generic[K, V]):
    """Values of a table, grouped by another key."""

    def __init__(self, step: Step) -> None:
        self._step = step

    def count(self, name: str) -> Table[K, int]:
        """Count the values of each key, in the store `name`."""
        return self._aggregate(name, "AGGREGATE", COUNTING, lambda count, _: count - 1, serde_for(int))

    def reduce(self, name: str, add: Callable[[V, V], V], remove: Callable[[V, V], V]) -> Table[K, V]:
        """Combine the values of each key. `remove` takes back a value that was changed or deleted."""
        return self._aggregate(name, "REDUCE", reduction(add), remove, self._step.value)

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        add: Callable[[Total, V], Total],
        remove: Callable[[Total, V], Total],
        *,
        value: Type[Total] | None = None,
    ) -> Table[K, Total]:
        """Combine the values of each key into an object of another type.

        `initial` returns the object for no values, `add` adds a value to it, and `remove` takes back a value
        that was changed or deleted. The results are in the store `name`.
        """
        format_ = format_of(initial, value, name, "value")
        return self._aggregate(name, "AGGREGATE", Aggregation(initial, add), remove, format_)

    def _aggregate(
        self, name: str, kind: str, aggregation: Aggregation, remove: Any, value: Format
    ) -> Table[K, Any]:
        return Table(*aggregations.aggregate_table(self._step, name, kind, aggregation, remove, value))


def check_is_table(table: object) -> None:
    """Raise TypeError if `table` is something else, such as a stream or the name of a table."""
    if not isinstance(table, Table | GlobalTable):
        raise TypeError(f"{table!r} is not a table. Pass what a step such as `count` or `to_table` returns.")
