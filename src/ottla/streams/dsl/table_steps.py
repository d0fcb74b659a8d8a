"""Adds table steps to a topology, using the same step names and stores as Kafka Streams.

Most functions return the last step and the resulting table's values.
"""

from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import Any, get_args

from ottla.client.core.settings import check_choice
from ottla.client.serdes.serde import nullable
from ottla.client.topic import Topic, input_serdes
from ottla.streams.dsl.steps import Step
from ottla.streams.processors import stateless, suppressing, tables
from ottla.streams.state.stores.expiring import key_value_store
from ottla.streams.state.stores.pending import PendingStore
from ottla.streams.state.stores.versions import VersionedStore
from ottla.streams.state.window_definitions import check_positive, milliseconds
from ottla.streams.state.window_keys import SessionSerde, WindowSerde
from ottla.streams.topology.graph import Processor, Source, Store, TimestampExtractor, Topology, TopologyError
from ottla.streams.topology.table_values import (
    ComputedValues,
    SourceValues,
    StoredValues,
    SuppressedValues,
    Values,
)
from ottla.streams.topology.types import Format, check_is_function_or_none, check_is_topic, require_serde
from ottla.streams.topology.user_function import UserFunction


def read_table(
    topology: Topology,
    topic: Topic[Any, Any],
    name: str | None,
    *,
    is_global: bool = False,
    ttl: timedelta | None = None,
    history: timedelta | None = None,
    timestamp: TimestampExtractor | None = None,
) -> tuple[Step, SourceValues]:
    """Read a topic as a table.

    Without a `name`, the table is materialized only if a later step needs it.
    """
    check_is_topic(topic)
    check_is_function_or_none(timestamp)
    if name is None and (ttl or history):
        raise TopologyError(
            f"The table for {topic.name} has a ttl or a history, so it needs a name. Pass one to this step."
        )

    source_topic = topic.name if is_global or topology.reuses_source_topics else None
    # Avoid a generated name. Its number would change when steps are added, and the table would then lose its
    # changelog.
    prefix = f"{topic.name}-STATE-STORE"
    store_name = name or topology.new_name(f"{prefix}-", None if source_topic else prefix)
    topology.table_topics[topic.name] = store_name

    source = topology.new_name("KSTREAM-SOURCE-")
    input_key, input_value = input_serdes(topic)
    topology.add_source(Source(source, (topic.name,), nullable(input_key), nullable(input_value), timestamp))
    store = replace(
        table_store(store_name, topic.key, topic.value, source_topic, ttl, history), is_global=is_global
    )

    step = Step(topology, source, topic.key, topic.value)
    is_stored = name is not None or is_global
    return keep_latest_values(step, topology.new_name("KTABLE-SOURCE-"), store, is_stored=is_stored)


def stream_to_table(
    stream: Step, name: str, ttl: timedelta | None, history: timedelta | None
) -> tuple[Step, SourceValues]:
    """Convert a stream to a table that keeps each key's latest value."""
    stream.topology.new_name("KSTREAM-TOTABLE-", name)
    step = stream.repartition_if_rekeyed(name)
    store = table_store(name, step.key, step.value, ttl=ttl, history=history)
    return keep_latest_values(step, name, store)


def keep_latest_values(
    records: Step, name: str, store: Store, *, is_stored: bool = True
) -> tuple[Step, SourceValues]:
    """Add the step `name`, which turns records into table updates.

    If `is_stored` is false, the store is created only when a later step needs the values.
    """
    processor = Processor(name, (records.name,), stateless.pass_through)
    values = SourceValues(records.topology, processor, store)
    processor.start = tables.read_versions(store.name) if values.is_versioned else tables.read_table(values)
    records.topology.add(processor)
    if is_stored:
        values.require_stores()
    return replace(records, name=name), values


