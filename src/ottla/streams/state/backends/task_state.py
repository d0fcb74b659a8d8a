"""The interface to a task's stored state, and its in-memory implementation."""

from collections.abc import Mapping
from typing import Protocol

from ottla.protocol.ids import TopicPartition
from ottla.streams.state.backends.storage import MemoryStorage, Storage


class StateFailed(Exception):
    """On-disk state can't be read or written, for example because the disk is full."""


class TaskState(Protocol):
    """The raw data behind one task's stores. Its methods, and its storages, may raise StateFailed."""

    @property
    def offsets(self) -> Mapping[TopicPartition, int]:
        """The next offset to restore, for each changelog."""

    @property
    def changelog_ids(self) -> str:
        """The ids of the topics that the state was restored from. Empty for new state."""

    @property
    def current_ms(self) -> int:
        """Approximately the last time that was passed to `mark_current`, or 0 if there is none."""

    def mark_current(self, now_ms: int) -> None:
        """Record that the committed state was in step with its changelogs at this wall-clock time."""

    def clear(self, changelog_ids: str) -> None:
        """Delete all data and offsets, so that they can be restored from the given topics.

        Call `storage` again afterwards.
        """

    def storage(self, store: str) -> Storage:
        """Return a store's `Storage`. Repeated calls for the same store access the same data."""

    def commit(self, offsets: Mapping[TopicPartition, int]) -> None:
        """Make all changes durable, together with these new offsets."""

    def close(self) -> None:
        """Close the state, discarding any uncommitted changes."""


class MemoryState:
    """In-memory state, which is restored from the changelogs on every startup."""

    def __init__(self) -> None:
        self.clear("")

    def clear(self, changelog_ids: str) -> None:
        self.changelog_ids = changelog_ids
        self.current_ms = 0
        self._storages: dict[str, MemoryStorage] = {}
        self.offsets: dict[TopicPartition, int] = {}

    def storage(self, store: str) -> Storage:
        return self._storages.setdefault(store, MemoryStorage())

    def commit(self, offsets: Mapping[TopicPartition, int]) -> None:
        self.offsets.update(offsets)

    def mark_current(self, now_ms: int) -> None:
        self.current_ms = now_ms

    def close(self) -> None:
        """Do nothing, since no other process can use this state."""
