"""Persistent maps, which make it free to keep an old state and trivial to restore it.

The underlying library orders entries by hash, which varies between processes. Because a core's results must
be deterministic, iteration is always sorted.
"""

from collections.abc import Callable, Iterable
from typing import Any, Generic, TypeVar, overload

from ottla.server.core.state_machine.hash_trie import Map, with_entry, without_entry

K = TypeVar("K")
V = TypeVar("V")
D = TypeVar("D")


class PersistentMap(Generic[K, V]):
    """An immutable map. `set` and `remove` return a new map in about 1 µs."""

    __slots__ = ("_map",)

    def __init__(self, items: "Iterable[tuple[K, V]] | Map[K, V]" = ()) -> None:
        self._map: Map[K, V] = items if isinstance(items, Map) else Map(items)

    @overload
    def get(self, key: K) -> V | None: ...
    @overload
    def get(self, key: K, default: D) -> V | D: ...
    def get(self, key: K, default: Any = None) -> Any:
        return self._map.get(key, default)

    def __getitem__(self, key: K) -> V:
        return self._map[key]

    def __contains__(self, key: K) -> bool:
        return key in self._map

    def __len__(self) -> int:
        return len(self._map)

    def __bool__(self) -> bool:
        return len(self) > 0

    def __eq__(self, other: object) -> bool:
        return self is other or (isinstance(other, PersistentMap) and self._map == other._map)

    def __hash__(self) -> int:
        return hash(self._map)

    def __repr__(self) -> str:
        return f"PersistentMap({self.sorted_items()!r})"

    def set(self, key: K, value: V) -> "PersistentMap[K, V]":
        return PersistentMap(with_entry(self._map, key, value))

    def remove(self, key: K) -> "PersistentMap[K, V]":
        """Return a copy of the map without `key`, or this map if `key` isn't in it."""
        return PersistentMap(without_entry(self._map, key)) if key in self._map else self

    def updated(self, items: Iterable[tuple[K, V]]) -> "PersistentMap[K, V]":
        """Return a copy of the map with all `items` set. This is faster than calling `set` repeatedly."""
        return PersistentMap(self._map.update(items))

    def sorted_items(self, order: Callable[[tuple[K, V]], Any] | None = None) -> list[tuple[K, V]]:
        """Return all entries sorted by key, or by `order`, which is required for unorderable keys."""
        return sorted(self._map.items(), key=order if order is not None else _by_key)

    def sorted_keys_where(self, condition: Callable[[V], bool]) -> list[K]:
        """Return the sorted keys whose values meet `condition`.

        This is faster than filtering `sorted_items`.
        """
        keys: list[Any] = [key for key, value in self._map.items() if condition(value)]
        return sorted(keys)

    def unordered(self) -> Iterable[V]:
        """Return the values in a nondeterministic order. Only use this for sums, counts and sets."""
        return self._map.values()


def _by_key(item: tuple[Any, Any]) -> Any:
    return item[0]