def replace_values(
    table: Step,
    values: Values,
    prefix: str,
    function: UserFunction,
    value: Format,
    name: str | None,
    *,
    is_filter: bool,
) -> tuple[Step, Values]:
    """Replace each value with the result of `function`, or delete the key if the result is None.

    With a `name`, the results are kept in a store.
    """
    computed: Values = ComputedValues(values, function) if name is None else StoredValues(name)
    if name is not None:
        table.topology.add_store(latest_values_store(name, table.key, value))
    if is_filter:
        # A filter needs the old value to avoid sending tombstones for keys that it never forwarded.
        computed.sends_old = values.require_old_values(if_stored=True)

    start = tables.replace_values(computed, function, name, skips_empty=is_filter and not values.is_versioned)
    step = replace(table.then(prefix, start, () if name is None else (name,)), value=value)
    return step if name is None else step.cached(), computed


def suppress(
    table: Step,
    values: Values,
    name: str,
    time_limit: timedelta | None,
    idle: timedelta | None,
    buffer: suppressing.BufferConfig,
) -> tuple[Step, SuppressedValues]:
    """Buffer updates for `time_limit` or, if there is no limit, until their window closes."""
    key = require_serde(table.key, name)
    value = require_serde(table.value, name)
    if values.is_versioned:
        raise TopologyError(f"suppress({name!r}) needs a table without a history.")

    if time_limit is not None:
        wait_ms = milliseconds(time_limit)
    elif isinstance(key, WindowSerde | SessionSerde):
        wait_ms = key.grace_ms
    else:
        raise TopologyError(
            f"suppress({name!r}) needs a time_limit, because {table.name} is not a windowed table."
        )

    store = f"{name}-store"
    is_final = time_limit is None
    _check_buffer(name, buffer, is_final=is_final)
    if idle is not None:
        check_positive(idle, "idle")

    table.topology.add_store(Store(store, partial(PendingStore, key, value)))
    suppressed = SuppressedValues(values, store, is_final=is_final)
    idle_ms = None if idle is None else milliseconds(idle)
    start = suppressing.suppress(store, wait_ms, idle_ms, buffer, is_final=is_final)
    return table.add_named_step(name, start, (store,)), suppressed


def _check_buffer(name: str, buffer: suppressing.BufferConfig, *, is_final: bool) -> None:
    check_choice("when_full", buffer.when_full, get_args(suppressing.WhenFull))
    if buffer.when_full == "emit" and (is_final or not buffer.has_limit):
        raise TopologyError(
            f"suppress({name!r}) needs a time_limit and max_records or max_bytes to emit results early."
        )
    for argument, limit in (("max_records", buffer.max_records), ("max_bytes", buffer.max_bytes)):
        if limit is not None and (not isinstance(limit, int) or limit < 1):
            raise ValueError(f"{argument} is {limit!r}, but must be an int of at least 1.")


def latest_values_store(name: str, key: Format, value: Format, ttl: timedelta | None = None) -> Store:
    """Return a store for the latest value of each key."""
    return Store(name, key_value_store(require_serde(key, name), require_serde(value, name), ttl))


def table_store(
    name: str,
    key: Format,
    value: Format,
    source_topic: str | None = None,
    ttl: timedelta | None = None,
    history: timedelta | None = None,
) -> Store:
    """Return the store for a table: a versioned store if `history` is set, else a key-value store.

    A table with a `source_topic` is restored from that topic, unless the table has a `ttl`. A table with a
    `ttl` needs a changelog, because the source topic still contains the expired keys.
    """
    if history is None:
        return replace(latest_values_store(name, key, value, ttl), source_topic=None if ttl else source_topic)

    if ttl is not None:
        raise TopologyError(f"{name} has both a ttl and a history. Remove one of them.")
    check_positive(history, "history")

    history_ms = milliseconds(history)
    serdes = require_serde(key, name), require_serde(value, name)
    create = partial(VersionedStore, *serdes, history_ms=history_ms)
    return Store(name, create, source_topic, history_ms=history_ms)
