"""The base class for stores that keep their changelog records verbatim."""

from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.key_value import ChangelogWriter


class LoggedStore:
    """Writes each change to the storage and to the changelog."""

    def __init__(self, storage: Storage, log: ChangelogWriter) -> None:
        self._storage = storage
        self._log = log

    def restore(self, key: bytes, value: bytes | None, timestamp: int) -> None:
        """Apply a changelog record."""
        if value is None:
            self._storage.delete(key)
        else:
            self._storage.put(key, value)

    def _change(self, key: bytes, value: bytes | None, timestamp: int) -> None:
        """Set a value, or delete it with None."""
        self.restore(key, value, timestamp)
        self._log(key, value, timestamp)
