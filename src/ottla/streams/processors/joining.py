"""Stream-table and table-table joins."""

from collections.abc import Callable
from typing import Any

from ottla.streams.processors.regrouping import connect_rechecks
from ottla.streams.state.stores.buffer import RecordBuffer
from ottla.streams.state.stores.key_value import KeyValueStore, Timestamped
from ottla.streams.topology.graph import ProcessorContext, ProcessorFactory, RecordHandler
from ottla.streams.topology.key_forms import GlobalLookupCheck
from ottla.streams.topology.table_values import StoreLookup, ValueGetter, Values
from ottla.streams.topology.user_function import UserFunction


def join_global(
    table: Values, select: UserFunction, function: UserFunction, *, is_left: bool
) -> ProcessorFactory:
    """Join each record with the global table's value for the key that `select` returns."""
    join, takes_key = function

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward
        get = table.getter(context)
        (store,) = table.require_stores()
        lookups = GlobalLookupCheck(store, context.store(store))

        def process(key: Any, value: Any, timestamp: int) -> None:
            if value is None:
                context.drop()
                return

            selected = select.call(key, value) if takes_key else select.call(value)
            found = None if selected is None else get(selected)
            if lookups.is_needed and selected is not None:
                lookups.check(selected, is_found=found is not None)
            if found is not None or is_left:
                other = None if found is None else found.value
                forward(key, join(key, value, other) if takes_key else join(value, other), timestamp)
            else:
                context.drop()

        return process

    return start


def join_stream(table: Values, function: UserFunction, *, is_left: bool) -> ProcessorFactory:
    """Join each record with its key's current value. A left join also keeps unmatched records.

    If the table is versioned, the value as of the record's timestamp is used. The record is late if that
    value has already expired from the history.
    """
    join, takes_key = function

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward
        get = table.getter(context)
        is_versioned = table.is_versioned
        histories = [context.store(name) for name in table.require_stores() if is_versioned]

        def process(key: Any, value: Any, timestamp: int) -> None:
            if value is None or (key is None and not is_left):
                context.drop()
                return

            found = None
            if key is not None:
                found = get(key, timestamp) if is_versioned else get(key)
            if (
                is_versioned
                and found is None
                and any(history.is_before_history(timestamp) for history in histories)
            ):
                context.pass_late(key, value, timestamp)

            if found is not None or is_left:
                other = None if found is None else found.value
                forward(key, join(key, value, other) if takes_key else join(value, other), timestamp)
            else:
                context.drop()

        return process

    return start


def join_after_grace(
    table: Values, function: UserFunction, buffer: str, grace_ms: int, *, is_left: bool
) -> ProcessorFactory:
    """Like `join_stream`, but each record waits `grace_ms` for late table updates (KIP-923)."""
    start_join = join_stream(table, function, is_left=is_left)

    def start(context: ProcessorContext) -> RecordHandler:
        join = start_join(context)
        waiting: RecordBuffer[Any, Any] = context.store(buffer)
        release = context.isolate(lambda key, value, timestamp: join(*waiting.decode(key, value), timestamp))

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is None or value is None or timestamp < waiting.latest_ms - grace_ms:
                join(key, value, timestamp)
                return

            headers = context.headers()
            waiting.add(key, value, timestamp, headers)
            for record in waiting.until(waiting.latest_ms - grace_ms):
                context.set_headers(record.headers)
                release(record.key, record.value, record.timestamp)
                waiting.remove(record)
            context.set_headers(headers)

        return process

    return start


class JoinedValues:
    """The values of a table-table join.

    With `keeps_left`, a left value without a match is joined with None. `keeps_right` does the same for right
    values.
    """

    is_versioned = False

    def __init__(
        self, left: Values, right: Values, function: UserFunction, *, keeps_left: bool, keeps_right: bool
    ) -> None:
        self.left = left
        self.right = right
        self._function, self._takes_key = function
        self._keeps_left = keeps_left
        self._keeps_right = keeps_right
        self.store: str | None = None
        """The store for the results, if there is one."""
        self.sends_old = False
        self.regroupings: list[str] = []
        """The steps that were passed to `add_regrouping`."""
        if keeps_left:
            left.require_old_values()
        if keeps_right:
            right.require_old_values()

    def require_stores(self) -> tuple[str, ...]:
        return (
            (*self.left.require_stores(), *self.right.require_stores())
            if self.store is None
            else (self.store,)
        )

    def old_value_stores(self) -> tuple[str, ...]:
        # Even if the join has its own store, it computes old results from one side's change and the other
        # side's value.
        sides = self.left, self.right
        stores = [store for side in sides for store in (*side.old_value_stores(), *side.require_stores())]
        return tuple(dict.fromkeys(stores))

    def getter(self, context: StoreLookup) -> ValueGetter:
        if self.store is not None:
            store: KeyValueStore[Any, Any] = context.store(self.store)
            return store.get

        get_left = self.left.getter(context)
        get_right = self.right.getter(context)

        def get(key: Any) -> Timestamped[Any] | None:
            left = get_left(key)
            right = get_right(key)
            value = self._join(key, left and left.value, right and right.value)
            times = [found.timestamp for found in (left, right) if found is not None]
            return None if value is None else Timestamped(value, max(times))

        return get

    def require_old_values(self, *, if_stored: bool = False) -> bool:
        self.left.require_old_values()
        self.right.require_old_values()
        self.sends_old = True
        return True

    def add_regrouping(self, step: str) -> None:
        if self.store is None:
            self.regroupings.append(step)
            self.left.add_regrouping(step)
            self.right.add_regrouping(step)

    def left_change_handler(self, context: ProcessorContext) -> RecordHandler:
        return self._changes(context, self.right, self._join, keeps_unmatched=self._keeps_left)

    def right_change_handler(self, context: ProcessorContext) -> RecordHandler:
        def join(key: Any, right: Any, left: Any) -> Any:
            return self._join(key, left, right)

        return self._changes(context, self.left, join, keeps_unmatched=self._keeps_right)

    def _changes(
        self,
        context: ProcessorContext,
        other: Values,
        join: Callable[[Any, Any, Any], Any],
        *,
        keeps_unmatched: bool,
    ) -> RecordHandler:
        """Join one table's changes with the other table's current values."""
        forward = context.forward
        recheck = connect_rechecks(context, self.regroupings)
        get = other.getter(context)
        sends_old = self.sends_old

        def process(key: Any, change: tuple[Any, Any], timestamp: int) -> None:
            new, old = change
            found = get(key)
            if found is None:
                if not keeps_unmatched or (new is None and old is None):
                    recheck(key, timestamp)
                    return
                joined = None
            else:
                joined = found.value
                timestamp = max(timestamp, found.timestamp)
            forward(key, (join(key, new, joined), join(key, old, joined) if sends_old else None), timestamp)

        return process

    def merge(self, context: ProcessorContext) -> RecordHandler:
        """Write the join results to the result store, if there is one."""
        if self.store is None:
            return context.forward
        forward = context.forward
        store: KeyValueStore[Any, Any] = context.store(self.store)

        def process(key: Any, change: tuple[Any, Any], timestamp: int) -> None:
            store.put(key, change[0], timestamp)
            forward(key, change, timestamp)

        return process

    def _join(self, key: Any, left: Any, right: Any) -> Any:
        if left is None and right is None:
            return None
        is_complete = (left is not None or self._keeps_right) and (right is not None or self._keeps_left)
        if not is_complete:
            return None
        return self._function(key, left, right) if self._takes_key else self._function(left, right)
