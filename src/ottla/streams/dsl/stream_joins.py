"""Joins between a stream and a table, a global table or another stream."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any, Generic, NamedTuple, overload

from ottla.streams import dsl
from ottla.streams.dsl import joins
from ottla.streams.dsl.key_access import KeyAccess
from ottla.streams.dsl.late_records import Late, add_late_step, check_late_is_supported
from ottla.streams.dsl.steps import Step
from ottla.streams.dsl.type_variables import K, Key, NewKey, NewValue, Other, V
from ottla.streams.processors import joining
from ottla.streams.state.window_definitions import JoinWindows, require_grace
from ottla.streams.topology.types import Type, format_of
from ottla.streams.topology.user_function import UserFunction

_NO_TIME = timedelta(0)


class _Options(NamedTuple):
    """The arguments passed to a join method."""

    on: Any
    within: timedelta | JoinWindows | None
    name: str | None
    grace: timedelta | None
    value: Any
    late: Late[Any, Any]
    keeps_left: bool = False
    keeps_right: bool = False


class StreamJoins(KeyAccess, Generic[K, V, *Key]):
    """The join methods of `Stream`."""

    step: Step

    @overload
    def join(
        self,
        other: dsl.Table[K, Other],
        function: Callable[[*Key, V, Other], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
        grace: timedelta = _NO_TIME,
        late: Late[K, V] = None,
    ) -> dsl.Stream[K, NewValue]: ...

    @overload
    def join(
        self,
        other: dsl.GlobalTable[NewKey, Other],
        function: Callable[[*Key, V, Other], NewValue],
        *,
        on: Callable[[*Key, V], NewKey | None],
        value: Type[NewValue] | None = None,
    ) -> dsl.Stream[K, NewValue]: ...

    @overload
    def join(
        self,
        other: dsl.Stream[K, Other],
        function: Callable[[*Key, V, Other], NewValue],
        *,
        within: timedelta | JoinWindows,
        name: str,
        grace: timedelta,
        value: Type[NewValue] | None = None,
        late: Late[K, V | Other] = None,
    ) -> dsl.Stream[K, NewValue]: ...

    def join(
        self,
        other: Any,
        function: Any,
        *,
        on: Any = None,
        within: timedelta | JoinWindows | None = None,
        name: str | None = None,
        grace: timedelta | None = None,
        value: Any = None,
        late: Late[Any, Any] = None,
    ) -> dsl.Stream[Any, Any]:
        """Inner-join this stream with `other`, and combine each pair of matching values with `function`.

        Records without a match are dropped. What a record matches depends on `other`:

        - In a table: the value of the same key. If the table has a `history`, this is the value at the
          record's timestamp.
        - In a global table: the value of the key that `on` returns.
        - In a stream: all records with the same key whose timestamps differ by at most `within`, or fall
          within the given `JoinWindows`.

        Java: `KStream.join`.

        Args:
            name: Used to name the join's stores and topics. A join with a table only needs a name for
                `grace`, or if the stream was re-keyed.
            grace: With a table, how long each record waits for late values. With a stream, how late records
                may arrive, which you must choose.
            value: The type or serde of the results. Default: the annotated return type of `function`.
            late: What happens to records whose matches may have expired, as in `GroupedStream.windowed_by`.
                In a stream-stream join, a `late` function is called once per stream. The step still joins a
                late record with any matches that haven't expired. A left join with a table that has a
                `history` still passes a late record on.

        Example:
            ```
            located = orders.join(beds, lambda order, bed: Delivery(order, bed))
            given = orders.join(doses, Treatment, within=HOUR, grace=MINUTE, name="given")
            ```
        """
        return self._join(other, function, _Options(on, within, name, grace, value, late))

    @overload
    def left_join(
        self,
        other: dsl.Table[K, Other],
        function: Callable[[*Key, V, Other | None], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
        grace: timedelta = _NO_TIME,
        late: Late[K, V] = None,
    ) -> dsl.Stream[K, NewValue]: ...

    @overload
    def left_join(
        self,
        other: dsl.GlobalTable[NewKey, Other],
        function: Callable[[*Key, V, Other | None], NewValue],
        *,
        on: Callable[[*Key, V], NewKey | None],
        value: Type[NewValue] | None = None,
    ) -> dsl.Stream[K, NewValue]: ...

    @overload
    def left_join(
        self,
        other: dsl.Stream[K, Other],
        function: Callable[[*Key, V, Other | None], NewValue],
        *,
        within: timedelta | JoinWindows,
        name: str,
        grace: timedelta,
        value: Type[NewValue] | None = None,
        late: Late[K, V | Other] = None,
    ) -> dsl.Stream[K, NewValue]: ...

    def left_join(
        self,
        other: Any,
        function: Any,
        *,
        on: Any = None,
        within: timedelta | JoinWindows | None = None,
        name: str | None = None,
        grace: timedelta | None = None,
        value: Any = None,
        late: Late[Any, Any] = None,
    ) -> dsl.Stream[Any, Any]:
        """Like `join`, but a record without a match is combined with None. Java: `KStream.leftJoin`."""
        return self._join(other, function, _Options(on, within, name, grace, value, late, keeps_left=True))

    def outer_join(
        self,
        other: dsl.Stream[K, Other],
        function: Callable[[*Key, V | None, Other | None], NewValue],
        *,
        within: timedelta | JoinWindows,
        name: str,
        grace: timedelta | None = None,
        value: Type[NewValue] | None = None,
        late: Late[K, V | Other] = None,
    ) -> dsl.Stream[K, NewValue]:
        """Like `join`, but unmatched records from either stream are combined with None.

        Java: `KStream.outerJoin`.
        """
        options = _Options(None, within, name, grace, value, late, keeps_left=True, keeps_right=True)
        return self._join(other, function, options)

    def _join(self, other: Any, function: Any, options: _Options) -> dsl.Stream[Any, Any]:
        if not isinstance(other, dsl.Stream | dsl.Table | dsl.GlobalTable):
            raise TypeError(f"{other!r} is not a stream or table. Create one with app.stream or app.table.")
        if isinstance(other, dsl.GlobalTable) != (options.on is not None):
            raise TypeError(
                "The `on` argument is required for joins with a global table, and not allowed for other "
                "joins."
            )
        if isinstance(other, dsl.Stream) != (options.within is not None):
            raise TypeError(
                "The `within` argument is required for stream-stream joins, and not allowed for other joins."
            )
        self.step.check_same_app(other.step)
        can_be_late = isinstance(other, dsl.Stream) or other.values.is_versioned
        check_late_is_supported(
            options.late, can_be_late=can_be_late, needs="a stream, or a table with a history"
        )

        joiner = self._function(function, "value", "other")
        if isinstance(other, dsl.GlobalTable):
            on = self._function(options.on, "value")
            start = joining.join_global(other.values, on, joiner, is_left=options.keeps_left)
            name = self.step.topology.new_name("KSTREAM-LEFTJOIN-")
            step = self.step.add_named_step(name, start, uses_null_keys=options.keeps_left)
        elif isinstance(other, dsl.Table):
            step = self._join_table(other, joiner, options)
        else:
            step = self._join_stream(other.step, joiner, options)

        return dsl.Stream(replace(step, value=format_of(function, options.value, step.name, "value")))

    def _join_table(self, table: dsl.Table[Any, Any], joiner: UserFunction, options: _Options) -> Step:
        step = joins.join_stream_with_table(
            self.step,
            table.step,
            table.values,
            joiner,
            options.name,
            _NO_TIME if options.grace is None else options.grace,
            is_left=options.keeps_left,
        )
        if table.values.is_versioned:
            add_late_step(options.late, self.step, step.name, step.name, "the join")
        return step

    def _join_stream(self, other: Step, joiner: UserFunction, options: _Options) -> Step:
        within = options.within
        name = options.name
        assert within is not None, "checked by `_join`"
        if name is None:
            raise TypeError("Stream-stream joins need a `name` for their stores.")

        merged = joins.join_streams(
            self.step,
            other,
            joiner,
            name,
            within if isinstance(within, JoinWindows) else JoinWindows(within, within),
            require_grace(options.grace, f"The join {name}"),
            keeps_left=options.keeps_left,
            keeps_right=options.keeps_right,
        )

        sides = merged.topology.nodes[merged.name].parents
        for records, side in zip((self.step, other), sides, strict=True):
            add_late_step(options.late, records, side, name, "the join")
        return merged
