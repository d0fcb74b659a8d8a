"""The state directory of a simulated process. It survives the process, as LMDB does."""

from collections.abc import Mapping
from uuid import UUID

from ottla.client.ports import current_ports
from ottla.model.ids import TopicPartition
from ottla.streams.group.tasks import TaskId
from ottla.streams.state.storage import MemoryStorage, Storage
from ottla.streams.state.task_state import TaskState
from ottla.streams.topology import Subtopology


class SimStateDirectory:
    """Committed state by task."""

    def __init__(self) -> None:
        self.id = str(UUID(bytes=current_ports().entropy.uuid()))
        self.committed: dict[TaskId, tuple[dict[str, dict[bytes, bytes]], dict[TopicPartition, int]]] = {}

    def open(self, id_: TaskId, part: Subtopology) -> TaskState:
        return _SimState(self, id_)


class _SimState:
    """The state of one task. Its changes are lost if the process dies before `commit`."""

    def __init__(self, directory: SimStateDirectory, id_: TaskId) -> None:
        self._directory, self._id = directory, id_
        stores, offsets = directory.committed.get(id_, ({}, {}))
        self.offsets = dict(offsets)
        self._storages: dict[str, MemoryStorage] = {}
        for name, content in stores.items():
            storage = self._storages[name] = MemoryStorage()
            for key, value in content.items():
                storage.put(key, value)

    def storage(self, store: str) -> Storage:
        return self._storages.setdefault(store, MemoryStorage())

    def commit(self, offsets: Mapping[TopicPartition, int]) -> None:
        self.offsets.update(offsets)
        stores = {name: dict(storage.range()) for name, storage in self._storages.items()}
        self._directory.committed[self._id] = stores, dict(self.offsets)

    def close(self) -> None:
        """Nothing to do: what is not committed is forgotten."""
