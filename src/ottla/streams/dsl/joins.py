"""Adds join steps to a topology, using the same step names and stores as Kafka Streams."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import Any, Final

from ottla.client.serdes.serde import Serde, nullable
from ottla.streams.dsl.steps import Step
from ottla.streams.dsl.table_steps import keep_latest_values, latest_values_store
from ottla.streams.processors import joining, stateless, stream_joining
from ottla.streams.processors.foreign_keys import ForeignKeyJoin, keep_results
from ottla.streams.processors.tables import without_late_changes
from ottla.streams.state.stores.buffer import RecordBuffer
from ottla.streams.state.stores.subscriptions import ResponseSerde, SubscriptionSerde, SubscriptionStore
from ottla.streams.state.stores.unmatched import UnmatchedStore
from ottla.streams.state.stores.windows import WindowStore
from ottla.streams.state.window_definitions import JoinWindows, grace_milliseconds, milliseconds
from ottla.streams.topology.graph import Processor, Sink, Source, Store, Topology, TopologyError
from ottla.streams.topology.table_values import Values
from ottla.streams.topology.types import Format, require_serde
from ottla.streams.topology.user_function import UserFunction

_JOINED_WINDOWS_MS: Final = 24 * 60 * 60 * 1000
"""Extra retention for windows that take part in a join.

It applies when the task can't tell how far the other side of the join is lagging.
"""


def join_stream_with_table(
    stream: Step,
    table: Step,
    values: Values,
    function: UserFunction,
    name: str | None,
    grace: timedelta,
    *,
    is_left: bool,
) -> Step:
    """Join each record with the table's value for its key.

    A `name` is required if the stream must be repartitioned, or if its records wait for late values
    (`grace`).
    """
    step = stream.repartition_if_rekeyed(name)
    topology = step.topology
    stores = values.require_stores()
    grace_ms = grace_milliseconds(grace)

    topology.copartitioned.append((step.name, table.name))
    topology.table_joins.append((step.name, table.name))
    start = joining.join_stream(values, function, is_left=is_left)
    join = topology.new_name("KSTREAM-LEFTJOIN-" if is_left else "KSTREAM-JOIN-", name)

    if grace_ms > 0:
        if name is None:
            raise TopologyError(f"{join} has a grace period, so it needs a name. Pass one to this step.")
        if not values.is_versioned or any(
            grace_ms > (topology.stores[store].history_ms or 0) for store in stores
        ):
            raise TopologyError(
                f"{join} has a grace period, so its table needs a history of at least {grace}."
            )

        buffer = f"{name}-Buffer"
        key = require_serde(step.key, name)
        value = require_serde(step.value, name)
        topology.add_store(Store(buffer, partial(RecordBuffer, key, value)))
        start = joining.join_after_grace(values, function, buffer, grace_ms, is_left=is_left)
        stores = (buffer, *stores)

    return step.add_named_step(join, start, stores, uses_null_keys=is_left)


def join_streams(
    left: Step,
    right: Step,
    function: UserFunction,
    name: str,
    within: JoinWindows,
    grace: timedelta,
    *,
    keeps_left: bool,
    keeps_right: bool,
) -> Step:
    """Join records that have the same key, and whose timestamps are `within` these windows.

    With `keeps_left`, a left record without a match is joined with None. `keeps_right` does the same for
    right records.
    """
    left = left.repartition_if_rekeyed(f"{name}-left")
    right = right.repartition_if_rekeyed(f"{name}-right")
    topology = left.topology
    grace_ms = grace_milliseconds(grace)
    before_ms = milliseconds(within.before)
    after_ms = milliseconds(within.after)

    topology.copartitioned.append((left.name, right.name))
    for _ in range(5):
        topology.new_name("")  # use up the numbers that Kafka Streams gives these steps

    left_store = f"{name}{'-outer' * keeps_right}-this-join-store"
    right_store = f"{name}{'-outer' * keeps_left}-other-join-store"
    # In a self-join, the left side stores each record before the right side sees it.
    has_one_store = topology.is_optimized and left.name == right.name and not keeps_left
    stores = {left_store: left} if has_one_store else {left_store: left, right_store: right}
    for store, stream in stores.items():
        serdes = require_serde(left.key, name), require_serde(stream.value, name)
        topology.add_store(_join_window_store(store, serdes, before_ms + after_ms, grace_ms))
    unmatched = _add_unmatched_store(left, right, name, is_outer=keeps_right) if keeps_left else None

    join_both = stream_joining.StreamJoin(left_store, function, before_ms, after_ms, grace_ms, unmatched)
    shared = () if unmatched is None else (unmatched,)

    def join_side(stream: Step, kind: str, own: str, others: str, *, is_left: bool, keeps: bool) -> str:
        """Store one stream's records, and join them against the other stream's store."""
        if own in stores:
            stream = stream.add_named_step(
                f"{name}-{kind}-windowed", stream_joining.join_and_store(own), (own,)
            )
        start = join_both.side(others, is_left=is_left, keeps_unmatched=keeps)
        join = own.removesuffix("-store")
        return stream.add_named_step(join, start, (others, *shared), uses_null_keys=keeps).name

    right_records = left_store if has_one_store else right_store
    sides = (
        join_side(left, "this", left_store, right_records, is_left=True, keeps=keeps_left),
        join_side(right, "other", right_store, left_store, is_left=False, keeps=keeps_right),
    )

    merged = f"{name}-merge"
    topology.add(Processor(merged, sides, stateless.pass_through))
    return replace(left, name=merged)


def _join_window_store(
    name: str, serdes: tuple[Serde[Any], Serde[Any]], size_ms: int, grace_ms: int
) -> Store:
    """Return the window store for one side of a stream-stream join."""
    retention_ms = size_ms + grace_ms
    create = partial(WindowStore, *serdes, size_ms=size_ms, retention_ms=retention_ms, keeps_duplicates=True)
    return Store(name, create, None, retention_ms)


def _add_unmatched_store(left: Step, right: Step, name: str, *, is_outer: bool) -> str:
    """Add the store for records that haven't been matched yet, and return its name."""
    store = f"{name}-{'outer' if is_outer else 'left'}-shared-join-store"
    key, left_value, right_value = (
        require_serde(format_, name) for format_ in (left.key, left.value, right.value)
    )
    left.topology.add_store(Store(store, partial(UnmatchedStore, key, left_value, right_value)))
    return store


