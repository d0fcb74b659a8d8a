"""The session store, for windows that grow as records arrive."""

from collections.abc import Iterator
from struct import Struct
from typing import Any, Final, Generic, TypeVar

from ottla.client.serdes.serde import Serde
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.key_value import ChangelogWriter, Timestamped
from ottla.streams.state.stores.segments import TIME_MAX, SegmentedStore
from ottla.streams.state.window_keys import Windowed

K = TypeVar("K")
V = TypeVar("V")
_SUFFIX: Final = Struct(">qq")
"""The session's end and start times, which follow the record key."""


class SessionStore(SegmentedStore, Generic[K, V]):
    """Stores values by key and session. Each value expires `retention_ms` after its session ends.

    Changelog keys use the Kafka Streams format: key, end, start.
    """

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
        super().__init__(storage, log, retention_ms, extra_ms=extra_ms, is_joined=is_joined)
        self._key = key
        self._value = value
        self.formats = key, value

    def get(self, session: Windowed[K]) -> Timestamped[V] | None:
        key, start_ms, end_ms = session
        found = self.segments.get(end_ms, session_key(self._key.serialize(key) or b"", start_ms, end_ms))
        return None if found is None else Timestamped(self._value.deserialize(found), end_ms)

    def put(self, session: Windowed[K], value: V | None, timestamp: int) -> None:
        """Set the value of a session, or delete it with None. An inactive session is read-only."""
        if session.end_ms < self.segments.first_active_ms and self.get(session) is not None:
            return

        key_bytes = session_key(self._key.serialize(session.key) or b"", session.start_ms, session.end_ms)
        value_bytes = None if value is None else self._value.serialize(value)
        self.restore(key_bytes, value_bytes, timestamp)
        self._log(key_bytes, value_bytes, timestamp)

    def restore(self, key: bytes, value: bytes | None, timestamp: int) -> None:
        """Apply a changelog record."""
        _, _, end_ms = split_session_key(key)
        self.segments.put(end_ms, key, value)

    def items(self, from_ms: int = 0, to_ms: int = TIME_MAX) -> Iterator[tuple[Windowed[K], V]]:
        """Iterate over all sessions that overlap the time range."""
        for key_bytes, value in self.segments.range(from_ms, TIME_MAX):
            key, start_ms, end_ms = split_session_key(key_bytes)
            if from_ms <= end_ms and start_ms <= to_ms and self.segments.is_live(end_ms):
                yield Windowed(self._key.deserialize(key), start_ms, end_ms), self._value.deserialize(value)

    def find(self, key: K, ends_from_ms: int, starts_to_ms: int) -> Iterator[tuple[Windowed[K], V]]:
        """Iterate over a key's sessions, ordered by end time.

        Only sessions that end at or after `ends_from_ms`, and start at or before `starts_to_ms`, are
        included.
        """
        prefix = self._key.serialize(key) or b""
        start = prefix + _SUFFIX.pack(max(ends_from_ms, 0), 0)
        # With TIME_MAX as the last end time, the range for "p1" would also cover "p10" to "p19".
        end = prefix + _SUFFIX.pack(self.segments.latest_ms, TIME_MAX)
        for key_bytes, value in self.segments.range(ends_from_ms, TIME_MAX, start, end):
            _, start_ms, end_ms = split_session_key(key_bytes)
            if len(key_bytes) == len(start) and start_ms <= starts_to_ms and self.segments.is_live(end_ms):
                yield Windowed(key, start_ms, end_ms), self._value.deserialize(value)


def session_key(key: bytes, start_ms: int, end_ms: int) -> bytes:
    """Return a session's changelog key."""
    return key + _SUFFIX.pack(end_ms, start_ms)


def split_session_key(key_bytes: bytes) -> tuple[bytes, int, int]:
    """Split a changelog key into the record key, the session's start and the session's end."""
    end_ms, start_ms = _SUFFIX.unpack_from(key_bytes, len(key_bytes) - _SUFFIX.size)
    return key_bytes[: -_SUFFIX.size], start_ms, end_ms
