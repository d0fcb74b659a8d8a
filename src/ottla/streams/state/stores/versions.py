"""Versioned stores, which keep each key's earlier values as well as its latest (KIP-889).

Each key's latest value is stored directly under the key, so that most reads need only one lookup. Earlier
values are stored in `Segments`, under the key and the time at which they stopped being valid, and are deleted
`history_ms` after that time.

Records for the same key can arrive in any order:

    record           earlier values, from and until        latest value
    a at 10                                                a from 10
    b at 30          a 10-30                               b from 30
    c at 20          a 10-20, c 20-30                      b from 30
    deleted at 40    a 10-20, c 20-30, b 30-40

An out-of-order record splits the value that was valid at the record's timestamp: c shortens a, and takes over
a's end time.

To look up a time that precedes the latest value, read the first earlier value that ends after that time, and
check that the value had already started by then. At time 25, this finds c. At time 5 it finds a, which starts
later, so the key had no value. At time 45 it finds nothing, because a gap represents a deletion.
"""

from collections.abc import Iterator
from heapq import merge
from itertools import groupby, takewhile
from typing import Any, Generic, NamedTuple, TypeVar

from ottla.client.serdes.serde import Serde
from ottla.streams.state.backends.storage import Storage, StoragePart
from ottla.streams.state.stores.key_value import TIMESTAMP, ChangelogWriter, Timestamped
from ottla.streams.state.stores.segments import TIME_MAX, Segments

K = TypeVar("K")
V = TypeVar("V")
_STREAM_TIME = b""
"""The storage key of the stream time. This key can't collide with a value's key, which is never empty."""


class Version(NamedTuple, Generic[V]):
    """One version of a key's value, and the period during which it is valid.

    Java: `VersionedRecord`.

    Example:
        ```
        for bed, from_ms, to_ms in await app.get_versions(beds, "ana"):
            print(bed, from_ms, to_ms)
        ```
    """

    value: V
    valid_from_ms: int
    """The timestamp of the record that set this value."""
    valid_to_ms: int | None
    """The timestamp of the next value or deletion (exclusive), or None for the current value."""


class _EarlierVersion(NamedTuple):
    """An earlier value, or None if the key was deleted."""

    from_ms: int
    until_ms: int
    """The timestamp of the next version, at which this one ends."""
    value: bytes | None