def join_by_foreign_key(
    left: Step,
    right: Step,
    left_values: Values,
    right_values: Values,
    select: UserFunction,
    function: UserFunction,
    value: Format,
    name: str,
    *,
    is_left: bool,
) -> tuple[Step, Values]:
    """Join each left value with the right table's value for the key that `select` returns."""
    topology = left.topology
    left_values.require_old_values()
    right_values.require_old_values()
    for _ in range(13):
        topology.new_name("")  # use up the numbers that Kafka Streams gives these steps and stores

    key = require_serde(left.key, name)
    left_value = require_serde(left.value, name)
    foreign_key = require_serde(right.key, name)
    right_value = require_serde(right.value, name)
    store, requests, responses = (
        f"{name}-subscription-{part}" for part in ("store", "registration", "response")
    )

    topology.add_store(Store(store, partial(SubscriptionStore, foreign_key, key)))
    topology.hashed_values[f"{requests}-topic-vh"] = left_value
    join = ForeignKeyJoin(
        left_values, right_values, select, function, left_value, foreign_key, store, is_left
    )

    subscribed = left.add_named_step(
        f"{requests}-processor", without_late_changes(left_values, join.subscribe)
    )
    topology.subscribing_steps.add(subscribed.name)
    received = _send_through_topic(
        [subscribed], requests, nullable(foreign_key), SubscriptionSerde(key)
    ).add_named_step(f"{name}-subscription-receive", join.receive, (store,))
    topology.copartitioned.append((right.name, received.name))

    answered = [
        received.add_named_step(
            f"{name}-subscription-join-foreign", join.respond, right_values.require_stores()
        ),
        right.add_named_step(
            f"{name}-foreign-join-subscription",
            without_late_changes(right_values, join.respond_to_all),
            (store,),
        ),
    ]

    resolved = _send_through_topic(
        answered, responses, nullable(key), ResponseSerde(right_value)
    ).add_named_step(f"{responses}-resolver", join.resolve, left_values.require_stores())
    topology.copartitioned.append((left.name, resolved.name))

    results = replace(resolved, key=key, value=value)
    table, values = keep_latest_values(results, f"{name}-result", latest_values_store(name, key, value))
    last = topology.nodes[table.name]
    assert isinstance(last, Processor), "it stores the results"
    last.start = keep_results(name, last.start)
    return table, values


def _send_through_topic(steps: Sequence[Step], name: str, key: Serde[Any], value: Serde[Any]) -> Step:
    """Write the output of `steps` to an internal topic, and read it back."""
    topology = steps[0].topology
    topic = f"{name}-topic"
    topology.repartition_topics[topic] = None
    topology.add(Sink(f"{name}-sink", tuple(step.name for step in steps), topic, key, value))
    topology.add(Source(f"{name}-source", (topic,), key, value))
    return Step(topology, f"{name}-source", key, value)


def _with_join_retention(others: set[str], store: Store) -> Store:
    """Return a store that retains closed windows, so that they can still be joined with lagging stores."""
    if not store.windows:
        return store

    if not store.joined:
        assert store.retention_ms is not None, "windows expire"
        assert isinstance(store.create, partial), "all steps create their stores in this way"
        retention_ms = store.retention_ms + _JOINED_WINDOWS_MS
        create = partial(store.create, retention_ms=retention_ms, is_joined=True)
        store = replace(store, create=create, retention_ms=retention_ms)

    return replace(store, joined=store.joined | others | {store.name})


def _upstream_window_stores(topology: Topology, step: str) -> set[str]:
    """Return the window stores that supply a table's values within the same task."""
    node = topology.nodes[step]
    window_stores = {store for store in node.stores if topology.stores[store].windows}
    return window_stores or {
        store for parent in node.parents for store in _upstream_window_stores(topology, parent)
    }


def join_tables(
    left: Step, right: Step, values: joining.JoinedValues, value: Format, merged: str, name: str | None
) -> Step:
    """Join each table's changes with the other table's values.

    With a `name`, the results are kept in a store.
    """
    topology = left.topology
    topology.copartitioned.append((left.name, right.name))

    this = left.then(
        "KTABLE-JOINTHIS-",
        without_late_changes(values.left, values.left_change_handler),
        values.right.require_stores(),
    )
    other = right.then(
        "KTABLE-JOINOTHER-",
        without_late_changes(values.right, values.right_change_handler),
        values.left.require_stores(),
    )

    windows = _upstream_window_stores(topology, left.name) | _upstream_window_stores(topology, right.name)
    for store in (*values.left.require_stores(), *values.right.require_stores()):
        topology.stores[store] = _with_join_retention(windows, topology.stores[store])

    stores = () if name is None else (name,)
    if name is not None:
        values.store = name
        topology.add_store(latest_values_store(name, left.key, value))

    topology.add(Processor(merged, (this.name, other.name), values.merge, stores))
    joined = replace(left, name=merged, value=value)
    return joined if name is None else joined.cached()
