"""Detects stored state whose format differs from the format that its step needs.

A changelog doesn't record its own format, so each committed offset's metadata lists the task's stores and
their formats, including stores from earlier application versions.
"""

from collections.abc import Iterable
from functools import partial
from typing import Any, Final

from ottla.client.serdes.serde import format_name
from ottla.streams.state.stores.buffer import RecordBuffer
from ottla.streams.state.stores.closing import ClosingSessionStore, ClosingWindowStore
from ottla.streams.state.stores.expiring import ExpiringStore
from ottla.streams.state.stores.key_value import KeyValueStore
from ottla.streams.state.stores.pairs import PairStore
from ottla.streams.state.stores.pending import PendingStore
from ottla.streams.state.stores.sessions import SessionStore
from ottla.streams.state.stores.subscriptions import SubscriptionStore
from ottla.streams.state.stores.unmatched import UnmatchedStore
from ottla.streams.state.stores.versions import VersionedStore
from ottla.streams.state.stores.windows import WindowStore
from ottla.streams.state.window_definitions import SessionWindows, SlidingWindows, TimeWindows
from ottla.streams.state.window_keys import SessionSerde, WindowSerde
from ottla.streams.topology.graph import Store, Subtopology, Topology, TopologyError
from ottla.streams.topology.offset_metadata import OffsetMetadata
from ottla.streams.topology.reset_advice import RESET_OR_UNDO

_RENAME_OR_UNDO: Final = "Rename the step so that it starts with empty state, or undo the change."
_CURRENT: Final = "/@current"
STORED_NAMES: Final[dict[type, str]] = {
    ClosingSessionStore: "ClosingSessionStore",
    ClosingWindowStore: "ClosingWindowStore",
    ExpiringStore: "ExpiringStore",
    KeyValueStore: "KeyValueStore",
    PairStore: "PairStore",
    PendingStore: "PendingStore",
    RecordBuffer: "RecordBuffer",
    SessionStore: "SessionStore",
    SubscriptionStore: "SubscriptionStore",
    UnmatchedStore: "UnmatchedStore",
    VersionedStore: "VersionedStore",
    WindowStore: "WindowStore",
    SessionWindows: "SessionWindows",
    SlidingWindows: "SlidingWindows",
    TimeWindows: "TimeWindows",
}
"""The names that committed offsets and state directories contain. They must survive renaming a class."""
_SAME_CHANGELOGS: Final[dict[type, type]] = {ExpiringStore: KeyValueStore}
"""Store types that share another type's changelog format, but differ on disk."""


def store_formats(topology: Topology, subtopology: Subtopology) -> dict[str, str]:
    """Return the format of each store in a sub-topology, by name."""
    return {name: _format(topology.stores[name]) for name in subtopology.stores}


def committed_formats(topology: Topology, subtopology: Subtopology) -> dict[str, str]:
    """Return `store_formats`, plus a `store/aggregation` entry for each table aggregation.

    The entry records that the aggregation includes every value in the store. A pair store has an entry too,
    which a version without that store removes.
    """
    formats = store_formats(topology, subtopology)
    formats |= {f"{store}{_CURRENT}": "pairs" for store in formats if store in topology.pair_stores}
    grouped = topology.grouped_stores.items()
    return formats | {
        f"{store}/{name}": "grouped" for name, stores in grouped for store in stores if store in formats
    }


def new_generations(topology: Topology, metadata: OffsetMetadata, now_ms: int) -> dict[str, int]:
    """Return saved times that make a task fill its pair stores again, if they have missed changes.

    That happens when the application is rolled back to a release without pair stores.
    """
    return {
        generation_name(store): max(now_ms, metadata.times.get(generation_name(store), 0) + 1)
        for store in sorted(topology.pair_stores)
        if store in metadata.formats and f"{store}{_CURRENT}" not in metadata.formats
    }


def generation_name(store: str) -> str:
    """Return the name of the saved time that increases whenever a pair store must be filled again."""
    return f"{store}/generation"


def aggregated_stores(metadata: OffsetMetadata, aggregation: str) -> set[str]:
    """Return the stores whose values an aggregation included when `metadata` was committed."""
    suffix = f"/{aggregation}"
    return {entry.removesuffix(suffix) for entry in metadata.formats if entry.endswith(suffix)}


def retention_times(topology: Topology, stores: Iterable[str]) -> dict[str, int]:
    """Return how long stores and their changelogs keep windows or versions, as saved times by name."""
    times = {}
    for name in stores:
        store = topology.stores[name]
        times[f"{name}/kept"] = store.history_ms or store.retention_ms
        times[changelog_retention_name(name)] = store.changelog_retention_ms
    return {name: ms for name, ms in times.items() if ms is not None}


