"""On-disk state in LMDB, which survives a process crash."""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

import lmdb

from ottla.host.system_calls import boot_id
from ottla.protocol.ids import TopicPartition
from ottla.streams.state.backends import long_keys
from ottla.streams.state.backends.long_keys import PREFIX, SHORT_MAX
from ottla.streams.state.backends.scans import scan_in_blocks
from ottla.streams.state.backends.task_directory import TaskDirectory, decode_offset, encode_offset

_SIZE_MAX: Final = 2**36
"""The address space reserved for each task. The files take up only as much disk space as they need."""


class DiskState:
    """One task's stores, kept in their own directory.

    `commit` writes all changes together with the corresponding changelog offsets. If the system provides a
    boot id, `commit` skips `fsync`, so a power loss can corrupt the files. A directory from before the last
    boot is therefore deleted, and the state is restored from the changelogs. The same happens to a directory
    that was written with different stores.
    """

    def __init__(self, directory: Path, stores: Mapping[str, str]) -> None:
        """`stores` maps each store's name to its format."""
        self._stores = stores
        self._syncs = not boot_id()
        self._environment: Any = None
        self._changes: Any = None
        """The LMDB transaction that holds any changes since the last commit."""
        self._directory = TaskDirectory(directory, {"boot": boot_id(), "stores": stores})
        self._directory.open(self._open, self._close_database)

    def _open(self) -> None:
        self._environment = lmdb.open(
            str(self._directory.path),
            create=False,  # already exists; on Windows, lmdb would fail on a non-ASCII path
            map_size=_SIZE_MAX,
            max_dbs=len(self._stores) + 1,
            sync=self._syncs,
            metasync=self._syncs,
            # The directory is already locked. LMDB's memory-mapped lock file causes SIGBUS on a full disk.
            lock=False,
        )

        self._storages = {
            name: DiskStorage(self, self._environment.open_db(b"store " + name.encode()), self._directory)
            for name in self._stores
        }

        self._offsets = self._environment.open_db(b"offsets")
        with self._environment.begin(db=self._offsets) as reading:
            self.offsets = dict(decode_offset(*item) for item in reading.cursor())
            """The next offset to restore, for each changelog."""
        self._record_size()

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

    def storage(self, store: str) -> "DiskStorage":
        return self._storages[store]

    def commit(self, offsets: Mapping[TopicPartition, int]) -> None:
        """Make all changes durable, together with these new offsets."""
        with self._directory.reporting_failures():
            for storage in self._storages.values():
                storage.flush()
            if not offsets and self._changes is None:
                return

            changes = self.changes()
            for changelog, offset in offsets.items():
                changes.put(*encode_offset(changelog, offset), db=self._offsets)
            changes.commit()
            self._changes = None

            if self._environment.info()["last_pgno"] != self._last_page:
                self._record_size()
            if not offsets.items() <= self.offsets.items():
                self._directory.forget_crashes()
        self.offsets.update(offsets)

    def _record_size(self) -> None:
        """Record the file size to detect truncation, which would make LMDB crash with SIGBUS."""
        self._last_page = self._environment.info()["last_pgno"]
        self._directory.record_sizes([self._directory.path / "data.mdb"])

    def changes(self) -> Any:
        """Return the open LMDB transaction, or begin one."""
        if self._changes is None:
            self._changes = self._environment.begin(write=True)
        return self._changes

    def reading(self) -> Any:
        """Return a transaction for reading, which also sees uncommitted changes."""
        return self._changes or self._environment.begin()

    def close(self) -> None:
        """Close the database, discarding any uncommitted changes."""
        self._directory.close(self._close_database)

    def _close_database(self) -> None:
        if self._changes is not None:
            self._changes.abort()
            self._changes = None
        if self._environment is not None:
            self._environment.close()


class DiskStorage:
    """One store's data. Changes are visible immediately, and durable after `DiskState.commit`."""

    def __init__(self, state: DiskState, database: Any, directory: TaskDirectory) -> None:
        self._state = state
        self._database = database
        self._directory = directory
        self._buffer: dict[bytes, bytes] = {}
        """New values that haven't been written to LMDB yet. Buffering means that a frequently updated key is
        written only once."""

    def get(self, key: bytes) -> bytes | None:
        found = self._buffer.get(key)
        if found is not None:
            return found

        is_short = len(key) <= SHORT_MAX
        try:
            stored_key = PREFIX + key if is_short else long_keys.stored_key(key)
            found = self._state.reading().get(stored_key, db=self._database)
        except lmdb.Error as error:
            raise self._directory.failure(error) from error
        return found if is_short or found is None else long_keys.original_value(key, found)

    def put(self, key: bytes, value: bytes) -> None:
        self._buffer[key] = value

    def delete(self, key: bytes) -> None:
        self._buffer.pop(key, None)
        stored_key = PREFIX + key if len(key) <= SHORT_MAX else long_keys.stored_key(key)
        try:
            self._state.changes().delete(stored_key, db=self._database)
        except lmdb.Error as error:
            raise self._directory.failure(error) from error

    def flush(self) -> None:
        """Move the buffered values into the open LMDB transaction. Raises lmdb.Error."""
        if not self._buffer:
            return

        put = self._state.changes().put
        database = self._database
        for key, value in self._buffer.items():
            if len(key) <= SHORT_MAX:
                put(PREFIX + key, value, db=database)
            else:
                put(long_keys.stored_key(key), long_keys.stored_value(key, value), db=database)
        self._buffer.clear()

    def last_key(self) -> bytes | None:
        return next((key for key, _ in self._reverse_range(b"", None)), None)

    def range(self, start: bytes = b"", end: bytes | None = None) -> Iterator[tuple[bytes, bytes]]:
        return scan_in_blocks(self._range, start, end)

    def _range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        try:
            self.flush()
            cursor = self._state.reading().cursor(db=self._database)
            if cursor.set_range(long_keys.lower_bound(start)):
                for entry in long_keys.original_entries(cursor):
                    if end is not None and entry[0] >= end:
                        return
                    if entry[0] >= start:
                        yield entry
        except lmdb.Error as error:
            raise self._directory.failure(error) from error

    def reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        return scan_in_blocks(self._reverse_range, start, end, descending=True)

    def _reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        try:
            self.flush()
            cursor = self._state.reading().cursor(db=self._database)
            has_later_keys = end is not None and cursor.set_range(long_keys.upper_bound(end))
            if cursor.prev() if has_later_keys else cursor.last():
                for entry in long_keys.original_entries(cursor.iterprev(), descending=True):
                    if entry[0] < start:
                        return
                    if end is None or entry[0] < end:
                        yield entry
        except lmdb.Error as error:
            raise self._directory.failure(error) from error
