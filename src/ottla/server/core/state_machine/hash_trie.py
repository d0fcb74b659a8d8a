"""Selects the library behind `PersistentMap`. This choice can't be made in a compiled module."""

from typing import TYPE_CHECKING

try:
    from immutables import Map

    with_entry = Map.set
    without_entry = Map.delete
except ModuleNotFoundError:  # `immutables` has no wheels for Python 3.14; rpds is four times slower
    if not TYPE_CHECKING:
        from rpds import HashTrieMap as Map

        with_entry = Map.insert
        without_entry = Map.remove

__all__ = ["Map", "with_entry", "without_entry"]
