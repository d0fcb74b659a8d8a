"""Windowed keys and their serdes, which are compatible with Kafka Streams."""

from datetime import timedelta
from struct import Struct
from typing import Any, Final, Generic, NamedTuple, TypeVar

from ottla.client.serdes.serde import Serde, serde_for
from ottla.streams.state.window_definitions import milliseconds

K = TypeVar("K")
_START: Final = Struct(">q")
_END_AND_START: Final = Struct(">qq")


class Windowed(NamedTuple, Generic[K]):
    """A record key together with its window. Times are in milliseconds since 1970.

    Java: `Windowed`.

    Example:
        ```
        count = app.query(counts)[Windowed("ana", 0, 60_000)]
        ```
    """

    key: K
    start_ms: int
    end_ms: int


def check_has_window(key: object) -> None:
    """Raise TypeError if `key` isn't `Windowed`."""
    if not isinstance(key, Windowed):
        raise TypeError(f"This table is windowed: use Windowed({key!r}, start_ms, end_ms) as the key.")


class WindowSerde(Generic[K]):
    """The serde for fixed-size windows. It encodes the key and the window's start."""

    def __init__(self, key: Serde[K], size_ms: int, grace_ms: int = 0) -> None:
        self.key = key
        self._size_ms = size_ms
        self.grace_ms = grace_ms

    def serialize(self, data: Windowed[K]) -> bytes:
        return (self.key.serialize(data.key) or b"") + _START.pack(data.start_ms)

    def deserialize(self, data: bytes | None) -> Windowed[K]:
        key, (start_ms,) = _split(data, _START)
        return Windowed(self.key.deserialize(key), start_ms, start_ms + self._size_ms)


class SessionSerde(Generic[K]):
    """The serde for session windows. It encodes the key, the session's end and the session's start."""

    def __init__(self, key: Serde[K], grace_ms: int = 0) -> None:
        self.key = key
        self.grace_ms = grace_ms

    def serialize(self, data: Windowed[K]) -> bytes:
        return (self.key.serialize(data.key) or b"") + _END_AND_START.pack(data.end_ms, data.start_ms)

    def deserialize(self, data: bytes | None) -> Windowed[K]:
        key, (end_ms, start_ms) = _split(data, _END_AND_START)
        return Windowed(self.key.deserialize(key), start_ms, end_ms)


def windowed(key: type[K] | Serde[K], size: timedelta | None = None) -> Serde[Windowed[K]]:
    """Return the serde for windowed keys, as in `Topic("means", key=windowed(str, MINUTE), value=float)`.

    `size` is the window size. Omit it for sessions.

    Java: `WindowedSerdes`.
    """
    inner = serde_for(key)
    return SessionSerde(inner) if size is None else WindowSerde(inner, milliseconds(size))


def _split(data: bytes | None, times: Struct) -> tuple[bytes, tuple[Any, ...]]:
    if data is None or len(data) < times.size:
        raise ValueError("the window key is too short")
    return data[: -times.size], times.unpack(data[-times.size :])