class VersionedStore(Generic[K, V]):
    """Stores values by key and time. A value is valid from its timestamp until the key's next version.

    Earlier values are deleted `history_ms` after they stop being valid. A key's latest value never expires.
    """

    def __init__(
        self, key: Serde[Any], value: Serde[Any], storage: Storage, log: ChangelogWriter, history_ms: int
    ) -> None:
        self._key = key
        self._value = value
        self._storage = storage
        self._log = log
        self.formats = key, value
        self._history_ms = history_ms
        self._latest = StoragePart(storage, 0)
        self._earlier = Segments(StoragePart(storage, 1), history_ms)
        self.reload()

    def reload(self) -> None:
        """Read the stream time from storage. Also called after changes are rolled back."""
        self._earlier.reload()
        stored = self._storage.get(_STREAM_TIME)
        self._stream_time_ms = -1 if stored is None else int(TIMESTAMP.unpack(stored)[0])

    def get(self, key: K, as_of_ms: int | None = None) -> Timestamped[V] | None:
        """Return the latest value, or the value as of `as_of_ms` if that is still within the history."""
        key_bytes = self._key.serialize(key) or b""
        latest = self._latest.get(key_bytes)
        if latest is not None:
            timestamp = TIMESTAMP.unpack_from(latest)[0]
            if as_of_ms is None or timestamp <= as_of_ms:
                return Timestamped(self._value.deserialize(latest[8:]), timestamp)

        if as_of_ms is None or self.is_before_history(as_of_ms):
            return None
        found = self._ending_after(key_bytes, as_of_ms)
        if found is None or found.value is None or found.from_ms > as_of_ms:
            return None
        return Timestamped(self._value.deserialize(found.value), found.from_ms)

    def is_before_history(self, time_ms: int) -> bool:
        """Return whether `time_ms` is older than the retained history."""
        return time_ms < self._stream_time_ms - self._history_ms

    def versions(self, key: K, from_ms: int, to_ms: int) -> Iterator[Version[V]]:
        """Iterate over the values that were valid at any time from `from_ms` to `to_ms`, oldest first.

        Values that have expired from the history are omitted.
        """
        key_bytes = self._key.serialize(key) or b""
        from_ms = max(from_ms, self._stream_time_ms - self._history_ms)
        earlier = self._all_ending_after(key_bytes, from_ms) if from_ms <= to_ms else ()
        for version in takewhile(lambda version: version.from_ms <= to_ms, earlier):
            if version.value is not None:
                yield Version(self._value.deserialize(version.value), version.from_ms, version.until_ms)

        latest = self.get(key)
        if latest is not None and latest.timestamp <= to_ms:
            yield Version(latest.value, latest.timestamp, None)

    def put(self, key: K, value: V | None, timestamp: int) -> bool | None:
        """Add a value, or a deletion if `value` is None.

        Returns whether the value is now the key's latest version, or None if `timestamp` is older than the
        retained history.
        """
        key_bytes = self._key.serialize(key) or b""
        value_bytes = None if value is None else self._value.serialize(value)
        is_latest = self.restore(key_bytes, value_bytes, timestamp)

        if is_latest is not None:
            self._log(key_bytes, value_bytes, timestamp)
        if is_latest is False:
            self._log_latest(key_bytes, timestamp)
        return is_latest

    def _log_latest(self, key: bytes, after_ms: int) -> None:
        """Log the latest value or deletion again, because compaction keeps only a key's last record."""
        latest = self._latest.get(key)
        if latest is not None:
            self._log(key, latest[TIMESTAMP.size :], TIMESTAMP.unpack_from(latest)[0])
        else:
            self._log(key, None, max(version.until_ms for version in self._all_ending_after(key, after_ms)))

    def restore(self, key: bytes, value: bytes | None, timestamp: int) -> bool | None:
        """Apply a changelog record. The return value is the same as for `put`."""
        if timestamp < self._stream_time_ms - self._history_ms:
            return None

        if timestamp > self._stream_time_ms:
            self._stream_time_ms = timestamp
            self._storage.put(_STREAM_TIME, TIMESTAMP.pack(timestamp))

        latest = self._latest.get(key)
        latest_ms = -1 if latest is None else TIMESTAMP.unpack_from(latest)[0]
        following = None if 0 <= latest_ms <= timestamp else self._ending_after(key, timestamp)
        if following is None and latest_ms <= timestamp:
            self._replace_latest(key, latest, value, timestamp)
            return True

        until_ms = latest_ms
        if following is not None:
            until_ms = following.until_ms if following.from_ms <= timestamp else following.from_ms
            if following.from_ms < timestamp:
                self._keep(key, following._replace(until_ms=timestamp))
        self._keep(key, _EarlierVersion(timestamp, until_ms, value))
        return False

    def items(
        self,
        start: bytes = b"",
        end: bytes | None = None,
        as_of_ms: int | None = None,
        *,
        descending: bool = False,
    ) -> Iterator[tuple[K, V]]:
        """Like `KeyValueStore.items`, but optionally as of an earlier time."""
        replaced = () if as_of_ms is None else self._earlier.range(as_of_ms + 1, TIME_MAX)
        earlier = {key[: -TIMESTAMP.size] for key, _ in replaced}
        in_range = (key for key in earlier if start <= key and (end is None or key < end))
        scan = self._latest.reverse_range if descending else self._latest.range
        latest = (key for key, _ in scan(start, end))

        for key_bytes, _ in groupby(merge(sorted(in_range, reverse=descending), latest, reverse=descending)):
            key = self._key.deserialize(key_bytes)
            found = self.get(key, as_of_ms)
            if found is not None:
                yield key, found.value

    def _replace_latest(self, key: bytes, old: bytes | None, new: bytes | None, timestamp: int) -> None:
        if old is not None and (old_ms := TIMESTAMP.unpack_from(old)[0]) < timestamp:
            self._keep(key, _EarlierVersion(old_ms, timestamp, old[8:]))

        if new is not None:
            self._latest.put(key, TIMESTAMP.pack(timestamp) + new)
        elif old is not None:
            # As in Kafka Streams, if the deleted value has the same timestamp, the deletion isn't recorded.
            self._latest.delete(key)
        elif self._ending_after(key, timestamp - 1) is None:  # otherwise the key is already deleted
            self._keep(key, _EarlierVersion(timestamp, timestamp, None))

    def _keep(self, key: bytes, version: _EarlierVersion) -> None:
        from_ms, until_ms, value = version
        data = TIMESTAMP.pack(from_ms) + (b"" if value is None else b"=" + value)
        self._earlier.put(until_ms, key + TIMESTAMP.pack(until_ms), data)

    def _ending_after(self, key: bytes, time_ms: int) -> _EarlierVersion | None:
        """Return the first earlier version that ends after `time_ms`."""
        return next(self._all_ending_after(key, time_ms), None)

    def _all_ending_after(self, key: bytes, time_ms: int) -> Iterator[_EarlierVersion]:
        start = key + TIMESTAMP.pack(min(time_ms + 1, TIME_MAX))
        end = key + TIMESTAMP.pack(TIME_MAX)
        for stored_key, data in self._earlier.range(time_ms + 1, TIME_MAX, start, end):
            if len(stored_key) == len(start):  # skip longer keys with the same prefix
                until_ms = TIMESTAMP.unpack_from(stored_key, len(key))[0]
                yield _EarlierVersion(
                    TIMESTAMP.unpack_from(data)[0], until_ms, data[9:] if len(data) > 8 else None
                )
