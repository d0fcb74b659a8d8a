"""Adds aggregation steps to a topology, using the same step names and stores as Kafka Streams.

Each function returns the last step and the resulting table's values. `kind` is AGGREGATE or REDUCE, and
becomes part of the step names.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import Any

from ottla.client.serdes.serde import Serde, nullable, serde_for
from ottla.streams.dsl.steps import Step
from ottla.streams.dsl.table_steps import latest_values_store
from ottla.streams.processors import aggregating, sliding, stateless, tables, windowing
from ottla.streams.processors.aggregating import Aggregation, Aggregator
from ottla.streams.processors.emitting import Emit, Emitter, EmitterFactory, FinalEmitter
from ottla.streams.processors.regrouping import Regrouping
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.closing import ClosingSessionStore, ClosingWindowStore
from ottla.streams.state.stores.key_value import ChangelogWriter
from ottla.streams.state.stores.pairs import PairStore
from ottla.streams.state.stores.sessions import SessionStore
from ottla.streams.state.stores.windows import WindowStore
from ottla.streams.state.window_definitions import (
    SessionWindows,
    SlidingWindows,
    TimeWindows,
    Windows,
    milliseconds,
    minimum_retention_ms,
)
from ottla.streams.state.window_keys import SessionSerde, WindowSerde
from ottla.streams.topology.change_serde import ChangeSerde
from ottla.streams.topology.graph import Processor, ProcessorFactory, Sink, Source, Store, TopologyError
from ottla.streams.topology.stored_formats import STORED_NAMES
from ottla.streams.topology.table_values import ComputedValues, StoredValues, Values
from ottla.streams.topology.types import Format, require_serde
from ottla.streams.topology.user_function import UserFunction

AggregatedTable = tuple[Step, StoredValues]


def aggregate(
    step: Step,
    windows: Windows | None,
    emit: Emit,
    name: str,
    kind: str,
    aggregation: Aggregation,
    value: Format,
    ttl: timedelta | None = None,
    *,
    extra_retention_ms: int,
) -> AggregatedTable:
    """Aggregate records by key, or by key and window."""
    values = StoredValues(name)
    last = step.topology.new_name(f"KSTREAM-{kind}-")
    before = step.repartition_if_rekeyed(name)

    store, key, start = _plan_results(step.key, value, windows, emit, ttl, values, extra_retention_ms)
    step.topology.add_store(store)
    step.topology.stream_aggregations.add(name)

    table = replace(before.add_named_step(last, start(aggregation), (name,)), key=key, value=value)
    return table if emit.on_close else table.cached(), values


def aggregate_cogrouped(
    parts: Sequence[tuple[Step, UserFunction]],
    windows: Windows | None,
    name: str,
    initial: Callable[[], Any],
    value: Format,
    merge: UserFunction | None = None,
    ttl: timedelta | None = None,
    *,
    extra_retention_ms: int,
) -> AggregatedTable:
    """Aggregate several streams. Each part pairs a stream with the function that adds its values."""
    values = StoredValues(name)
    topic_names = (name if number == 1 else f"{name}-{number}" for number in range(1, len(parts) + 1))
    steps = [
        step.repartition_if_rekeyed(next(topic_names)) if step.has_new_key else step for step, _ in parts
    ]
    topology = steps[0].topology
    topology.copartitioned += [(steps[0].name, step.name) for step in steps[1:]]

    store, key, start = _plan_results(steps[0].key, value, windows, Emit(), ttl, values, extra_retention_ms)
    topology.add_store(store)
    topology.stream_aggregations.add(name)

    aggregated = [
        step.then(
            "COGROUPKSTREAM-AGGREGATE-", start(_cogroup_aggregation(initial, add, merge, number)), (name,)
        )
        for number, (step, (_, add)) in enumerate(zip(steps, parts, strict=True))
    ]

    merged = topology.new_name("COGROUPKSTREAM-MERGE-")
    topology.add(Processor(merged, tuple(step.name for step in aggregated), stateless.pass_through))
    return replace(steps[0], name=merged, key=key, value=value).cached(), values


def _cogroup_aggregation(
    initial: Callable[[], Any], add: UserFunction, merge: UserFunction | None, stream: int
) -> Aggregation:
    """Build the aggregation for one stream in a cogroup.

    The user passes `add` and `merge` to different DSL methods, so one function may take the key while the
    other doesn't.
    """
    if merge is None or merge.takes_key == add.takes_key:
        return Aggregation(initial, add.call, merge and merge.call, stream, add.takes_key)
    return Aggregation(initial, add.as_keyed_function(), merge.as_keyed_function(), stream, takes_key=True)


def _plan_results(
    key: Format,
    value: Format,
    windows: Windows | None,
    emit: Emit,
    ttl: timedelta | None,
    values: StoredValues,
    extra_retention_ms: int,
) -> tuple[Store, Format, Callable[[Aggregation], ProcessorFactory]]:
    """Return the result store, its key format, and a function that creates the step."""
    name = values.store
    if windows is None:
        return latest_values_store(name, key, value, ttl), key, partial(aggregating.aggregate, values)
    if ttl is not None:
        raise TopologyError(
            f"{name} is windowed, and windows are deleted after their grace period. Remove ttl. To keep "
            "windows for longer, pass retention to windowed_by."
        )

    store, window = _window_store(
        name, require_serde(key, name), require_serde(value, name), windows, emit, extra_retention_ms
    )

    if isinstance(windows, TimeWindows) and windows.advance and windows.advance != windows.size:
        store = replace(store, advance_ms=milliseconds(windows.advance))
    if emit.on_close:
        store = replace(store, closing_delay_ms=windows.closing_delay_ms)

    def create_step(aggregation: Aggregation) -> ProcessorFactory:
        start_emitter: EmitterFactory
        if emit.on_close:
            start_emitter = partial(
                FinalEmitter, name=name, windows=windows, key=window, idle_ms=emit.idle_ms
            )
        else:
            time_name = f"{name}/{aggregation.stream}" if aggregation.stream else name
            start_emitter = partial(Emitter, name=time_name, windows=windows)

        match windows:
            case TimeWindows():
                return windowing.aggregate_windows(values, windows, start_emitter, aggregation)
            case SlidingWindows():
                return sliding.aggregate_sliding(values, windows, start_emitter, aggregation)
            case SessionWindows():
                return windowing.aggregate_sessions(values, windows, start_emitter, aggregation)

    return store, window, create_step


def _window_store(
    name: str, key: Serde[Any], value: Serde[Any], windows: Windows, emit: Emit, extra_ms: int
) -> tuple[Store, Serde[Any]]:
    """Return the store for windowed results, and the serde for its keys."""
    kind = STORED_NAMES.get(type(windows), type(windows).__name__)  # a subclass has its own name
    delay_ms = windows.closing_delay_ms
    retention_ms = minimum_retention_ms(windows) + extra_ms

    create: Callable[[Storage, ChangelogWriter], Any]
    if isinstance(windows, SessionWindows):
        session_class = ClosingSessionStore if emit.on_close else SessionStore
        create = partial(session_class, key, value, retention_ms=retention_ms, extra_ms=extra_ms)
        return Store(name, create, None, retention_ms, windows=kind), SessionSerde(key, delay_ms)

    size_ms = milliseconds(windows.difference if isinstance(windows, SlidingWindows) else windows.size)
    store_class = ClosingWindowStore if emit.on_close else WindowStore
    create = partial(store_class, key, value, size_ms=size_ms, retention_ms=retention_ms, extra_ms=extra_ms)
    return Store(name, create, None, retention_ms, windows=kind), WindowSerde(key, size_ms, delay_ms)


def means_as_floats(step: Step, means: Values) -> tuple[Step, Values]:
    """Add a step that converts means to plain floats. The store keeps the sum and count of each mean."""
    as_float = UserFunction(float)
    floats = ComputedValues(means, as_float)
    floats.store = means.store
    start = tables.replace_values(floats, as_float, None, skips_empty=False)
    return replace(step.then("KTABLE-MAPVALUES-", start), value=serde_for(float)), floats


def regroup(rows: Step, group: Format, regrouping: Regrouping, name: str) -> Step:
    """Send the changes from a table's `group_by` step to the task that aggregates their group in `name`."""
    topology = rows.topology
    topic = f"{name}-repartition"
    group = require_serde(group, topic)
    changes = ChangeSerde(require_serde(rows.value, topic))

    sink = topology.new_name("KSTREAM-SINK-")
    source = topology.new_name("KSTREAM-SOURCE-")
    topology.repartition_topics[topic] = None
    topology.add(Sink(sink, (rows.name,), topic, nullable(group), changes))
    topology.add(Source(source, (topic,), nullable(group), changes))

    topology.grouped_stores[name] = regrouping.values.old_value_stores()
    regrouping.serialize_group = group.serialize
    regrouping.sinks[sink] = _add_pair_store(rows, group, name)
    return replace(rows, name=source, key=group)


