"""Rolls back the state changes made by a record that couldn't be processed."""

from collections.abc import Iterator, Mapping
from typing import Protocol, runtime_checkable

from ottla.protocol.ids import TopicPartition
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.backends.task_state import TaskState


@runtime_checkable
class Reloadable(Protocol):
    """A store that caches values from its storage in attributes."""

    def reload(self) -> None:
        """Read the cached values again, after `Journal.undo` has changed the storage."""


class Journal:
    """A wrapper around a task's state that records the old value of each uncommitted change."""

    def __init__(self, state: TaskState) -> None:
        self._state = state
        self.old_values: list[tuple[Storage, bytes, bytes | None]] = []
        """The storage, key and old value for each change, in the order that the changes were made."""

    @property
    def offsets(self) -> Mapping[TopicPartition, int]:
        return self._state.offsets

    @property
    def changelog_ids(self) -> str:
        return self._state.changelog_ids

    @property
    def current_ms(self) -> int:
        return self._state.current_ms

    def mark_current(self, now_ms: int) -> None:
        self._state.mark_current(now_ms)

    def clear(self, changelog_ids: str) -> None:
        self._state.clear(changelog_ids)

    def storage(self, store: str) -> Storage:
        return _JournaledStorage(self, self._state.storage(store))

    def savepoint(self) -> int:
        """Return a savepoint for `undo`. It is valid until the next commit."""
        return len(self.old_values)

    def undo(self, savepoint: int) -> None:
        """Undo the changes since a savepoint."""
        while len(self.old_values) > savepoint:
            storage, key, value = self.old_values.pop()
            if value is None:
                storage.delete(key)
            else:
                storage.put(key, value)

    def commit(self, offsets: Mapping[TopicPartition, int]) -> None:
        self.old_values.clear()
        self._state.commit(offsets)

    def close(self) -> None:
        self._state.close()


class _JournaledStorage:
    def __init__(self, journal: Journal, storage: Storage) -> None:
        self._journal = journal
        self._storage = storage
        self.get = storage.get
        self.last_key = storage.last_key

    def put(self, key: bytes, value: bytes) -> None:
        self._journal.old_values.append((self._storage, key, self._storage.get(key)))
        self._storage.put(key, value)

    def delete(self, key: bytes) -> None:
        self._journal.old_values.append((self._storage, key, self._storage.get(key)))
        self._storage.delete(key)

    def range(self, start: bytes = b"", end: bytes | None = None) -> Iterator[tuple[bytes, bytes]]:
        return self._storage.range(start, end)

    def reverse_range(self, start: bytes, end: bytes | None) -> Iterator[tuple[bytes, bytes]]:
        return self._storage.reverse_range(start, end)
