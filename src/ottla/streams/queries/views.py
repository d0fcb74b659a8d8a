"""Read-only views of a table's state."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from heapq import merge
from itertools import islice
from typing import Any, Final, Protocol, TypeVar

from ottla.streams.queries.errors import QueryFailed
from ottla.streams.queries.positions import Position, input_topics
from ottla.streams.queries.replicas import Replica
from ottla.streams.state.backends.scans import key_after
from ottla.streams.state.stores.key_value import KeyValueStore, Timestamped
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.state.stores.sessions import SessionStore
from ottla.streams.state.stores.versions import Version, VersionedStore
from ottla.streams.state.stores.windows import WindowStore
from ottla.streams.state.window_keys import Windowed, check_has_window
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.types import check_time

_SHOWN_MAX: Final = 10
K = TypeVar("K")
V = TypeVar("V")
Inner = TypeVar("Inner")


class ReadableStore(Protocol[K, V]):
    """The read methods that every kind of store provides."""

    def get(self, key: K, /) -> Timestamped[V] | None: ...

    def items(self) -> Iterator[tuple[K, V]]: ...


class StoreView(Mapping[K, V]):
    """A read-only mapping of a table's state for interactive queries, which stays valid after rebalances.

    Java: `ReadOnlyKeyValueStore` and `ReadOnlyWindowStore`.

    Example:
        ```
        view = app.query(counts)
        print(view["hello"], dict(view.range("a", "b")))
        ```
    """

    def __init__(
        self,
        find_replicas: Callable[[], Sequence[Replica]],
        topology: Topology,
        store: str,
        as_of_ms: int | None = None,
    ) -> None:
        """`find_replicas` returns a replica of each partition, or raises an error if one is unavailable.

        `as_of_ms` selects the values as of an earlier time. If it is given for a table without history,
        ValueError is raised.
        """
        if as_of_ms is not None:
            check_time(as_of_ms, "as_of_ms")

        self._find_replicas = find_replicas
        self._as_of_ms = as_of_ms
        self._topology = topology
        self._store = store

        for part in self._find_parts():
            if as_of_ms is not None:
                _as_versioned(part)

    @property
    def position(self) -> Position:
        """The last record that the table has processed, for each partition in this process (KIP-796)."""
        topics = input_topics(self._topology, self._store)
        return sorted(record for replica in self._find_replicas() for record in replica.position(topics))

    def __repr__(self) -> str:
        """Show only the first few entries, since there may be many."""
        entries = [f"{key!r}: {value!r}" for key, value in islice(self.items(), _SHOWN_MAX + 1)]
        if len(entries) > _SHOWN_MAX:
            entries[-1] = "…"
        return f"{{{', '.join(entries)}}}"

    def __getitem__(self, key: K) -> V:
        for part in self._find_parts():
            found = self._get(part, key)
            if found is not None:
                return found.value
        raise KeyError(key)

    def __iter__(self) -> Iterator[K]:
        for part in self._find_parts():
            for key, _ in self._scan(part):
                if self._get(part, key) is not None:  # the key may be deleted while the caller awaits
                    yield key

    def __len__(self) -> int:
        return sum(1 for part in self._find_parts() for _ in self._entries(part))

    def range(
        self, first: K | None = None, last: K | None = None, *, descending: bool = False
    ) -> Iterator[tuple[K, V]]:
        """Iterate over keys and values from `first` to `last`, inclusive (KIP-805).

        Keys are sorted by their serialized bytes, or in reverse with `descending` (KIP-985). If `first` or
        `last` is None, the range is open at that end. As in Java, negative integers come after positive
        ones, so a range can't span zero.
        """
        parts = self._find_parts()
        if not parts:
            return iter(())
        if not isinstance(parts[0], KeyValueStore | VersionedStore):
            raise ValueError("This table is windowed. Use `windows` instead of `range`.")

        serialize = parts[0].formats[0].serialize
        start = b"" if first is None else serialize(first) or b""
        end = None if last is None else key_after(serialize(last) or b"")
        if end is not None and end <= start:
            raise ValueError(f"{first!r} comes after {last!r} in byte order.")

        scans = [self._scan(part, start, end, descending) for part in parts]
        return iter(merge(*scans, key=lambda entry: serialize(entry[0]) or b"", reverse=descending))

    def windows(
        self: "StoreView[Windowed[Inner], V]",
        key: Inner | None = None,
        *,
        from_ms: int = 0,
        to_ms: int = TIME_MAX,
    ) -> list[tuple[Windowed[Inner], V]]:
        """Return the windows that start in a time range, or the sessions that overlap it (KIP-806).

        Both ends of the range are inclusive. The result is sorted by start time, and covers all keys unless
        you pass `key`.
        """
        _check_period(from_ms, to_ms)
        entries: list[tuple[Windowed[Inner], V]] = []
        for part in self._find_parts():
            if not isinstance(part, WindowStore | SessionStore):
                raise ValueError("This table is not windowed. Query an aggregation after `windowed_by`.")
            entries += part.items(from_ms, to_ms) if key is None else part.find(key, from_ms, to_ms)
        return sorted(entries, key=lambda entry: entry[0].start_ms)

    def versions(self, key: K, *, from_ms: int = 0, to_ms: int = TIME_MAX) -> list[Version[V]]:
        """Return the values that a key held at any point in a time range, oldest first (KIP-968).

        Both ends of the range are inclusive. Raises ValueError if the table has no history.
        """
        _check_period(from_ms, to_ms)
        parts = map(_as_versioned, self._find_parts())
        return [version for part in parts for version in part.versions(key, from_ms, to_ms)]

    def _find_parts(self) -> list[ReadableStore[K, V]]:
        return [replica.store for replica in self._find_replicas()]

    def _get(self, part: ReadableStore[K, V], key: K) -> Timestamped[V] | None:
        if isinstance(part, WindowStore | SessionStore):
            check_has_window(key)
        if isinstance(part, WindowStore) and part.keeps_duplicates:
            raise ValueError("A window in this store can hold several values. Use `windows` to read them.")
        return part.get(key) if self._as_of_ms is None else _as_versioned(part).get(key, self._as_of_ms)

    def _entries(
        self,
        part: ReadableStore[K, V],
        start: bytes = b"",
        end: bytes | None = None,
        descending: bool = False,
    ) -> Iterator[tuple[K, V]]:
        if self._as_of_ms is not None:
            return _as_versioned(part).items(start, end, self._as_of_ms, descending=descending)
        if isinstance(part, KeyValueStore | VersionedStore):
            return part.items(start, end, descending=descending)
        return part.items()

    def _scan(
        self,
        part: ReadableStore[K, V],
        start: bytes = b"",
        end: bytes | None = None,
        descending: bool = False,
    ) -> Iterator[tuple[K, V]]:
        """Like `_entries`, but check before each entry that the store can still be read."""
        entries = self._entries(part, start, end, descending)
        while part in self._find_parts():
            entry = next(entries, None)
            if entry is None:
                return
            yield entry
        raise QueryFailed("A task moved or restarted while you were iterating over its table. Try again.")


def _check_period(from_ms: int, to_ms: int) -> None:
    if isinstance(from_ms, float) or isinstance(to_ms, float):
        raise TypeError(f"from_ms={from_ms} and to_ms={to_ms} must be ints: milliseconds since 1970.")
    if not 0 <= from_ms <= to_ms <= TIME_MAX:
        raise ValueError(
            f"from_ms={from_ms} and to_ms={to_ms} are not a valid time range in milliseconds since 1970."
        )


def _as_versioned(store: object) -> VersionedStore[Any, Any]:
    """Return `store` as a versioned store, or raise ValueError if it keeps only the latest values."""
    if not isinstance(store, VersionedStore):
        raise ValueError(
            "This table does not keep earlier values. Pass a history to the step that creates it."
        )
    return store
