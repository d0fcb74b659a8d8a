"""Holds back the changes of tables until the commit, and forwards only the last one of each key (KIP-63).

Stores get each change at once, so joins and queries read current values. The cache is empty after each
commit, so it needs no changelog.

Example: a count changes from 4 to 5, 6 and 7. Later steps get one change, with the new value 7 and the old
value 4.
"""

from collections import OrderedDict
from collections.abc import Callable
from typing import Any, Final

from ottla.client.serdes.serde import Serde, nullable
from ottla.protocol.records.records import Header
from ottla.streams.topology.graph import RecordHandler
from ottla.streams.topology.work import TaskActivity

_ENTRY_BYTES: Final = 500
"""The memory of an entry on Python 3.14, which needs most, without the content of key, values and headers."""
_HEADER_BYTES: Final = 200

_Release = Callable[[Any, bytes | None, bytes | None, int], None]
_TableKey = tuple[_Release, bytes | None]
"""The function that forwards the changes of a table, and a key of that table."""
_Change = tuple[_TableKey, bytes | None, bytes | None, int, tuple[Header, ...]]
"""The fields are: key, new value, old value, timestamp, headers."""
_Entry = tuple[bytes | None, bytes | None, int, tuple[Header, ...], int]
"""The fields are: new value, old value, timestamp, headers, size in bytes."""


class RecordCache:
    """The changes that the tables of one task have not forwarded yet."""

    def __init__(self, current: TaskActivity) -> None:
        self._current = current
        self.bytes_max = 0
        """With 0, tables forward each change at once. Set it to 0 only while the cache is empty."""
        self.added: list[_Change] = []
        """The changes of the current batch. The task removes those of a record that it skips."""
        self._entries: OrderedDict[_TableKey, _Entry] = OrderedDict()
        """The merged changes of earlier batches, the least recently changed first."""
        self.size_bytes = 0

    def caching_forwarder(
        self, forward: RecordHandler, key_serde: Serde[Any], value_serde: Serde[Any]
    ) -> RecordHandler:
        """Return the function with which a table passes its changes through the cache to `forward`."""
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
        """Forward the least recently changed keys, until the cache has at most `bytes_max`."""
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
            if held := entries.pop(key, None):
                held_new, old, _, _, held_bytes = held
                self.size_bytes -= held_bytes
                # A table that sends old values has created and deleted the key: later steps never knew it.
                if new is None and old is None and held_new is not None and replaced is not None:
                    continue
            size_bytes = _ENTRY_BYTES + len(key[1] or b"") + len(new or b"") + len(old or b"")
            for name, value in headers:
                size_bytes += _HEADER_BYTES + len(name) + len(value or b"")
            entries[key] = new, old, timestamp, headers, size_bytes
            self.size_bytes += size_bytes
        self.added.clear()
