"""The record cache, which forwards only the last change to each table key per commit (KIP-63).

Stores still receive every change immediately, so joins and queries read current values. The cache is emptied
at each commit, so it doesn't need a changelog.

For example, if a count goes from 4 to 5, 6 and 7, later steps see a single change, with the new value 7 and
the old value 4.
"""

from collections import OrderedDict
from collections.abc import Callable
from typing import Any, Final

from ottla.client.serdes.serde import Serde, nullable
from ottla.protocol.records.records import Header
from ottla.streams.topology.graph import RecordHandler
from ottla.streams.topology.work import TaskActivity

_ENTRY_BYTES: Final = 500
"""The memory overhead per entry, excluding its key, values and headers. This is for Python 3.14, which uses
the most."""
_HEADER_BYTES: Final = 200

_Release = Callable[[Any, bytes | None, bytes | None, int], None]
_TableKey = tuple[_Release, bytes | None]
"""Identifies a key in a table, by pairing the key with the function that forwards that table's changes."""
_Change = tuple[_TableKey, bytes | None, bytes | None, int, tuple[Header, ...]]
"""A tuple of (key, new value, old value, timestamp, headers)."""
_Entry = tuple[bytes | None, bytes | None, int, tuple[Header, ...], int]
"""A tuple of (new value, old value, timestamp, headers, size in bytes)."""


class RecordCache:
    """Holds the changes that one task's tables haven't forwarded yet."""

    def __init__(self, current: TaskActivity) -> None:
        self._current = current
        self.bytes_max = 0
        """With 0, tables forward each change immediately. Set it to 0 only while the cache is empty."""
        self.added: list[_Change] = []
        """The changes from the current batch. If the task skips a record, that record's changes are
        removed."""
        self._entries: OrderedDict[_TableKey, _Entry] = OrderedDict()
        """The merged changes from earlier batches, least recently changed first."""
        self.size_bytes = 0

    def caching_forwarder(
        self, forward: RecordHandler, key_serde: Serde[Any], value_serde: Serde[Any]
    ) -> RecordHandler:
        """Wrap `forward` so that a table's changes pass through the cache."""
        add = self.added.append
        current = self._current
        serialize_key = key_serde.serialize
        serialize = value_serde.serialize
        deserialize = nullable(value_serde).deserialize

        def release(key: bytes, new: bytes | None, old: bytes | None, timestamp: int) -> None:
            forward(key_serde.deserialize(key), (deserialize(new), deserialize(old)), timestamp)

        def hold(key: Any, change: tuple[Any, Any], timestamp: int) -> None:
            if not self.bytes_max:
                forward(key, change, timestamp)
                return

            new, old = change
            new_bytes = None if new is None else serialize(new)
            old_bytes = None if old is None else serialize(old)
            add(((release, serialize_key(key)), new_bytes, old_bytes, timestamp, current.headers))

        return hold

    def evict(self, bytes_max: int) -> None:
        """Forward the least recently changed keys until the cache holds at most `bytes_max`."""
        self._merge_added()
        while self.size_bytes > bytes_max:
            (release, key), (new, old, timestamp, headers, size_bytes) = self._entries.popitem(last=False)
            self.size_bytes -= size_bytes
            self._current.headers = headers
            release(key, new, old, timestamp)

    def clear(self) -> None:
        """Discard all changes."""
        self.added.clear()
        self._entries.clear()
        self.size_bytes = 0

    def _merge_added(self) -> None:
        entries = self._entries
        for key, new, replaced, timestamp, headers in self.added:
            old = replaced
            if cached := entries.pop(key, None):
                cached_new, old, _, _, cached_bytes = cached
                self.size_bytes -= cached_bytes
                # The table sends old values, and this key was created and then deleted, so later steps never
                # saw it.
                if new is None and old is None and cached_new is not None and replaced is not None:
                    continue

            size_bytes = _ENTRY_BYTES + len(key[1] or b"") + len(new or b"") + len(old or b"")
            for name, value in headers:
                size_bytes += _HEADER_BYTES + len(name) + len(value or b"")
            entries[key] = new, old, timestamp, headers, size_bytes
            self.size_bytes += size_bytes
        self.added.clear()
