"""The joins of a stream: with a table, a global table or another stream."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any, Generic, overload

from ottla.streams import dsl, joins
from ottla.streams.dsl.type_variables import K, NewKey, NewValue, Other, V
from ottla.streams.processors import joining
from ottla.streams.steps import Step
from ottla.streams.types import (
    Type,
    format_of,
)
from ottla.streams.windows import (
    JoinWindows,
)

_NO_TIME = timedelta(0)


class StreamJoins(Generic[K, V]):
    """The methods of `Stream` that join it."""

    def __init__(self, step: Step) -> None:
        self.step = step

    @overload
    def join(
        self,
        other: dsl.Table[K, Other],
        function: Callable[[V, Other], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
        grace: timedelta = _NO_TIME,
    ) -> dsl.Stream[K, NewValue]: ...

    @overload
    def join(
        self,
        other: dsl.GlobalTable[NewKey, Other],
        function: Callable[[V, Other], NewValue],
        *,
        on: Callable[[V], NewKey | None],
        value: Type[NewValue] | None = None,
    ) -> dsl.Stream[K, NewValue]: ...

    @overload
    def join(
        self,
        other: dsl.Stream[K, Other],
        function: Callable[[V, Other], NewValue],
        *,
        within: timedelta | JoinWindows,
        name: str,
        grace: timedelta = _NO_TIME,
        value: Type[NewValue] | None = None,
    ) -> dsl.Stream[K, NewValue]: ...

    def join(self, other: Any, function: Any, **options: Any) -> dsl.Stream[Any, Any]:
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
        other: dsl.Table[K, Other],
        function: Callable[[V, Other | None], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
        grace: timedelta = _NO_TIME,
    ) -> dsl.Stream[K, NewValue]: ...

    @overload
    def left_join(
        self,
        other: dsl.GlobalTable[NewKey, Other],
        function: Callable[[V, Other | None], NewValue],
        *,
        on: Callable[[V], NewKey | None],
        value: Type[NewValue] | None = None,
    ) -> dsl.Stream[K, NewValue]: ...

    @overload
    def left_join(
        self,
        other: dsl.Stream[K, Other],
        function: Callable[[V, Other | None], NewValue],
        *,
        within: timedelta | JoinWindows,
        name: str,
        grace: timedelta = _NO_TIME,
        value: Type[NewValue] | None = None,
    ) -> dsl.Stream[K, NewValue]: ...

    def left_join(self, other: Any, function: Any, **options: Any) -> dsl.Stream[Any, Any]:
        """Like `join`, but a record without a match is combined with None."""
        return self._join(other, function, keeps_left=True, **options)

    def outer_join(
        self,
        other: dsl.Stream[K, Other],
        function: Callable[[V | None, Other | None], NewValue],
        *,
        within: timedelta | JoinWindows,
        name: str,
        grace: timedelta = _NO_TIME,
        value: Type[NewValue] | None = None,
    ) -> dsl.Stream[K, NewValue]:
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
    ) -> dsl.Stream[Any, Any]:
        if not isinstance(other, dsl.Stream | dsl.Table | dsl.GlobalTable):
            raise TypeError(f"{other!r} is not a stream or table. Create one with app.stream or app.table.")
        if isinstance(other, dsl.GlobalTable) != (on is not None):
            raise TypeError("Joins with a global table need the argument `on`. Other joins do not have it.")
        if isinstance(other, dsl.Stream) != (within is not None):
            raise TypeError("Joins of two streams need the argument `within`. Other joins do not have it.")
        self.step.check_same_app(other.step)
        if isinstance(other, dsl.GlobalTable):
            start = joining.join_global(other.values, on, function, is_left=keeps_left)
            step = self.step.then("KSTREAM-LEFTJOIN-", start)
        elif isinstance(other, dsl.Table):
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
        return dsl.Stream(replace(step, value=format_of(function, value, step.name, "value")))
