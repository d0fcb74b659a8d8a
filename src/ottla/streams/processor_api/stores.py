"""State stores for custom processors, most of which behave like dictionaries."""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, MutableMapping
from copy import deepcopy
from datetime import timedelta
from functools import partial
from typing import Any, Generic, Protocol, TypeVar, cast

from ottla.client.serdes.serde import Serde, serde_for
from ottla.streams.processor_api.write_back_cache import WriteBackCache
from ottla.streams.processors.deep_copy import IMMUTABLE
from ottla.streams.state.stores.expiring import key_value_store
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.state.stores.sessions import SessionStore
from ottla.streams.state.stores.versions import Version, VersionedStore
from ottla.streams.state.stores.windows import WindowStore
from ottla.streams.state.window_definitions import check_positive, milliseconds
from ottla.streams.state.window_keys import Windowed, check_has_window
from ottla.streams.topology.graph import Store
from ottla.streams.topology.types import Type

K = TypeVar("K")
V = TypeVar("V")
Opened = TypeVar("Opened", covariant=True)
ReadKey = TypeVar("ReadKey", covariant=True)
ReadValue = TypeVar("ReadValue", covariant=True)


class StoreContext(Protocol):
    """The part of a processor's context that its stores use."""

    caches: defaultdict[object, WriteBackCache]

    @property
    def result_ms(self) -> int: ...


class Entries(Protocol[ReadKey, ReadValue]):
    """An open store of any kind. Type checkers use it to infer a query's key and value types."""

    def items(self) -> Iterable[tuple[ReadKey, ReadValue]]: ...


class ProcessorStore(Generic[Opened]):
    """A store definition, whose `open` wraps one task's instance of the store for a processor."""

    def __init__(self, definition: Store, open_: Callable[[Any, StoreContext], Opened]) -> None:
        self.name = definition.name
        self.definition = definition
        self.open = open_


class _StoreMapping(MutableMapping[K, V]):
    """A dictionary interface to a store. New values take the current record's timestamp.

    In-place changes, such as `store[key].append(x)`, are saved when the processor call returns.
    """

    def __init__(self, store: Any, context: StoreContext) -> None:
        self._store = store
        self._context = context
        self._cache = context.caches[store]
        self._key_format, self.value_format = store.formats
        self._encode = getattr(self.value_format, "serialize_unchecked", self.value_format.serialize)

    def __getitem__(self, key: K) -> V:
        value = self._read(key)
        if value is None:
            raise KeyError(key)
        return self._cache_read_value(key, value)

    def __contains__(self, key: Any) -> bool:
        return self._read(key) is not None

    def __setitem__(self, key: K, value: V | None) -> None:
        self.write(key, value)
        if type(value) not in IMMUTABLE:
            self._add_to_cache(self._cache_key(key), key, value)
        elif self._cache:
            self._cache.pop(self._cache_key(key), None)

    def __delitem__(self, key: K) -> None:
        if key not in self:
            raise KeyError(key)
        self[key] = None

    def __iter__(self) -> Iterator[K]:
        # Copy the keys: otherwise a loop that adds keys might never end.
        return iter([key for key, _ in self._store.items()])

    def __len__(self) -> int:
        return sum(1 for _ in self._store.items())

    def clear(self) -> None:
        """Delete all keys. A versioned store keeps values that are newer than the current record."""
        # The inherited method deletes until the store is empty, which may never happen with a versioned
        # store, because it keeps values that are newer than the current record.
        for key in self:
            self[key] = None

    def _read(self, key: K) -> V | None:
        found = self._store.get(key)
        return None if found is None else found.value

    def write(self, key: K, value: V | None) -> None:
        """Set a value, or delete it with None.

        Unlike `store[key] = value`, this does not save later in-place changes to `value`.

        :meta private:
        """
        self._store.put(key, value, self._context.result_ms)

    def _cache_read_value(self, key: K, stored: V) -> V:
        """Cache a value that was just read, so that a key yields the same object throughout one call."""
        if type(stored) in IMMUTABLE:
            return stored

        cache_key = self._cache_key(key)
        cache = self._cache
        value: V | None = cache.find(cache_key, stored) if cache_key in cache else None
        if value is not None:
            return value

        self._add_to_cache(cache_key, key, stored)
        return stored

    def _add_to_cache(self, cache_key: Hashable, key: K, value: V | None) -> None:
        key = key if type(key) in IMMUTABLE else deepcopy(key)
        encode = self._encode
        self._cache[cache_key] = value, encode(value), encode, self, key

    def _cache_key(self, key: Any) -> Hashable:
        return cast(Hashable, self._key_format.serialize(key))


