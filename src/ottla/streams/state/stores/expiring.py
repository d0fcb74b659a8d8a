"""A key-value store whose entries have a time to live (TTL)."""

from collections.abc import Callable
from datetime import timedelta
from functools import partial
from typing import Any, TypeVar

from ottla.client.serdes.serde import Serde
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.key_value import TIMESTAMP, ChangelogWriter, KeyValueStore
from ottla.streams.state.stores.time_order import TimeOrderedStorage
from ottla.streams.state.window_definitions import check_positive, milliseconds

K = TypeVar("K")
V = TypeVar("V")


class ExpiringStore(KeyValueStore[K, V]):
    """A key-value store that deletes each value `ttl_ms` after the value's timestamp."""

    def __init__(
        self, key: Serde[Any], value: Serde[Any], storage: Storage, log: ChangelogWriter, ttl_ms: int
    ) -> None:
        self._by_time = TimeOrderedStorage(storage)
        self._ttl_ms = ttl_ms
        super().__init__(key, value, self._by_time, log)
        self.on_expired: Callable[[bytes, bytes, int], None] | None = None
        """Called with each key that has expired, its last value, and the time when it expired."""

    def expire(self, now_ms: int) -> None:
        """Delete expired keys, oldest first."""
        for key, stored in self._by_time.until(now_ms - self._ttl_ms):
            expired_ms = TIMESTAMP.unpack_from(stored)[0] + self._ttl_ms
            self._by_time.delete(key)
            self._log(key, None, expired_ms)
            if self.on_expired is not None:
                self.on_expired(key, stored[TIMESTAMP.size :], expired_ms)


def key_value_store(
    key: Serde[Any], value: Serde[Any], ttl: timedelta | None
) -> Callable[[Storage, ChangelogWriter], KeyValueStore[Any, Any]]:
    """Return a factory for a key-value store whose values expire if `ttl` is set."""
    if ttl is None:
        return partial(KeyValueStore, key, value)
    check_positive(ttl, "ttl")
    return partial(ExpiringStore, key, value, ttl_ms=milliseconds(ttl))
