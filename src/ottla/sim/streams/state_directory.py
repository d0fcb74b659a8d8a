"""A simulated process's state directory, which outlives the process just as LMDB files do."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from copy import deepcopy
from uuid import UUID

from ottla.client.runtime.ports import current_ports
from ottla.protocol.ids import TopicPartition
from ottla.streams.group.tasks import TaskId
from ottla.streams.state.backends.task_state import MemoryState, TaskState
from ottla.streams.topology.graph import Subtopology


class SimStateDirectory:
    """Holds each task's committed state in memory."""

    def __init__(self) -> None:
        self.id = str(UUID(bytes=current_ports().entropy.uuid()))
        self._committed: defaultdict[TaskId, MemoryState] = defaultdict(MemoryState)

    def open(self, id_: TaskId, subtopology: Subtopology) -> TaskState:
        return _SimState(self._committed[id_], subtopology.stores)

    def release(self) -> None:
        """Called once the process has exited and its files are closed."""

    def empty(self) -> "SimStateDirectory":
        """Return an empty directory, as found on a new machine."""
        return SimStateDirectory()

    def clone(self) -> "SimStateDirectory":
        """Return a copy with the same id."""
        return deepcopy(self)


class _SimState(MemoryState):
    """One task's state. Any changes are lost if the process dies before `commit`."""

    def __init__(self, committed: MemoryState, stores: Sequence[str]) -> None:
        super().__init__()
        self._committed = committed
        self._stores = stores
        self._copy(committed, self)

    def commit(self, offsets: Mapping[TopicPartition, int]) -> None:
        super().commit(offsets)
        self._copy(self, self._committed)

    def mark_current(self, now_ms: int) -> None:
        super().mark_current(now_ms)
        self._committed.mark_current(now_ms)

    def _copy(self, source: MemoryState, target: MemoryState) -> None:
        target.clear(source.changelog_ids)
        target.offsets.update(source.offsets)
        target.current_ms = source.current_ms
        for store in self._stores:
            for key, value in source.storage(store).range():
                target.storage(store).put(key, value)
