"""State on disk, in LMDB. It survives a crash of the process."""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from ottla.protocol.ids import TopicPartition
from ottla.streams.state.scans import scan_in_blocks
from ottla.streams.state.state_folder import StateFolder, decode_offset, encode_offset

_SIZE_MAX: Final = 2**36
"""Address space that is reserved for each task. Files only take the space that they need."""
_PREFIX = b"\0"
"""Before each key, because LMDB has no empty ones."""
_KEY_MAX: Final = 510
_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")


class DiskState:
    """The stores of one task, in a folder of its own.

    `commit` writes all changes together with the offsets of the changelogs that they correspond to. There is
    no `fsync`, so that a power loss can damage the files. Therefore a folder from before the last boot is
    deleted, and so is one of a version with other stores. The state is then restored from the changelogs.
    """

    def __init__(self, directory: Path, stores: Mapping[str, str]) -> None:
        """`stores` has the format of each store, by name."""
        boot_id = _BOOT_ID.read_text().strip() if _BOOT_ID.exists() else ""
        self._stores, self._syncs = len(stores), not boot_id
        self._folder = StateFolder(directory, {"boot": boot_id, "stores": stores})
        self._open()

    def _open(self) -> None:
        import lmdb

        self._environment: Any = lmdb.open(
            str(self._folder.path),
            map_size=_SIZE_MAX,
            max_dbs=self._stores + 1,
            sync=self._syncs,
            metasync=self._syncs,
        )
        self._storages: dict[str, DiskStorage] = {}
        self._changes: Any = None
        """The LMDB transaction with the changes since the last commit, if there are any."""
        self._offsets = self._environment.open_db(b"offsets")
        with self._environment.begin(db=self._offsets) as reading:
            self.offsets = dict(decode_offset(*item) for item in reading.cursor())
            """The next offset to restore, for each changelog."""

    @property
    def changelog_ids(self) -> str:
        return self._folder.changelog_ids

    def clear(self, changelog_ids: str) -> None:
        self._close_database()
        self._folder.clear(changelog_ids)
        self._open()

    def storage(self, store: str) -> "DiskStorage":
        if store not in self._storages:
            self._storages[store] = DiskStorage(self, self._environment.open_db(b"store " + store.encode()))
        return self._storages[store]

    def commit(self, offsets: Mapping[TopicPartition, int]) -> None:
        """Make all changes durable, together with these new offsets."""
        for storage in self._storages.values():
            storage.flush()
        if not offsets and self._changes is None:
            return
        changes = self.changes()
        for changelog, offset in offsets.items():
            changes.put(*encode_offset(changelog, offset), db=self._offsets)
        changes.commit()
        self._changes = None
        self.offsets.update(offsets)

    def changes(self) -> Any:
        """Return the open LMDB transaction, or begin one."""
        if self._changes is None:
            self._changes = self._environment.begin(write=True)
        return self._changes

    def reading(self) -> Any:
        """Return a transaction to read with. It also sees the changes that are not committed."""
        return self._changes or self._environment.begin()

    def close(self) -> None:
        """Discard changes that were not committed."""
        self._close_database()
        self._folder.close()

    def _close_database(self) -> None:
        if self._changes is not None:
            self._changes.abort()
        self._environment.close()


class DiskStorage:
    """One store. A change is visible at once, and durable after `DiskState.commit`."""

    def __init__(self, state: DiskState, database: Any) -> None:
        self._state, self._database = state, database
        self._buffer: dict[bytes, bytes] = {}
        """New values that LMDB does not have yet. A key that changes often is written only once."""

    def get(self, key: bytes) -> bytes | None:
        found: bytes | None = self._buffer.get(key)
        if found is None:
            found = self._state.reading().get(_PREFIX + key, db=self._database)
        return found

    def put(self, key: bytes, value: bytes) -> None:
        if len(key) > _KEY_MAX:
            raise ValueError(
                f"A key has {len(key)} bytes, but LMDB allows {_KEY_MAX}. Set state_store to 'rocksdb' or "
                "'memory'."
            )
        self._buffer[key] = value

    def delete(self, key: bytes) -> None:
        self._buffer.pop(key, None)
        self._state.changes().delete(_PREFIX + key, db=self._database)

    def flush(self) -> None:
        """Move the buffered values into the open LMDB transaction."""
        for key, value in self._buffer.items():
            self._state.changes().put(_PREFIX + key, value, db=self._database)
        self._buffer.clear()

    def last_key(self) -> bytes | None:
        self.flush()
        cursor = self._state.reading().cursor(db=self._database)
        return cursor.key()[1:] if cursor.last() else None

    def range(self, start: bytes = b"", end: bytes | None = None) -> Iterator[tuple[bytes, bytes]]:
        return scan_in_blocks(self._range, start, end)

    def _range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        self.flush()
        cursor = self._state.reading().cursor(db=self._database)
        if cursor.set_range(_PREFIX + start):
            for key_bytes, value in cursor:
                if end is not None and key_bytes[1:] >= end:
                    return
                yield key_bytes[1:], value

    def reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        return scan_in_blocks(self._reverse_range, start, end, descending=True)

    def _reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        self.flush()
        cursor = self._state.reading().cursor(db=self._database)
        if cursor.prev() if end is not None and cursor.set_range(_PREFIX + end) else cursor.last():
            for key_bytes, value in cursor.iterprev():
                if key_bytes[1:] < start:
                    return
                yield key_bytes[1:], value
