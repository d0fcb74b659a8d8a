"""Collects the side effects of a task's work, and can roll them back to a savepoint."""

from typing import Any, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.producer.batch import EncodedRecord
from ottla.protocol.ids import TopicPartition
from ottla.streams.state.backends.journal import Journal, Reloadable
from ottla.streams.state.backends.task_state import TaskState
from ottla.streams.state.stores.key_value import log_nothing
from ottla.streams.tasks.clock import TaskClock
from ottla.streams.tasks.pipeline import Pipeline
from ottla.streams.tasks.record_cache import RecordCache
from ottla.streams.topology.graph import Store
from ottla.streams.topology.results import ChangelogEntry
from ottla.streams.topology.stored_types import open_checked


class Savepoint(NamedTuple):
    """A snapshot of how many effects of each kind a task had, along with its saved times."""

    outputs: int
    changes: int
    queued: int
    cached: int
    stored: int
    saved_ms: dict[str, int]
    moved_by: RawRecord | None


class Effects:
    """Holds a task's results and stores. Undoing requires `state` to be a `Journal`."""

    def __init__(self, state: TaskState, clock: TaskClock, pipeline: Pipeline, cache: RecordCache) -> None:
        self.state = state
        self._clock = clock
        self._pipeline = pipeline
        self._cache = cache
        self.stores: dict[str, Any] = {}
        self.outputs: list[EncodedRecord] = []
        """Sinks hold a reference to this list, so it must only be modified in place. The same goes for
        `changes`."""
        self.changes: list[ChangelogEntry] = []

    def open_store(self, store: Store, changelog: TopicPartition, advice: str) -> None:
        """Open a store.

        If the stored state has a different type, `advice` is appended to the error message.
        """
        add = self.changes.append

        def log(key: bytes, value: bytes | None, timestamp: int) -> None:
            add((changelog, key, value, timestamp))

        writer = log if store.source_topic is None else log_nothing
        self.stores[store.name] = open_checked(store, self.state.storage(store.name), writer, advice)

    def take(self) -> tuple[list[EncodedRecord], list[ChangelogEntry]]:
        """Return and clear the output records and store changes collected since the last call."""
        results = self.outputs.copy(), self.changes.copy()
        del self.outputs[:], self.changes[:]
        return results

    def savepoint(self) -> Savepoint:
        """Return a savepoint, which is valid until the next `take`."""
        return Savepoint(
            outputs=len(self.outputs),
            changes=len(self.changes),
            queued=len(self._pipeline.queue),
            cached=len(self._cache.added),
            stored=self.state.savepoint() if isinstance(self.state, Journal) else 0,
            saved_ms=self._clock.saved_ms(),
            moved_by=self._clock.moved_by,
        )

    def undo(self, savepoint: Savepoint) -> None:
        """Undo all effects since a savepoint."""
        assert isinstance(self.state, Journal), "a task that can skip work has a journal"

        del self.outputs[savepoint.outputs :]
        del self.changes[savepoint.changes :]
        del self._pipeline.queue[savepoint.queued :]
        del self._cache.added[savepoint.cached :]

        self.state.undo(savepoint.stored)
        self._clock.restore(savepoint.saved_ms)
        self._clock.moved_by = savepoint.moved_by

        for store in self.stores.values():
            if isinstance(store, Reloadable):
                store.reload()
