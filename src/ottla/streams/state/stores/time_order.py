"""A map that can be iterated in the order of its values' timestamps."""

from collections.abc import Iterator
from struct import Struct
from typing import Final

from ottla.streams.state.backends.storage import Storage, StoragePart

_TIME: Final = Struct(">q")


class TimeOrderedStorage:
    """A map whose values each start with an 8-byte time in milliseconds."""

    def __init__(self, storage: Storage) -> None:
        self._values = StoragePart(storage, 0)
        self._order = StoragePart(storage, 1)
        self.get = self._values.get
        self.last_key = self._values.last_key
        self.range = self._values.range
        self.reverse_range = self._values.reverse_range

    def put(self, key: bytes, value: bytes) -> None:
        before = self.get(key)
        time = value[: _TIME.size]
        if before is None or before[: _TIME.size] != time:
            self.delete(key)
            self._order.put(time + key, b"")
        self._values.put(key, value)

    def delete(self, key: bytes) -> None:
        """Delete a key if it exists."""
        before = self.get(key)
        if before is not None:
            self._values.delete(key)
            self._order.delete(before[: _TIME.size] + key)

    def until(self, time_ms: int) -> Iterator[tuple[bytes, bytes]]:
        """Iterate over the entries up to `time_ms`, earliest first.

        The caller may change the map during the iteration.
        """
        for entry, _ in self._order.range(end=_TIME.pack(max(0, time_ms + 1))):
            key = entry[_TIME.size :]
            yield key, self.get(key) or b""