def changelog_retention_name(store: str) -> str:
    """Return the name of the saved time that holds a store's `changelog_retention_ms`."""
    return f"{store}/logged"


def disk_formats(topology: Topology, subtopology: Subtopology) -> dict[str, str]:
    """Like `store_formats`, but also describe each store's on-disk layout."""
    formats = store_formats(topology, subtopology)
    return {name: f"{_layout(topology.stores[name])}: {format_}" for name, format_ in formats.items()}


def closing_delay_name(store: str) -> str:
    """Return the name of the saved time that holds a store's `closing_delay_ms`."""
    return f"{store}/delay"


def check_formats(topology: Topology, metadata: OffsetMetadata) -> None:
    """Raise TopologyError if a step can't continue with the state that `metadata` describes."""
    for name, stored in metadata.formats.items():
        store = topology.stores.get(name)
        if store is not None and (needed := _format(store)) != stored:
            raise TopologyError(
                f"The step {name} is incompatible with its stored state: found {stored!r}, but expected "
                f"{needed!r}. {empty_state_advice(topology, name)}"
            )

    for store in topology.stores.values():
        _check_times(store, metadata, empty_state_advice(topology, store.name))

    for name, stores in topology.grouped_stores.items():
        for table in stores:
            # The contents of a copy depend on its topic, not on its name. See `topics/table_aggregations.py`.
            is_copy = topology.stores[table].source_topic is not None
            if not is_copy and table in metadata.formats and f"{table}/{name}" not in metadata.formats:
                raise missing_values_error(name, table)


def missing_values_error(aggregation: str, table: str) -> TopologyError:
    """Return the error for an aggregation that doesn't include the values that its table already holds."""
    return TopologyError(
        f"The step {aggregation} would subtract values of {table} that it never added. {RESET_OR_UNDO}"
    )


def empty_state_advice(topology: Topology, store: str) -> str:
    """Explain how to reset a store's state. A table and its aggregation must start over together."""
    is_paired = any(store in (name, *tables) for name, tables in topology.grouped_stores.items())
    return RESET_OR_UNDO if is_paired or store in topology.pair_stores else _RENAME_OR_UNDO


def _check_times(store: Store, metadata: OffsetMetadata, advice: str) -> None:
    name = store.name
    history_ms = metadata.times.get(f"{store.name}/kept", 0)
    if store.history_ms is not None and store.history_ms < history_ms:
        raise TopologyError(
            f"The step {name} previously had a history of {history_ms} ms. With a shorter one, it would "
            f"lose values that arrived late. {advice}"
        )

    delay_ms = metadata.times.get(closing_delay_name(name))
    if delay_ms is None:
        return
    if store.closing_delay_ms is None:
        raise TopologyError(
            f"The step {name} is holding back the results of its open windows. Without emit='close', they "
            f"would be lost. {advice}"
        )
    if store.closing_delay_ms < delay_ms:
        raise TopologyError(
            f"The windows of {name} previously closed {delay_ms} ms after their end. With a shorter delay, "
            f"open windows would expire without their final results. {advice}"
        )


def _format(store: Store) -> str:
    """Return the format in words, such as `KeyValueStore of text, integer`.

    Applications commit this string with their offsets, so its wording must never change.
    """
    if store.source_topic is not None:
        return f"copy of the topic {store.source_topic}"

    assert isinstance(store.create, partial), "all steps create their stores in this way"
    kind = store.windows or STORED_NAMES[_SAME_CHANGELOGS.get(store.kind, store.kind)]
    size_ms = store.create.keywords.get("size_ms") if store.windows else None
    size = "" if size_ms is None else f" of {size_ms} ms"
    advance = "" if store.advance_ms is None else f" every {store.advance_ms} ms"
    return f"{kind}{size}{advance} of {', '.join(map(_name, store.create.args))}"


def _layout(store: Store) -> str:
    """Describe a store's on-disk key layout.

    The layout's segment length depends on the store's retention or history.
    """
    kept_ms = store.history_ms or store.retention_ms
    name = STORED_NAMES[store.kind]
    return name if kept_ms is None else f"{name} for {kept_ms} ms"


def _name(serde: Any) -> str:
    if isinstance(serde, WindowSerde | SessionSerde):
        return f"windows of {_name(serde.key)}"
    return format_name(serde)
