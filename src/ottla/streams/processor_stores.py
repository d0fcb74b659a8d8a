"""The stores of the processors that users write. A processor uses each of them as a dictionary."""

from collections.abc import Callable, Iterator, MutableMapping
from datetime import timedelta
from functools import partial
from typing import Any, Generic, Protocol, TypeVar

from ottla.client.serde import Serde, serde_for
from ottla.streams.state.expiring import key_value_store
from ottla.streams.state.sessions import SessionStore
from ottla.streams.state.window_keys import Windowed, check_has_window
from ottla.streams.state.windows import WindowStore
from ottla.streams.topology import Store
from ottla.streams.types import Type, require_serde
from ottla.streams.windows import check_positive, milliseconds

K = TypeVar("K")
V = TypeVar("V")
Opened = TypeVar("Opened", covariant=True)


class HasTimestamp(Protocol):
    """A context, which has the timestamp of the current record."""

    timestamp: int


class ProcessorStore(Generic[Opened]):
    """The definition of a store. `open` wraps the store of one task as a dictionary."""

    def __init__(self, definition: Store, open_: Callable[[Any, HasTimestamp], Opened]) -> None:
        self.name, self.definition, self.open = definition.name, definition, open_


class _StoreMapping(MutableMapping[K, V]):
    """A store as a dictionary. New values have the timestamp of the current record."""

    def __init__(self, store: Any, context: HasTimestamp) -> None:
        self._store, self._context = store, context

    def __getitem__(self, key: K) -> V:
        found = self._store.get(key)
        if found is None:
            raise KeyError(key)
        value: V = found.value
        return value

    def __setitem__(self, key: K, value: V | None) -> None:
        self._store.put(key, value, self._context.timestamp)

    def __delitem__(self, key: K) -> None:
        if key not in self:
            raise KeyError(key)
        self[key] = None

    def __iter__(self) -> Iterator[K]:
        # Copy the keys: otherwise a loop that adds keys might never end.
        return iter([key for key, _ in self._store.items()])

    def __len__(self) -> int:
        return sum(1 for _ in self._store.items())


class WindowMapping(_StoreMapping[Windowed[K], V]):
    """A store of windows or sessions as a dictionary."""

    def __getitem__(self, key: Windowed[K]) -> V:
        self._check(key)
        return super().__getitem__(key)

    def fetch(self, key: K, from_ms: int, to_ms: int) -> list[tuple[Windowed[K], V]]:
        """Return the windows of `key` that start in this period, or its sessions that overlap it.

        The period includes both times. The result is sorted by end time.
        """
        return list(self._store.find(key, from_ms, to_ms))

    def _check(self, window: Windowed[K]) -> None:
        check_has_window(window)
        if window.end_ms < window.start_ms:
            raise ValueError(f"{window} ends before its start.")


class _FixedWindows(WindowMapping[K, V]):
    def __init__(self, size_ms: int, store: WindowStore[K, V], context: HasTimestamp) -> None:
        super().__init__(store, context)
        self._size_ms = size_ms

    def __setitem__(self, key: Windowed[K], value: V | None) -> None:
        self._check(key)
        self._store.put(key.key, value, key.start_ms, self._context.timestamp)

    def _check(self, window: Windowed[K]) -> None:
        check_has_window(window)
        if window.end_ms - window.start_ms != self._size_ms:
            raise ValueError(f"{window} does not have the size of this store's windows, {self._size_ms} ms.")


class _Sessions(WindowMapping[K, V]):
    def __setitem__(self, key: Windowed[K], value: V | None) -> None:
        self._check(key)
        super().__setitem__(key, value)


class StateStore(ProcessorStore[MutableMapping[K, V]]):
    """A store for processors, for example `StateStore("last-seen", key=str, value=int)`.

    With a `ttl`, a key is deleted when its value has not been set for this duration.
    """

    def __init__(self, name: str, *, key: Type[K], value: Type[V], ttl: timedelta | None = None) -> None:
        super().__init__(Store(name, key_value_store(*_serdes(name, key, value), ttl)), _StoreMapping)


class WindowStateStore(ProcessorStore[WindowMapping[K, V]]):
    """A store for processors whose keys are `Windowed(key, start_ms, end_ms)`, all of the same `size`.

    A window is deleted when the task stores one that starts `retention` later.
    """

    def __init__(
        self, name: str, *, key: Type[K], value: Type[V], size: timedelta, retention: timedelta
    ) -> None:
        check_positive(size, "size")
        size_ms, retention_ms = milliseconds(size), milliseconds(retention)
        if retention_ms < size_ms:
            raise ValueError("retention is shorter than size, so windows would be deleted before their end.")
        create = partial(WindowStore, *_serdes(name, key, value), size_ms=size_ms, retention_ms=retention_ms)
        store = Store(name, create, None, retention_ms, windows="TimeWindows")
        super().__init__(store, partial(_FixedWindows, size_ms))


class SessionStateStore(ProcessorStore[WindowMapping[K, V]]):
    """A store for processors whose keys are `Windowed(key, start_ms, end_ms)`, of any size.

    A session is deleted when the task stores one that ends `retention` later.
    """

    def __init__(self, name: str, *, key: Type[K], value: Type[V], retention: timedelta) -> None:
        check_positive(retention, "retention")
        retention_ms = milliseconds(retention)
        create = partial(SessionStore, *_serdes(name, key, value), retention_ms=retention_ms)
        super().__init__(Store(name, create, None, retention_ms, windows="SessionWindows"), _Sessions)


def _serdes(name: str, key: Type[K], value: Type[V]) -> tuple[Serde[K], Serde[V]]:
    return require_serde(serde_for(key), name), require_serde(serde_for(value), name)
