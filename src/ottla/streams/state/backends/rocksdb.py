"""On-disk state in RocksDB, the database that Java's Kafka Streams uses."""

from collections.abc import Iterator, Mapping
from heapq import merge
from importlib import import_module
from itertools import chain, islice, takewhile
from pathlib import Path
from typing import Any, Final

from ottla.extras import needs_extra
from ottla.protocol.ids import TopicPartition
from ottla.streams.state.backends.scans import scan_in_blocks
from ottla.streams.state.backends.storage import MemoryStorage
from ottla.streams.state.backends.task_directory import TaskDirectory, decode_offset, encode_offset

_WRITE_BUFFER_BYTES: Final = 16 * 2**20
"""The size of each store's write buffer, as in Kafka Streams."""
_DELETED: Final = b""
_CHANGED: Final = b"\1"
"""The prefix that marks an uncommitted change as a new value."""


class RocksState:
    """One task's stores, kept in a database with one column family per store.

    `commit` writes all changes together with the corresponding changelog offsets. It doesn't call `fsync`:
    after a power loss, the database holds an older but consistent state, and the latest changes are restored
    from the changelogs.
    """

    def __init__(self, directory: Path, stores: Mapping[str, str]) -> None:
        """`stores` maps store names to formats. Raises MissingExtra if `rocksdict` isn't installed."""
        with needs_extra("rocksdb"):
            import_module("rocksdict")  # import now: an error while opening counts as corruption

        self._database: Any = None
        self._storages: dict[str, RocksStorage] = {}
        families = {_family(name): format_ for name, format_ in stores.items()}
        self._directory = TaskDirectory(directory, {"rocksdb": families})
        self._stores = stores
        self._directory.open(self._open, self._close_database)

    def _open(self) -> None:
        from rocksdict import Options, Rdict

        directory = self._directory.path
        stores = self._stores
        options = Options(raw_mode=True)
        options.create_if_missing(True)
        options.create_missing_column_families(True)
        options.set_write_buffer_size(_WRITE_BUFFER_BYTES)

        self._directory.record_sizes([])  # RocksDB deletes files while it is open
        self._database = Rdict(
            str(directory / "rocksdb"), options, dict.fromkeys(map(_family, stores), options)
        )
        self._storages = {
            name: RocksStorage(self._database.get_column_family(_family(name)), self._directory)
            for name in stores
        }
        self.offsets = dict(decode_offset(*item) for item in _entries(self._database, b""))
        """The next offset to restore, for each changelog."""

    @property
    def changelog_ids(self) -> str:
        return self._directory.changelog_ids

    @property
    def current_ms(self) -> int:
        return self._directory.current_ms

    def mark_current(self, now_ms: int) -> None:
        self._directory.mark_current(now_ms)

    def clear(self, changelog_ids: str) -> None:
        with self._directory.reporting_failures():
            self._close_database()
            self._directory.clear(changelog_ids)
            self._open()

    def storage(self, store: str) -> "RocksStorage":
        return self._storages[store]

    def commit(self, offsets: Mapping[TopicPartition, int]) -> None:
        """Make all changes durable, together with these new offsets."""
        batch = self._build_batch(offsets)
        with self._directory.reporting_failures():
            self._database.write(batch)
            if not offsets.items() <= self.offsets.items():
                self._directory.forget_crashes()

        for storage in self._storages.values():
            storage.changes = MemoryStorage()
        self.offsets.update(offsets)

    def _build_batch(self, offsets: Mapping[TopicPartition, int]) -> Any:
        from rocksdict import WriteBatch

        batch: Any = WriteBatch(raw_mode=True)
        for name, storage in self._storages.items():
            family = self._database.get_column_family_handle(_family(name))
            for key, change in storage.changes.range():
                if change == _DELETED:
                    batch.delete(key, family)
                else:
                    batch.put(key, change[1:], family)

        for changelog, offset in offsets.items():
            batch.put(*encode_offset(changelog, offset))
        return batch

    def close(self) -> None:
        """Close the database, discarding any uncommitted changes."""
        self._directory.close(self._close_database)

    def _close_database(self) -> None:
        if self._database is None:
            return

        # If the final flush fails, the database holds its lock until the last reference to it is dropped.
        errors = [storage.close() for storage in self._storages.values()] + [_close(self._database)]
        self._database = None
        for error in filter(None, errors):
            raise OSError(error)

        # With a truncated manifest, RocksDB would silently use older data for some of the stores.
        self._directory.record_sizes((self._directory.path / "rocksdb").iterdir())