def _add_pair_store(rows: Step, group: Serde[Any], aggregation: str) -> str | None:
    """Add the store in which an aggregation remembers what it has added, and return its name.

    Final results don't need one, because they are never subtracted.
    """
    topology = rows.topology
    upstream = [topology.stores[store] for store in topology.grouped_stores[aggregation]]
    if any(store.closing_delay_ms is not None for store in upstream):
        return None

    name = f"{aggregation}-pairs"
    serdes = require_serde(rows.key, name), require_serde(rows.value, name), group
    windows_ms = max((store.active_ms for store in upstream if store.windows), default=None)
    topology.add_store(Store(name, partial(PairStore, *serdes, windows_ms=windows_ms)))
    topology.pair_stores.add(name)

    step = topology.nodes[rows.name]
    assert isinstance(step, Processor), "it calls the function of group_by"
    step.stores += (name,)
    return name


def aggregate_table(
    changes: Step, name: str, kind: str, aggregation: Aggregation, remove: Aggregator, value: Format
) -> AggregatedTable:
    """Aggregate the changes from `regroup`. `remove` subtracts an old value."""
    values = StoredValues(name)
    changes.topology.add_store(latest_values_store(name, changes.key, value))
    start = aggregating.aggregate_table(values, aggregation, remove)
    return replace(changes, value=value).then(f"KTABLE-{kind}-", start, (name,)).cached(), values
