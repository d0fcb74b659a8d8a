"""Window stores that index their windows by closing time, so that final results can be emitted."""

from collections.abc import Iterator
from struct import Struct
from typing import Any, Final, TypeVar

from ottla.client.serdes.serde import Serde
from ottla.streams.state.backends.storage import Storage, StoragePart
from ottla.streams.state.stores.key_value import TIMESTAMP, ChangelogWriter
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.state.stores.sessions import SessionStore, session_key, split_session_key
from ottla.streams.state.stores.windows import WindowStore, split_window_key, window_key

K = TypeVar("K")
V = TypeVar("V")
FinalResult = tuple[bytes, bytes, int]
"""A window's key as it is encoded in topics, the window's value, and its timestamp."""
_TIMES: Final = Struct(">QQ")
"""The prefix of an index key, holding the window's end and start. The record key follows it."""
_PART: Final = 0x80
"""The first byte of every index key. `Segments` shares the storage, but none of its keys start with this
byte."""


class WindowIndex:
    """An index of windows by end time.

    The index doesn't need a changelog, because it is rebuilt while its store is restored.
    """

    def __init__(self, storage: Storage) -> None:
        self._entries = StoragePart(storage, _PART)
        self.reload()

    def reload(self) -> None:
        """Read the earliest end time from storage. Also called after changes are rolled back."""
        ends = (_TIMES.unpack_from(entry)[0] for entry, _ in self._entries.range())
        self.first_end_ms: int = next(ends, TIME_MAX)
        """No window ends before this time."""

    def update(self, key: bytes, start_ms: int, end_ms: int, *, exists: bool) -> None:
        """Add or remove a window."""
        entry = _TIMES.pack(end_ms, start_ms) + key
        if exists:
            self._entries.put(entry, b"")
            self.first_end_ms = min(self.first_end_ms, end_ms)
        else:
            self._entries.delete(entry)

    def ending_before(self, time_ms: int) -> Iterator[tuple[bytes, int, int]]:
        """Yield (key, start, end) for each window that ends before `time_ms`, earliest first."""
        for entry, _ in self._entries.range(end=_TIMES.pack(time_ms, 0)):
            end_ms, start_ms = _TIMES.unpack_from(entry)
            yield entry[_TIMES.size :], start_ms, end_ms

    def remove_before(self, time_ms: int) -> None:
        """Remove the windows that end before this time."""
        if self.first_end_ms < time_ms:
            for entry, _ in self._entries.range(end=_TIMES.pack(time_ms, 0)):
                self._entries.delete(entry)
            self.reload()


class ClosingWindowStore(WindowStore[K, V]):
    """A `WindowStore` that also indexes its windows by end time."""

    def __init__(
        self,
        key: Serde[Any],
        value: Serde[Any],
        storage: Storage,
        log: ChangelogWriter,
        size_ms: int,
        retention_ms: int,
        *,
        extra_ms: int = 0,
        is_joined: bool = False,
    ) -> None:
        super().__init__(
            key, value, storage, log, size_ms, retention_ms, extra_ms=extra_ms, is_joined=is_joined
        )
        self.index = WindowIndex(storage)

    def restore(self, key: bytes, value: bytes | None, timestamp: int) -> None:
        super().restore(key, value, timestamp)
        record_key, start_ms = split_window_key(key)
        self.index.update(record_key, start_ms, start_ms + self._size_ms, exists=value is not None)
        self.index.remove_before(self.segments.first_active_ms + self._size_ms)

    def ending_before(self, time_ms: int) -> Iterator[FinalResult]:
        """Iterate over the indexed windows that end before `time_ms`."""
        for key, start_ms, _ in self.index.ending_before(time_ms):
            stored = self.segments.get(start_ms, window_key(key, start_ms))
            if stored is not None:
                yield (
                    key + TIMESTAMP.pack(start_ms),
                    stored[TIMESTAMP.size :],
                    TIMESTAMP.unpack_from(stored)[0],
                )

    def reload(self) -> None:
        super().reload()
        self.index.reload()


class ClosingSessionStore(SessionStore[K, V]):
    """A `SessionStore` that also indexes its sessions by end time."""

    def __init__(
        self,
        key: Serde[Any],
        value: Serde[Any],
        storage: Storage,
        log: ChangelogWriter,
        retention_ms: int,
        *,
        extra_ms: int = 0,
        is_joined: bool = False,
    ) -> None:
        # Add a millisecond, because a session is still open during the millisecond in which it would expire.
        super().__init__(key, value, storage, log, retention_ms + 1, extra_ms=extra_ms, is_joined=is_joined)
        self.index = WindowIndex(storage)

    def restore(self, key: bytes, value: bytes | None, timestamp: int) -> None:
        super().restore(key, value, timestamp)
        self.index.update(*split_session_key(key), exists=value is not None)
        self.index.remove_before(self.segments.first_active_ms)

    def ending_before(self, time_ms: int) -> Iterator[FinalResult]:
        """Iterate over the indexed sessions that end before `time_ms`."""
        for key, start_ms, end_ms in self.index.ending_before(time_ms):
            session = session_key(key, start_ms, end_ms)
            if (value := self.segments.get(end_ms, session)) is not None:
                yield session, value, end_ms

    def reload(self) -> None:
        super().reload()
        self.index.reload()
