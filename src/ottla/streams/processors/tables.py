"""Table steps, which receive and forward changes as (new, old) pairs."""

from typing import Any

from ottla.client.serdes.serde import Serde, nullable
from ottla.streams.processors.regrouping import connect_rechecks
from ottla.streams.state.stores.expiring import ExpiringStore
from ottla.streams.state.stores.key_value import KeyValueStore
from ottla.streams.state.stores.versions import VersionedStore
from ottla.streams.topology.graph import ProcessorContext, ProcessorFactory, RecordHandler, ReleaseHandler
from ottla.streams.topology.table_values import ComputedValues, SourceValues, Values
from ottla.streams.topology.user_function import UserFunction

Change = tuple[Any, Any]


class LateChange(Change):
    """An out-of-order change to a versioned table, whose key already has a later value (KIP-914)."""


def release_changes(context: ProcessorContext, key: Serde[Any], value: Serde[Any]) -> ReleaseHandler:
    """Return a function that forwards a buffered change. See `ProcessorContext.isolate`."""
    forward = context.forward
    deserialize = nullable(value).deserialize

    def release(key_bytes: bytes, new: bytes | None, old: bytes | None, timestamp: int) -> None:
        forward(key.deserialize(key_bytes), (deserialize(new), deserialize(old)), timestamp)

    return context.isolate(release)


def forward_expired(store: KeyValueStore[Any, Any], context: ProcessorContext, *, sends_old: bool) -> None:
    """Forward a deletion for each key that expires.

    The record cache requires that a table's changes either all include the old value, or all omit it.
    """
    if isinstance(store, ExpiringStore):
        release = release_changes(context, *store.formats)
        store.on_expired = lambda key, old, timestamp: release(
            key, None, old if sends_old else None, timestamp
        )


def read_table(values: SourceValues) -> ProcessorFactory:
    """Read a topic as a table. Records without a key are skipped."""

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward
        store: KeyValueStore[Any, Any] | None = None if values.store is None else context.store(values.store)
        if store is not None:
            forward_expired(store, context, sends_old=True)

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is None:
                context.drop()
                return

            old = None
            if store is not None:
                found = store.get(key)
                old = None if found is None else found.value
                store.put(key, value, timestamp)
            forward(key, (value, old), timestamp)

        return process

    return start


def read_versions(store_name: str) -> ProcessorFactory:
    """Read a topic as a versioned table, skipping records that lack a key or predate the history."""

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward
        store: VersionedStore[Any, Any] = context.store(store_name)

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is None:
                context.drop()
                return

            found = store.get(key)
            change = value, None if found is None else found.value
            is_latest = store.put(key, value, timestamp)
            if is_latest is not None:
                forward(key, change if is_latest else LateChange(change), timestamp)
            else:
                context.drop()
                context.pass_late(key, value, timestamp)

        return process

    return start


def without_late_changes(values: Values, start: ProcessorFactory) -> ProcessorFactory:
    """Wrap a step that needs the latest values, so that it never receives late changes."""
    if not values.is_versioned:
        return start

    def start_step(context: ProcessorContext) -> RecordHandler:
        process_latest = start(context)

        def process(key: Any, change: Change, timestamp: int) -> None:
            if not isinstance(change, LateChange):
                process_latest(key, change, timestamp)
            else:
                context.drop()

        return process

    return start_step


def replace_values(
    values: Values, function: UserFunction, store_name: str | None, *, skips_empty: bool
) -> ProcessorFactory:
    """Replace each value with the result of `function`. A result of None deletes the key.

    With `skips_empty`, a change is not forwarded if its new value and its old value are both None.
    """
    call, takes_key = function

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward
        recheck = connect_rechecks(context, values.regroupings if isinstance(values, ComputedValues) else [])
        sends_old = values.sends_old
        store: KeyValueStore[Any, Any] | None = None if store_name is None else context.store(store_name)

        def process(key: Any, change: Change, timestamp: int) -> None:
            new, old = change
            if new is not None:
                new = call(key, new) if takes_key else call(new)
            if not sends_old:
                old = None
            elif store is not None:
                found = store.get(key)
                old = None if found is None else found.value
            elif old is not None:
                old = call(key, old) if takes_key else call(old)

            if skips_empty and sends_old and new is None and old is None:
                recheck(key, timestamp)
                return
            if store is not None:
                store.put(key, new, timestamp)
            computed = new, old
            forward(key, LateChange(computed) if isinstance(change, LateChange) else computed, timestamp)

        return process

    return start


def forward_new_values(context: ProcessorContext) -> RecordHandler:
    """Forward a table's new values, skipping deletions."""
    forward = context.forward

    def process(key: Any, change: Change, timestamp: int) -> None:
        if change[0] is not None:
            forward(key, change[0], timestamp)

    return process


def forward_values_and_deletions(context: ProcessorContext) -> RecordHandler:
    """Forward a table's new values, with None for each deletion."""
    forward = context.forward

    def process(key: Any, change: Change, timestamp: int) -> None:
        forward(key, change[0], timestamp)

    return process