class RocksStorage:
    """One store's data. Changes are visible immediately, and durable after `RocksState.commit`."""

    def __init__(self, committed: Any, directory: TaskDirectory) -> None:
        self._committed = committed
        self._directory = directory
        self.changes = MemoryStorage()
        """Each key's uncommitted change: either `_DELETED`, or `_CHANGED` followed by the new value."""
        self._first_keys: dict[bytes, bytes] = {}
        """For each key prefix of at most one byte, a lower bound on the live keys, where scans can start.

        Stores use the keys under such a prefix as a queue. A deleted key stays in RocksDB as a tombstone, so
        scanning from the prefix itself would have to skip every tombstone again for each record.
        """

    def get(self, key: bytes) -> bytes | None:
        change = self.changes.get(key)
        if change is None:
            try:
                found: bytes | None = self._committed.get(key)
            except Exception as error:
                raise self._directory.failure(error) from error
            return found
        return None if change == _DELETED else change[1:]

    def put(self, key: bytes, value: bytes) -> None:
        self.changes.put(key, _CHANGED + value)
        for prefix in (b"", key[:1]) if self._first_keys else ():
            if key < self._first_keys.get(prefix, prefix):
                self._first_keys[prefix] = key

    def delete(self, key: bytes) -> None:
        self.changes.put(key, _DELETED)

    def last_key(self) -> bytes | None:
        committed = (key for key, _ in self._scan(None, backwards=True) if self.get(key) is not None)
        changed = [key for key, change in self.changes.range() if change != _DELETED]
        return max([*changed[-1:], *islice(committed, 1)], default=None)

    def range(self, start: bytes = b"", end: bytes | None = None) -> Iterator[tuple[bytes, bytes]]:
        return scan_in_blocks(self._range_after_tombstones, start, end)

    def _range_after_tombstones(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        if len(start) > 1:
            return self._range(start, end)

        first = self._first_keys.get(start, start)
        last = start + b"\xff"
        if end is not None and end <= first:
            return iter(())

        entries = self._range(first, end)
        found = list(islice(entries, 1))
        self._first_keys[start] = min(found[0][0] if found else end or last, last)
        return chain(found, entries)

    def _range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        committed = takewhile(lambda item: end is None or item[0] < end, self._scan(start))
        unchanged = (item for item in committed if self.changes.get(item[0]) is None)
        changed = ((key, change[1:]) for key, change in self.changes.range(start, end) if change != _DELETED)
        return iter(merge(unchanged, changed))

    def reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        return scan_in_blocks(self._reverse_range, start, end, descending=True)

    def _reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        committed = takewhile(lambda item: item[0] >= start, self._scan(end, backwards=True))
        unchanged = (item for item in committed if item[0] != end and self.changes.get(item[0]) is None)
        changes = self.changes.reverse_range(start, end)
        changed = ((key, change[1:]) for key, change in changes if change != _DELETED)
        return iter(merge(unchanged, changed, reverse=True))

    def _scan(self, first: bytes | None, *, backwards: bool = False) -> Iterator[tuple[bytes, bytes]]:
        try:
            yield from _entries(self._committed, first, backwards=backwards)
        except Exception as error:
            raise self._directory.failure(error) from error

    def close(self) -> str | None:
        """Close the column family. Returns the error message, if any."""
        committed = self._committed
        self._committed = None
        return _close(committed)


def _family(store: str) -> str:
    """Return the name of a store's column family. The `default` family holds the offsets."""
    return f"store-{store}"


def _close(family: Any) -> str | None:
    try:
        family.close()
    except Exception as error:  # noqa: BLE001  # RocksDB has no specific exception types
        return str(error)
    return None


def _entries(family: Any, first: bytes | None, *, backwards: bool = False) -> Iterator[tuple[bytes, bytes]]:
    """Iterate from the key `first`, or from the last key if that is None.

    This avoids `family.items`, which stops silently on an error.
    """
    cursor = family.iter()
    try:
        if first is None:
            cursor.seek_to_last()
        elif backwards:
            cursor.seek_for_prev(first)
        else:
            cursor.seek(first)

        while cursor.valid():
            yield cursor.key(), cursor.value()
            cursor.prev() if backwards else cursor.next()
        cursor.status()
    finally:
        del cursor  # a traceback holding the cursor would keep the database open
