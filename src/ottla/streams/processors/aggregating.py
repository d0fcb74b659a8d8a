"""Aggregation steps, which fold a key's values into one and forward (new, old) changes."""

from collections.abc import Callable
from functools import partial
from typing import Any, Final, NamedTuple

from ottla.streams.processors.tables import forward_expired
from ottla.streams.state.stores.key_value import KeyValueStore, Timestamped
from ottla.streams.topology.graph import ProcessorContext, ProcessorFactory, RecordHandler
from ottla.streams.topology.table_values import StoredValues
from ottla.streams.topology.user_function import UserFunction

Aggregator = Callable[..., Any]
"""Computes the new aggregate from the old aggregate and a value, optionally taking the key as its first
argument."""
_NOTHING: Final = object()


class Aggregation(NamedTuple):
    """The functions that define an aggregation."""

    initial: Callable[[], Any]
    """Returns the initial aggregate."""
    combine: Aggregator
    merge: Aggregator | None = None
    """Combines the aggregates of two sessions when they merge."""
    stream: int = 0
    """The stream's index in a `cogroup`. As in Java, each stream closes windows based on its own
    timestamps."""
    takes_key: bool = False
    """Whether `combine` and `merge` take the key, in which case processors bind it with `for_key`."""

    def for_key(self, key: Any) -> "Aggregation":
        """Return this aggregation with `key` bound, so that its functions take only values."""
        merge = None if self.merge is None else partial(self.merge, key)
        return Aggregation(self.initial, partial(self.combine, key), merge, self.stream)

    def add(self, found: tuple[Any, int] | None, value: Any, timestamp: int) -> tuple[Any, int]:
        """Return the new aggregate, and the timestamp of the latest record."""
        if found is None:
            return self.combine(self.initial(), value), timestamp
        total, latest = found
        return self.combine(total, value), timestamp if timestamp > latest else latest  # noqa: FURB136  # faster

    def old_value(self, found: Timestamped[Any] | None) -> Any:
        """Return the old value for a change. For a new key this is the initial value, as in Kafka Streams."""
        old = self.initial() if found is None else found.value
        return None if old is _NOTHING else old


COUNTING: Final = Aggregation(int, lambda count, _: count + 1, int.__add__)


def reduce_aggregation(function: UserFunction) -> Aggregation:
    """Return an aggregation that uses the first value as its initial aggregate."""
    combine, takes_key = function

    def add(old: Any, value: Any) -> Any:
        return value if old is _NOTHING else combine(old, value)

    def add_with_key(key: Any, old: Any, value: Any) -> Any:
        return value if old is _NOTHING else combine(key, old, value)

    chosen = add_with_key if takes_key else add
    return Aggregation(lambda: _NOTHING, chosen, chosen, takes_key=takes_key)


def aggregate(values: StoredValues, aggregation: Aggregation) -> ProcessorFactory:
    """Aggregate each key's values, skipping records with a null key or value."""
    takes_key = aggregation.takes_key

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward
        sends_old = values.sends_old
        add_value = aggregation.add
        store: KeyValueStore[Any, Any] = context.store(values.store)
        forward_expired(store, context, sends_old=sends_old)

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is None or value is None:
                context.drop()
                return

            # Read the aggregate twice, because `combine` may mutate the object that it is passed.
            old = aggregation.old_value(store.get(key)) if sends_old else None
            add = aggregation.for_key(key).add if takes_key else add_value
            new, latest = store.update(key, add, value, timestamp)
            forward(key, (new, old), latest)

        return process

    return start


def aggregate_table(values: StoredValues, aggregation: Aggregation, remove: Aggregator) -> ProcessorFactory:
    """Apply a table's changes by subtracting the old value from the aggregate and adding the new one."""
    takes_key = aggregation.takes_key

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward
        sends_old = values.sends_old
        store: KeyValueStore[Any, Any] = context.store(values.store)

        def process(key: Any, change: tuple[Any, Any], timestamp: int) -> None:
            new_value, old_value = change
            old = aggregation.old_value(store.get(key)) if sends_old else None

            current = store.get(key)
            latest = timestamp
            if current is not None:
                latest = max(timestamp, current.timestamp)
                if old_value is not None:
                    total = current.value
                    remainder = remove(key, total, old_value) if takes_key else remove(total, old_value)
                    current = None if remainder is None else Timestamped(remainder, latest)

            if new_value is not None:
                keyed = aggregation.for_key(key) if takes_key else aggregation
                current = Timestamped(*keyed.add(current, new_value, latest))

            new = None if current is None else current.value
            store.put(key, new, timestamp if new is None else latest)
            forward(key, (new, old), latest)

        return process

    return start