class _KeyValueMapping(_StoreMapping[K, V]):
    """A `_StoreMapping` for key-value stores, which caches the stored bytes to avoid re-encoding."""

    def get(self, key: K, default: Any = None) -> Any:
        store = self._store
        cache = self._cache
        key_bytes = self._key_format.serialize(key)
        data = store.get_bytes(key_bytes)
        value = None if data is None else self.value_format.deserialize(data)
        if type(value) in IMMUTABLE:
            return default if value is None else value

        if key_bytes in cache or type(key) not in IMMUTABLE:
            return self._cache_read_value(key, value)  # type: ignore[arg-type]  # None is immutable
        cache[key_bytes] = value, data, self._encode, self, key
        return value

    def __getitem__(self, key: K) -> V:
        value: V | None = self.get(key)
        if value is None:
            raise KeyError(key)
        return value

    def __setitem__(self, key: K, value: V | None) -> None:
        store = self._store
        context = self._context
        key_bytes = self._key_format.serialize(key)
        data = None if value is None else self.value_format.serialize(value)
        store.put_bytes(key_bytes, data, context.result_ms)

        if type(value) not in IMMUTABLE:
            key = key if type(key) in IMMUTABLE else deepcopy(key)
            self._cache[key_bytes] = value, data, self._encode, self, key
        elif self._cache:
            self._cache.pop(key_bytes, None)


class VersionedMapping(_StoreMapping[K, V]):
    """A versioned store, used as a dictionary of each key's latest value. Java: `VersionedKeyValueStore`."""

    def put(self, key: K, value: V | None, timestamp_ms: int) -> bool:
        """Add a value that is valid from `timestamp_ms` on. A value of None adds a tombstone.

        Returns False if the value is ignored because `timestamp_ms` is older than the retained history.
        """
        if timestamp_ms < 0:
            raise ValueError(f"timestamp_ms is {timestamp_ms}, but must be in milliseconds since 1970.")
        self._cache.save(only=self._cache_key(key))
        return self._store.put(key, value, timestamp_ms) is not None

    def version(self, key: K, as_of_ms: int = TIME_MAX) -> Version[V] | None:
        """Return the version that was valid at `as_of_ms`, by default the latest.

        Returns None if the key had no value.
        """
        self._cache.save(only=self._cache_key(key))
        return next(self._store.versions(key, as_of_ms, as_of_ms), None)


class WindowMapping(_StoreMapping[Windowed[K], V]):
    """A window or session store, used as a dictionary. Java: `WindowStore` and `SessionStore`."""

    def fetch(self, key: K, from_ms: int, to_ms: int) -> list[tuple[Windowed[K], V]]:
        """Return the windows of `key` that start in this range, or the sessions that overlap it.

        Both `from_ms` and `to_ms` are inclusive. The result is sorted by end time.
        """
        found = list(self._store.find(key, from_ms, to_ms))
        return [(window, self._cache_read_value(window, value)) for window, value in found]

    def _read(self, key: Windowed[K]) -> V | None:
        self._check(key)
        return super()._read(key)

    def _cache_key(self, key: Any) -> Hashable:
        return super()._cache_key(key.key), key.start_ms, key.end_ms

    def _check(self, window: Windowed[K]) -> None:
        check_has_window(window)
        if window.end_ms < window.start_ms:
            raise ValueError(f"{window} ends before it starts.")


class _FixedWindows(WindowMapping[K, V]):
    def __init__(self, size_ms: int, store: WindowStore[K, V], context: StoreContext) -> None:
        super().__init__(store, context)
        self._size_ms = size_ms

    def write(self, key: Windowed[K], value: V | None) -> None:
        self._check(key)
        self._store.put(key.key, value, key.start_ms, self._context.result_ms)

    def _check(self, window: Windowed[K]) -> None:
        _check_size(window, self._size_ms)


class DuplicateWindows(Generic[K, V]):
    """A store that holds multiple values per window, in the order they were added.

    Java: `WindowStore`.
    """

    def __init__(self, size_ms: int, store: WindowStore[K, V], context: StoreContext) -> None:
        self._size_ms = size_ms
        self._store = store
        self._context = context

    def add(self, window: Windowed[K], value: V) -> None:
        """Add a value to a window."""
        _check_size(window, self._size_ms)
        if value is None:
            raise ValueError(
                "A store with duplicates can't delete values. They are kept until `retention` expires."
            )
        self._store.put(window.key, value, window.start_ms, self._context.result_ms)

    def fetch(self, key: K, from_ms: int, to_ms: int) -> list[tuple[Windowed[K], V]]:
        """Return the values of `key` in the windows that start between `from_ms` and `to_ms`, inclusive."""
        return list(self._store.find(key, from_ms, to_ms))

    def items(self) -> list[tuple[Windowed[K], V]]:
        """Return all values with their windows, the earliest window first."""
        return list(self._store.items())


class _Sessions(WindowMapping[K, V]):
    def write(self, key: Windowed[K], value: V | None) -> None:
        self._check(key)
        super().write(key, value)


