"""The store in which a table aggregation remembers what it has added for each row."""

from collections.abc import Iterator
from itertools import islice
from struct import Struct
from typing import Any, Final, NamedTuple

from ottla.client.serdes.serde import Serde
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.key_value import TIMESTAMP, ChangelogWriter
from ottla.streams.state.stores.logged import LoggedStore

_FILLED: Final = b"\0"
"""The key that stores `filled_generation`."""
_ROW: Final = b"\1"
"""The prefix of each row's key. For a window, its end time follows, so that the oldest windows come first."""
_LENGTH: Final = Struct(">I")
_DELETIONS_PER_CHANGE: Final = 2


class Pair(NamedTuple):
    """A value, and the group that it counts in."""

    group: Any
    value: Any


class PairStore(LoggedStore):
    """Maps each row's key to its `Pair`. Rows that don't count in any group have no entry.

    Windows expire without a deletion, so the store deletes a window's entry once another is `windows_ms`
    newer.
    """

    def __init__(
        self,
        key: Serde[Any],
        value: Serde[Any],
        group: Serde[Any],
        storage: Storage,
        log: ChangelogWriter,
        *,
        windows_ms: int | None,
    ) -> None:
        super().__init__(storage, log)
        self._key = key
        self._value = value
        self._group = group
        self._windows_ms = windows_ms
        # The repartition topic's sink has already checked that each pair can be read back.
        self._serialize_value = getattr(value, "serialize_unchecked", value.serialize)
        self._serialize_group = getattr(group, "serialize_unchecked", group.serialize)

    def get(self, key: Any) -> Pair | None:
        data = self._storage.get(self._storage_key(key))
        if data is None:
            return None
        end = _LENGTH.size + _LENGTH.unpack_from(data)[0]
        value = self._value.deserialize(data[end:])
        return None if value is None else Pair(self._group.deserialize(data[_LENGTH.size : end]), value)

    def holds(self, key: Any, pair: Pair | None) -> bool:
        """Return whether this is the row's current entry."""
        return self._storage.get(self._storage_key(key)) == self._encode(pair)

    def put(self, key: Any, pair: Pair | None, timestamp: int) -> None:
        """Set a row's pair, or delete it with None. The changelog only receives actual changes."""
        storage_key, data = self._storage_key(key), self._encode(pair)
        if self._storage.get(storage_key) == data:
            return

        self._change(storage_key, data, timestamp)
        if self._windows_ms is not None:
            expired = self._storage.range(_ROW, _ROW + TIMESTAMP.pack(max(0, key.end_ms - self._windows_ms)))
            for old_key, _ in list(islice(expired, _DELETIONS_PER_CHANGE)):
                self._change(old_key, None, timestamp)

    def may_have_expired(self, key: Any) -> bool:
        """Return whether a row is a window that is too old for the store to be sure of its entry."""
        if self._windows_ms is None:
            return False
        last = self._storage.last_key() or _FILLED
        return last != _FILLED and key.end_ms + self._windows_ms <= TIMESTAMP.unpack_from(last, len(_ROW))[0]

    def keys(self) -> Iterator[Any]:
        skipped = len(_ROW) + (0 if self._windows_ms is None else TIMESTAMP.size)
        return (self._key.deserialize(key[skipped:]) for key, _ in self._storage.range(_ROW))

    @property
    def filled_generation(self) -> int | None:
        """The number that was passed to `mark_filled`, or None if rows may be missing."""
        data = self._storage.get(_FILLED)
        return None if data is None else int(TIMESTAMP.unpack(data)[0])

    def mark_filled(self, generation: int) -> None:
        self._change(_FILLED, TIMESTAMP.pack(generation), 0)

    def _storage_key(self, key: Any) -> bytes:
        end = b"" if self._windows_ms is None else TIMESTAMP.pack(key.end_ms)
        return _ROW + end + (self._key.serialize(key) or b"")

    def _encode(self, pair: Pair | None) -> bytes | None:
        if pair is None:
            return None
        group = self._serialize_group(pair.group) or b""
        return _LENGTH.pack(len(group)) + group + (self._serialize_value(pair.value) or b"")
