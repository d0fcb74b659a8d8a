"""A state directory with real LMDB files, which the simulator corrupts."""

import errno
import os
import shutil
from pathlib import Path
from random import Random
from tempfile import mkdtemp
from typing import Any

import lmdb

from ottla.sim.streams.state_directory import SimStateDirectory
from ottla.streams.group.tasks import TaskId
from ottla.streams.state.backends.disk import DiskState
from ottla.streams.state.backends.task_state import TaskState
from ottla.streams.topology.graph import Subtopology


class FileDirectory(SimStateDirectory):
    """A new directory in `parent`. Its name does not affect the simulation."""

    def __init__(self, parent: Path) -> None:
        super().__init__()
        self.path = Path(mkdtemp(dir=parent))
        self.open_states: list[DiskState] = []
        self.is_full = False
        """Whether writes fail."""

    def open(self, id_: TaskId, subtopology: Subtopology) -> TaskState:
        return _FileState(self, self.path / str(id_), subtopology)

    def release(self) -> None:
        for state in list(self.open_states):
            state.close()

    def empty(self) -> "FileDirectory":
        return FileDirectory(self.path.parent)

    def clone(self) -> "FileDirectory":
        clone = self.empty()
        clone.id = self.id
        shutil.copytree(self.path, clone.path, dirs_exist_ok=True)
        return clone

    def damage(self, random: Random) -> None:
        """Truncate or delete one file of each task. No process may be using the directory."""
        for folder in sorted(self.path.glob("[0-9]*")):
            file = folder / random.choice(["data.mdb", "data.mdb", "changelog-ids", "valid-for"])
            kept_share = random.uniform(-0.3, 1)
            if kept_share < 0:
                file.unlink(missing_ok=True)
            elif file.exists():
                os.truncate(file, int(file.stat().st_size * kept_share))


class _FileState(DiskState):
    def __init__(self, directory: FileDirectory, path: Path, subtopology: Subtopology) -> None:
        super().__init__(path, dict.fromkeys(subtopology.stores, ""))
        self._owner = directory
        directory.open_states.append(self)

    def changes(self) -> Any:
        if self._owner.is_full:
            raise lmdb.DiskError(os.strerror(errno.ENOSPC))
        return super().changes()

    def close(self) -> None:
        """Close the state. A killed process calls this a second time, at the end of the simulation."""
        if self in self._owner.open_states:
            self._owner.open_states.remove(self)
            super().close()
