"""The `group_by` step of a table, which tells its aggregations what to add and what to subtract.

Kafka Streams computes what to subtract by passing a row's old value through the application's functions. If
a new version has edited one of them, it subtracts something that was never added. Instead, each aggregation
has a `PairStore` with the pairs that it added, and subtracts those.

Invariants:

- Once a store is filled, it holds exactly the pairs that its aggregation includes.
- A task processes nothing until its stores are filled. An aggregation can be older than its store, which is
  then computed from the table's current rows.
"""

from collections.abc import Callable, Iterator, Mapping
from itertools import chain
from typing import Any, Final

from ottla.streams.state.stores.pairs import Pair, PairStore
from ottla.streams.state.stores.pending import PendingStore
from ottla.streams.topology.graph import ProcessorContext, RecordHandler
from ottla.streams.topology.stored_formats import generation_name
from ottla.streams.topology.table_values import TaskStores, ValueGetter, Values
from ottla.streams.topology.user_function import UserFunction

_RECHECK: Final = object(), object()
"""Replaces a change that an earlier step skipped as empty. An older version may still have added that row."""


def connect_rechecks(context: ProcessorContext, steps: list[str]) -> Callable[[Any, int], None]:
    """Return the function that a step calls with the key and timestamp of each change that it skips."""
    handlers = [context.child(step) for step in steps]

    def recheck(key: Any, timestamp: int) -> None:
        for process in handlers:
            process(key, _RECHECK, timestamp)

    return recheck


class Regrouping:
    """Forwards a table's changes with the key that `function` returns.

    If that key changes, the value is removed from its old group. Groups are identified by their serialized
    keys, because keys that compare equal, such as 1 and 1.0, can serialize differently.
    """

    def __init__(self, values: Values, function: UserFunction) -> None:
        self.values = values
        self._function, self._takes_key = function
        self.serialize_group: Callable[[Any], object] = repr
        """Set along with the first sink, because only an aggregation requires the groups' type."""
        self.sinks: dict[str, str | None] = {}
        """Each aggregation's sink, with the name of its `PairStore` if it has one."""

    def start(self, context: ProcessorContext) -> RecordHandler:
        get = self.values.getter(TaskStores(context.task_stores))
        outputs: list[tuple[RecordHandler, PairStore | None]] = []
        for sink, name in self.sinks.items():
            outputs.append((context.child(sink), None if name is None else context.store(name)))
            if name is not None:
                self._fill_if_needed(context, name, get)

        def process(key: Any, change: tuple[Any, Any], timestamp: int) -> None:
            is_recheck = change is _RECHECK
            new = self._current_pair(get, key) if is_recheck else self._pair(key, change[0])

            for forward, pairs in outputs:
                if pairs is None or pairs.may_have_expired(key):
                    if not is_recheck:
                        self._forward(forward, new, self._pair(key, change[1]), timestamp)
                elif not (is_recheck and pairs.holds(key, new)):
                    self._forward(forward, new, pairs.get(key), timestamp)
                    pairs.put(key, new, timestamp)

        return process

    def _forward(self, forward: RecordHandler, new: Pair | None, old: Pair | None, timestamp: int) -> None:
        if new and old and self.serialize_group(new.group) == self.serialize_group(old.group):
            forward(new.group, (new.value, old.value), timestamp)
            return
        if old:
            forward(old.group, (None, old.value), timestamp)
        if new:
            forward(new.group, (new.value, None), timestamp)

    def _pair(self, key: Any, value: Any) -> Pair | None:
        if value is None:
            return None
        group = self._function(key, value) if self._takes_key else self._function(value)
        return None if group is None else Pair(group, value)

    def _current_pair(self, get: ValueGetter, key: Any) -> Pair | None:
        found = get(key)
        return None if found is None else self._pair(key, found.value)

    def _fill_if_needed(self, context: ProcessorContext, name: str, get: ValueGetter) -> None:
        pairs: PairStore = context.store(name)
        generation = context.saved_time(generation_name(name)).ms
        if pairs.filled_generation is not None and pairs.filled_generation >= generation:
            return

        def fill() -> Iterator[None]:
            """Compute every row's pair. After a restart, the rows that are done aren't written again."""
            for key in chain(pairs.keys(), self._keys(context.task_stores)):
                pairs.put(key, self._current_pair(get, key), 0)
                yield
            pairs.mark_filled(generation)

        context.backfill(fill())

    def _keys(self, stores: Mapping[str, Any]) -> Iterator[Any]:
        """Iterate over all keys that the table may have. A joined table's keys can repeat."""
        for name in self.values.require_stores():
            store = stores[name]
            yield from store.keys() if isinstance(store, PendingStore) else (key for key, _ in store.items())
