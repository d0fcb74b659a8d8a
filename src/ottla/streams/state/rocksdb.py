"""State on disk, in RocksDB, like that of Kafka Streams in Java. Its keys can be long."""

from collections.abc import Iterator, Mapping
from heapq import merge
from itertools import islice, takewhile
from pathlib import Path
from typing import Any, Final

from ottla.protocol.ids import TopicPartition
from ottla.streams.state.scans import scan_in_blocks
from ottla.streams.state.state_folder import StateFolder, decode_offset, encode_offset
from ottla.streams.state.storage import MemoryStorage

_WRITE_BUFFER_BYTES: Final = 16 * 2**20
"""Per store, as in Kafka Streams."""
_DELETED: Final = b""
_CHANGED: Final = b"\1"
"""Before the new value of a key."""


class RocksState:
    """The stores of one task, in a database with a column family for each.

    `commit` writes all changes together with the offsets of the changelogs that they correspond to. There is
    no `fsync`: after a power loss, the database has an older but complete state, and the latest changes are
    restored from the changelogs.
    """

    def __init__(self, directory: Path, stores: Mapping[str, str]) -> None:
        """`stores` has the format of each store, by name. Raises ModuleNotFoundError without `rocksdict`."""
        self._folder, self._stores = StateFolder(directory, {"rocksdb": stores}), stores
        self._open()

    def _open(self) -> None:
        from rocksdict import Options, Rdict

        directory, stores = self._folder.path, self._stores
        options = Options(raw_mode=True)
        options.create_if_missing(True)
        options.create_missing_column_families(True)
        options.set_write_buffer_size(_WRITE_BUFFER_BYTES)
        self._database: Any = Rdict(str(directory / "rocksdb"), options, dict.fromkeys(stores, options))
        self._storages = {name: RocksStorage(self._database.get_column_family(name)) for name in stores}
        self.offsets = dict(decode_offset(*item) for item in self._database.items())
        """The next offset to restore, for each changelog."""

    @property
    def changelog_ids(self) -> str:
        return self._folder.changelog_ids

    def clear(self, changelog_ids: str) -> None:
        self._close_database()
        self._folder.clear(changelog_ids)
        self._open()

    def storage(self, store: str) -> "RocksStorage":
        return self._storages[store]

    def commit(self, offsets: Mapping[TopicPartition, int]) -> None:
        """Make all changes durable, together with these new offsets."""
        from rocksdict import WriteBatch

        batch: Any = WriteBatch(raw_mode=True)
        for name, storage in self._storages.items():
            family = self._database.get_column_family_handle(name)
            for key, change in storage.changes.range():
                if change == _DELETED:
                    batch.delete(key, family)
                else:
                    batch.put(key, change[1:], family)
        for changelog, offset in offsets.items():
            batch.put(*encode_offset(changelog, offset))
        self._database.write(batch)
        for storage in self._storages.values():
            storage.changes = MemoryStorage()
        self.offsets.update(offsets)

    def close(self) -> None:
        """Discard changes that were not committed."""
        self._close_database()
        self._folder.close()

    def _close_database(self) -> None:
        for storage in self._storages.values():
            storage.close()
        self._database.close()


class RocksStorage:
    """One store. A change is visible at once, and durable after `RocksState.commit`."""

    def __init__(self, committed: Any) -> None:
        self._committed = committed
        self.changes = MemoryStorage()
        """By key, since the last commit: `_DELETED`, or `_CHANGED` and the new value."""

    def get(self, key: bytes) -> bytes | None:
        change = self.changes.get(key)
        if change is None:
            found: bytes | None = self._committed.get(key)
            return found
        return None if change == _DELETED else change[1:]

    def put(self, key: bytes, value: bytes) -> None:
        self.changes.put(key, _CHANGED + value)

    def delete(self, key: bytes) -> None:
        self.changes.put(key, _DELETED)

    def last_key(self) -> bytes | None:
        committed = (key for key in self._committed.keys(backwards=True) if self.get(key) is not None)
        changed = [key for key, change in self.changes.range() if change != _DELETED]
        return max([*changed[-1:], *islice(committed, 1)], default=None)

    def range(self, start: bytes = b"", end: bytes | None = None) -> Iterator[tuple[bytes, bytes]]:
        return scan_in_blocks(self._range, start, end)

    def _range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        committed = takewhile(
            lambda item: end is None or item[0] < end, self._committed.items(from_key=start)
        )
        unchanged = (item for item in committed if self.changes.get(item[0]) is None)
        changed = ((key, change[1:]) for key, change in self.changes.range(start, end) if change != _DELETED)
        return iter(merge(unchanged, changed))

    def reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        return scan_in_blocks(self._reverse_range, start, end, descending=True)

    def _reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        committed = takewhile(
            lambda item: item[0] >= start, self._committed.items(backwards=True, from_key=end)
        )
        unchanged = (item for item in committed if item[0] != end and self.changes.get(item[0]) is None)
        changes = self.changes.reverse_range(start, end)
        changed = ((key, change[1:]) for key, change in changes if change != _DELETED)
        return iter(merge(unchanged, changed, reverse=True))

    def close(self) -> None:
        self._committed.close()
