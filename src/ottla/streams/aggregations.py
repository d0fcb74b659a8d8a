"""Adds the steps of aggregations to a topology. Their names and stores are those of Kafka Streams.

Each function returns the last step, and the values of the resulting table. `kind` is AGGREGATE or REDUCE, as
in the names of the steps.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import Any

from ottla.client.serde import nullable
from ottla.streams.change_serde import ChangeSerde
from ottla.streams.processors import aggregating, sliding, stateless, windowing
from ottla.streams.processors.aggregating import Aggregation, Combine
from ottla.streams.state.key_value import Log
from ottla.streams.state.sessions import SessionStore
from ottla.streams.state.storage import Storage
from ottla.streams.state.window_keys import SessionSerde, WindowSerde
from ottla.streams.state.windows import WindowStore
from ottla.streams.steps import Step
from ottla.streams.table_steps import latest_values_store
from ottla.streams.table_values import StoredValues
from ottla.streams.topology import Processor, Source, Start, Store, TopologyError
from ottla.streams.types import Format, require_serde
from ottla.streams.windows import SessionWindows, SlidingWindows, TimeWindows, milliseconds

AggregatedTable = tuple[Step, StoredValues]
Windows = TimeWindows | SlidingWindows | SessionWindows


def aggregate(
    step: Step,
    windows: Windows | None,
    name: str,
    kind: str,
    aggregation: Aggregation,
    value: Format,
    ttl: timedelta | None = None,
) -> AggregatedTable:
    """Combine the records of each key, or of each key and window."""
    values = StoredValues(name)
    last = step.topology.new_name(f"KSTREAM-{kind}-")
    before = step.partitioned_by_key(name)
    store, key, start = _results(step.key, value, windows, ttl, values)
    step.topology.add_store(store)
    return replace(before.then_named(last, start(aggregation), (name,)), key=key, value=value), values


def aggregate_cogrouped(
    parts: Sequence[tuple[Step, Combine]],
    windows: Windows | None,
    name: str,
    initial: Callable[[], Any],
    value: Format,
    merge: Combine | None = None,
    ttl: timedelta | None = None,
) -> AggregatedTable:
    """Combine the records of several streams. Each part is a stream and the function that adds a value."""
    values = StoredValues(name)
    steps = [step.partitioned_by_key(name) for step, _ in parts]
    topology = steps[0].topology
    topology.copartitioned += [(steps[0].name, step.name) for step in steps[1:]]
    store, key, start = _results(steps[0].key, value, windows, ttl, values)
    topology.add_store(store)
    aggregated = [
        step.then("COGROUPKSTREAM-AGGREGATE-", start(Aggregation(initial, add, merge, number)), (name,))
        for number, (step, (_, add)) in enumerate(zip(steps, parts, strict=True))
    ]
    merged = topology.new_name("COGROUPKSTREAM-MERGE-")
    topology.add(Processor(merged, tuple(step.name for step in aggregated), stateless.pass_through))
    return replace(steps[0], name=merged, key=key, value=value), values


def _results(
    key: Format, value: Format, windows: Windows | None, ttl: timedelta | None, values: StoredValues
) -> tuple[Store, Format, Callable[[Aggregation], Start]]:
    """Return the store for the results, the format of their keys, and the function that creates the step."""
    name = values.store
    if windows is None:
        return latest_values_store(name, key, value, ttl), key, partial(aggregating.aggregate, values)
    if ttl is not None:
        raise TopologyError(f"{name} has windows, which are deleted after their grace period. Leave out ttl.")
    key, value, grace_ms = require_serde(key, name), require_serde(value, name), milliseconds(windows.grace)
    create: Callable[[Storage, Log], Any]
    kind = type(windows).__name__
    if isinstance(windows, SessionWindows):
        retention_ms = milliseconds(windows.gap) + grace_ms
        create = partial(SessionStore, key, value, retention_ms=retention_ms)
        start = partial(windowing.aggregate_sessions, values, windows)
        return Store(name, create, None, retention_ms, windows=kind), SessionSerde(key, retention_ms), start
    if isinstance(windows, SlidingWindows):
        size_ms, start = milliseconds(windows.difference), partial(sliding.aggregate_sliding, values, windows)
        retention_ms = 2 * size_ms + grace_ms  # new windows copy the aggregates of earlier ones
    else:
        size_ms, start = milliseconds(windows.size), partial(windowing.aggregate_windows, values, windows)
        retention_ms = size_ms + grace_ms
    create = partial(WindowStore, key, value, size_ms=size_ms, retention_ms=retention_ms)
    return Store(name, create, None, retention_ms, windows=kind), WindowSerde(key, size_ms, grace_ms), start


def aggregate_table(
    step: Step, name: str, kind: str, aggregation: Aggregation, remove: Combine, value: Format
) -> AggregatedTable:
    """Combine the values of a table that was grouped by another key. `remove` subtracts an old value."""
    topology, topic, values = step.topology, f"{name}-repartition", StoredValues(name)
    key, changes = nullable(require_serde(step.key, topic)), ChangeSerde(require_serde(step.value, topic))
    topology.repartition_topics[topic] = None
    step.write("KSTREAM-SINK-", topic, key, changes)
    source = topology.new_name("KSTREAM-SOURCE-")
    topology.add(Source(source, (topic,), key, changes))
    topology.add_store(latest_values_store(name, step.key, value))
    start = aggregating.aggregate_table(values, aggregation, remove)
    return replace(step, name=source, value=value).then(f"KTABLE-{kind}-", start, (name,)), values
