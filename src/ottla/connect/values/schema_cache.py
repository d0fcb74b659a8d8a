"""Caches results that are computed from a schema."""

from collections.abc import Callable
from typing import Generic, TypeVar

from ottla.connect.api.schema import Schema

Result = TypeVar("Result")


class SchemaCache(Generic[Result]):
    """A cache keyed by schema identity, which is much faster than comparing schemas."""

    def __init__(self, compute: Callable[[Schema], Result], size: int = 16) -> None:
        self._compute = compute
        self._size = size
        self._entries: dict[int, tuple[Result, Schema]] = {}
        """The results by `id(schema)`.

        Each entry keeps its schema alive, so that Python can't reuse the id.
        """

    def get(self, schema: Schema) -> Result:
        """Return the cached result for a schema, evicting the oldest entry if the cache is full."""
        entry = self._entries.get(id(schema))
        if entry is None:
            entry = self._entries[id(schema)] = self._compute(schema), schema
            if len(self._entries) > self._size:
                del self._entries[next(iter(self._entries))]
        return entry[0]