class StateStore(ProcessorStore[MutableMapping[K, V]]):
    """A key-value state store, which a processor uses as a dictionary.

    With a `ttl`, a key is deleted once it has gone that long without being set.

    Java: `Stores.keyValueStoreBuilder`.

    Example:
        ```
        last_seen = StateStore("last-seen", key=str, value=int)
        context.store(last_seen)["ana"] = context.timestamp
        ```
    """

    def __init__(self, name: str, *, key: Type[K], value: Type[V], ttl: timedelta | None = None) -> None:
        super().__init__(Store(name, key_value_store(*_serdes(key, value), ttl)), _KeyValueMapping)


class VersionedStateStore(ProcessorStore[VersionedMapping[K, V]]):
    """Like `StateStore`, but keeps each replaced value for the `history` period (KIP-889).

    A value or deletion becomes the latest version unless its key has a version with a later timestamp.

    Java: `Stores.versionedKeyValueStoreBuilder`.

    Example:
        ```
        beds = VersionedStateStore("beds", key=str, value=int, history=timedelta(days=1))
        an_hour_ago = context.store(beds).version("ana", context.timestamp - 3_600_000)
        ```
    """

    def __init__(self, name: str, *, key: Type[K], value: Type[V], history: timedelta) -> None:
        check_positive(history, "history")
        history_ms = milliseconds(history)
        create = partial(VersionedStore, *_serdes(key, value), history_ms=history_ms)
        super().__init__(Store(name, create, history_ms=history_ms), VersionedMapping)


class WindowStateStore(ProcessorStore[WindowMapping[K, V]]):
    """A state store whose keys are `Windowed(key, start_ms, end_ms)`, all of the same `size`.

    A window is deleted when the task stores another window that starts `retention` later.

    Java: `Stores.windowStoreBuilder`.

    Example:
        ```
        peaks = WindowStateStore("peaks", key=str, value=int, size=MINUTE, retention=60 * MINUTE)
        context.store(peaks)[Windowed("ana", 0, 60_000)] = 72
        ```
    """

    def __init__(
        self, name: str, *, key: Type[K], value: Type[V], size: timedelta, retention: timedelta
    ) -> None:
        store = _window_store(name, _serdes(key, value), size, retention, keeps_duplicates=False)
        super().__init__(store, partial(_FixedWindows, milliseconds(size)))


class DuplicateWindowStateStore(ProcessorStore[DuplicateWindows[K, V]]):
    """Like `WindowStateStore`, but each window keeps all values that are added to it (`retainDuplicates`).

    Java: `WindowBytesStoreSupplier.retainDuplicates`.

    Example:
        ```
        pulses = DuplicateWindowStateStore("pulses", key=str, value=int, size=MINUTE, retention=MINUTE)
        context.store(pulses).add(Windowed("ana", 0, 60_000), 72)
        ```
    """

    def __init__(
        self, name: str, *, key: Type[K], value: Type[V], size: timedelta, retention: timedelta
    ) -> None:
        store = _window_store(name, _serdes(key, value), size, retention, keeps_duplicates=True)
        super().__init__(store, partial(DuplicateWindows, milliseconds(size)))


class SessionStateStore(ProcessorStore[WindowMapping[K, V]]):
    """A state store whose keys are `Windowed(key, start_ms, end_ms)`, of any size.

    A session is deleted when the task stores another session that ends `retention` later.

    Java: `Stores.sessionStoreBuilder`.

    Example:
        ```
        visits = SessionStateStore("visits", key=str, value=int, retention=timedelta(days=1))
        earlier = context.store(visits).fetch("ana", 0, context.timestamp)
        ```
    """

    def __init__(self, name: str, *, key: Type[K], value: Type[V], retention: timedelta) -> None:
        check_positive(retention, "retention")
        retention_ms = milliseconds(retention)
        create = partial(SessionStore, *_serdes(key, value), retention_ms=retention_ms)
        super().__init__(Store(name, create, None, retention_ms, windows="SessionWindows"), _Sessions)


def _window_store(
    name: str,
    serdes: tuple[Serde[K], Serde[V]],
    size: timedelta,
    retention: timedelta,
    *,
    keeps_duplicates: bool,
) -> Store:
    check_positive(size, "size")
    size_ms = milliseconds(size)
    retention_ms = milliseconds(retention)
    if retention_ms < size_ms:
        raise ValueError("retention is shorter than size, so windows would be deleted before they end.")

    create = partial(
        WindowStore, *serdes, size_ms=size_ms, retention_ms=retention_ms, keeps_duplicates=keeps_duplicates
    )
    kind = "TimeWindows with duplicates" if keeps_duplicates else "TimeWindows"
    return Store(name, create, None, retention_ms, windows=kind)


def _check_size(window: Windowed[Any], size_ms: int) -> None:
    check_has_window(window)
    if window.end_ms - window.start_ms != size_ms:
        raise ValueError(f"{window} does not match this store's window size of {size_ms} ms.")


def _serdes(key: Type[K], value: Type[V]) -> tuple[Serde[K], Serde[V]]:
    return serde_for(key), serde_for(value)
