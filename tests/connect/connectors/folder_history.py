"""A generated history, in which a writer delivers, replaces and grows files while `FolderSource` moves them.

The files are real, but time is virtual and Kafka is a list. Before and after each system call that a move
makes, the writer may act and the task may be killed.
"""

import asyncio
import os
from collections import Counter, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from itertools import count
from pathlib import Path
from random import Random
from typing import Any, Final, cast

import pytest

from ottla.client.runtime.ports import PORTS, current_ports
from ottla.connect.api.records import Position
from ottla.connect.api.task import SourceTask
from ottla.connect.connectors.folder.source import FolderSource
from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.core.submitted_records import Submitted, SubmittedRecords
from tests.support.seeded import must

NO_LOST_ROW: Final = "Every row that the source could have read is in the topic"
NO_DUPLICATE: Final = "With exactly-once delivery, no row is written twice"
NO_LOST_FILE: Final = "No move loses or overwrites a file"
NO_EARLY_MOVE: Final = "A file moves only once its records are stored and it has stopped changing"
ALL_MOVED: Final = "Every file is moved and forgotten in the end"

_CALLS: Final = ("rename", "link", "unlink")
STEPS: Final = {f"{when} {call}" for when in ("before", "after") for call in _CALLS}
_NAMES: Final = ("a.csv", "b.csv", "c.csv")


class _Killed(Exception):
    """The task's process has died."""


@dataclass(eq=False)
class _File:
    """One version of a file, as its writer knows it."""

    name: str
    rows: list[str]
    text: str = ""
    written_s: float = 0
    predecessor: "_File | None" = None
    is_replaced: bool = False
    is_moved: bool = False
    """Whether the file was renamed without the writer changing it first."""
    is_stranded: bool = False
    """Whether the file was moved by mistake, and a newer file took its name before it could be put back."""
    readable_rows: list[str] = field(default_factory=list)
    """The rows that the source has had enough time to deliver."""


class _Task:
    """The part of a task that a kill destroys: its unacknowledged records and unstored offsets."""

    def __init__(self, stored: dict[str, Position]) -> None:
        self.submitted = SubmittedRecords(SourceOffset({"file": id_}, stored[id_]) for id_ in stored)
        self.offsets = self.submitted.offsets
        self.stored_offset = self.submitted.stored_offset
        self.unsent: deque[tuple[Submitted, str | None]] = deque()
        self.uncommitted: list[str] = []

    def allows(self, _: Path) -> bool:
        return True

    def warn(self, _: str | None) -> None:
        """Ignore the status. The history checks the log, which outlasts the task."""

    async def advance(
        self, partition: Position | None, offset: Position | None, row: str | None = None
    ) -> None:
        entry = Submitted(offset, has_offset=True, on_durable=None, is_acknowledged=False)
        self.submitted.submit(partition, entry)
        self.unsent.append((entry, row))


class History:
    """Runs one seed in an empty directory. `run` raises Violation if an invariant doesn't hold."""

    def __init__(
        self, seed: int, folder: Path, log: pytest.LogCaptureFixture, *, is_exactly_once: bool
    ) -> None:
        self.killed_at: set[str] = set()
        self._random = Random(seed)
        self._folder = folder
        self._finished = folder / "finished"
        self._log = log
        self._is_exactly_once = is_exactly_once
        self._wait_s = self._random.choice([0, 60])
        self._now_s = 1_000.0
        self._numbers = count(1)

        self._files: dict[int, _File] = {}
        """Every version that was delivered, keyed by its modification time, which is unique."""
        self._repeated: set[_File] = set()
        self._topic: list[str] = []
        self._stored: dict[str, Position] = {}
        self._task = _Task({})
        self._source: FolderSource | None = None
        self._has_faults = True
        self._is_source_running = False

    def run(self) -> None:
        self._finished.mkdir()
        with pytest.MonkeyPatch.context() as patch:
            for call in _CALLS:
                patch.setattr(os, call, partial(self._intercept, call, getattr(os, call)))
            asyncio.run(self._run())

    async def _run(self) -> None:
        PORTS.set(current_ports()._replace(wall_s=lambda: self._now_s))
        actions: list[Callable[[], None]] = [
            self._write,
            self._acknowledge,
            self._commit,
            self._pass_time,
            self._kill,
            self._crash_in_commit,
        ]
        for _ in range(100):
            self._random.choices(actions, weights=[4, 2, 6, 4, 1, 0.5])[0]()
            if self._random.random() < 0.7:
                await self._poll()
            if self._random.random() < 0.02:
                await self._settle()
            self._check_files()

        await self._settle()
        must(not self._find(self._folder), ALL_MOVED, self._find(self._folder))
        must(all("missing_since" in offset for offset in self._stored.values()), ALL_MOVED, self._stored)

    async def _settle(self) -> None:
        """Let the source work without interference, and then check that it has delivered everything."""
        self._has_faults = False
        for _ in range(16):
            await self._poll()
            self._commit()
            self._now_s += 60
        self._has_faults = True

        for file in self._files.values():
            if not file.is_replaced and not file.is_stranded:
                file.readable_rows = list(file.rows)
        missing = Counter(row for file in self._files.values() for row in file.readable_rows)
        missing -= Counter(self._topic)
        must(not missing, NO_LOST_ROW, missing)

        extra = Counter(self._topic) - Counter(row for file in self._files.values() for row in file.rows)
        must(not (extra and self._is_exactly_once), NO_DUPLICATE, extra)

        for file, path in self._find(self._finished).items():
            must(not file.is_stranded or f"{path} changed" in self._log.text, NO_LOST_ROW, "no warning", path)
        self._check_files()

    def _check_files(self) -> None:
        paths = self._find(self._finished) | self._find(self._folder)
        for file in self._files.values():
            is_intact = file in paths and paths[file].read_text() == file.text
            must(is_intact or file.is_replaced, NO_LOST_FILE, file)

    def _find(self, directory: Path) -> dict[_File, Path]:
        return {self._file_at(path): path for path in directory.iterdir() if path.suffix == ".csv"}

    def _file_at(self, path: Path) -> _File:
        return self._files[int(path.stat().st_mtime)]

    # --- the writer ------------------------------------------------------------------------------

    def _write(self, name: str | None = None) -> None:
        path = self._folder / (name or self._random.choice(_NAMES))
        old = self._file_at(path) if path.exists() else None
        rows = [f"row{next(self._numbers):04}" for _ in range(self._random.randrange(3))]

        if old is not None and old.text.endswith("\n") and self._random.random() < 0.5:
            del self._files[int(path.stat().st_mtime)]
            old.rows += rows
            self._append(path, old, "".join(f"{row}\n" for row in rows) or "\n")
            return

        new = _File(path.name, self._rows_to_repeat(path.name) + rows, predecessor=old)
        ending = self._random.choice(["\n", "\n", "\n\n", ""]) if new.rows else "\n"
        self._append(self._folder / ".upload", new, "\n".join(["id", *new.rows]) + ending)
        (self._folder / ".upload").replace(path)
        if old is not None:
            old.is_replaced = True

    def _rows_to_repeat(self, name: str) -> list[str]:
        """Return the rows of a file that the source must have forgotten, or no rows.

        That is a file that has been delivered and moved, or the version that such a file replaced.
        """
        forgotten = [
            version
            for file in self._files.values()
            if file.name == name and file.is_moved
            for version in (file, file.predecessor)
            if version is not None and version not in self._repeated and not version.is_stranded
        ]
        if not forgotten or self._random.random() < 0.3:
            return []

        file = max(forgotten, key=lambda version: version.written_s + self._random.random() * 200)
        self._repeated.add(file)
        return list(file.rows)

    def _append(self, path: Path, file: _File, text: str) -> None:
        with path.open("a") as content:
            content.write(text)
        file.text += text
        file.written_s = self._now_s

        modified_s = next(self._numbers)
        os.utime(path, (modified_s, modified_s))
        self._files[modified_s] = file

    # --- the task --------------------------------------------------------------------------------

    async def _poll(self) -> None:
        self._is_source_running = True
        try:
            source = self._source = self._source or self._start()
            for record in await source.poll():
                await self._task.advance(record.source_partition, record.source_offset, record.value["id"])
        except _Killed:
            self._kill()
        self._is_source_running = False

    def _start(self) -> FolderSource:
        config = {"folder": str(self._folder), "finished.path": str(self._finished), "format": "csv"}
        source = FolderSource.from_properties(
            config | {"topic": "t", "last.line.wait.ms": str(self._wait_s * 1000)}
        )
        source.task = cast("SourceTask", self._task)
        source.open()
        return source

    def _acknowledge(self, limit: int = 2) -> None:
        for _ in range(min(limit, len(self._task.unsent))):
            entry, row = self._task.unsent.popleft()
            entry.is_acknowledged = True
            if row is not None:
                (self._task.uncommitted if self._is_exactly_once else self._topic).append(row)
        self._task.submitted.advance()

    def _commit(self, limit: int | None = None) -> None:
        """Store the offsets, or only the first `limit` of them."""
        if self._is_exactly_once or not self._has_faults or self._random.random() < 0.7:
            self._acknowledge(len(self._task.unsent))
        self._topic += self._task.uncommitted
        self._task.uncommitted.clear()

        offsets = self._task.submitted.take_offsets()
        for partition, offset in list(offsets.values())[:limit]:
            assert partition is not None
            self._stored.pop(partition["file"], None)
            if offset is not None:
                self._stored[partition["file"]] = offset
        self._task.submitted.mark_stored(offsets)

    def _crash_in_commit(self) -> None:
        self._commit(limit=None if self._is_exactly_once else self._random.randrange(3))
        self._kill()

    def _kill(self) -> None:
        self._source = None
        self._task = _Task(self._stored)

    def _pass_time(self) -> None:
        self._now_s += self._random.choice([1, 40, 60])

    # --- the steps of a move ---------------------------------------------------------------------

    def _intercept(self, name: str, call: Callable[..., None], *paths: Any, **options: Any) -> None:
        if not self._is_source_running:
            call(*paths, **options)
            return

        moved = self._file_at(Path(paths[0]))
        if name == "rename" and Path(paths[0]).parent == self._folder:
            self._check_move(moved)
            if self._has_faults and self._random.random() < 0.1:
                raise PermissionError(13, "Permission denied")

        text = moved.text
        self._interfere(f"before {name}", moved.name)
        try:
            call(*paths, **options)
        except FileExistsError:
            moved.is_stranded = not Path(paths[0]).samefile(paths[1])
            raise

        if name == "rename" and (moved.text, moved.is_replaced) == (text, False):
            moved.is_moved = True
        self._interfere(f"after {name}", moved.name)

    def _check_move(self, file: _File) -> None:
        stored = [(offset["filename"], offset["position"]) for offset in self._stored.values()]
        is_stored = (file.name, len(file.text)) in stored and set(file.rows) <= set(self._topic)
        must(is_stored and self._now_s - file.written_s >= self._wait_s, NO_EARLY_MOVE, file)

    def _interfere(self, step: str, name: str) -> None:
        if self._has_faults and self._random.random() < (0.5 if step == "before rename" else 0.25):
            self._write(name if self._random.random() < 0.8 else None)
        if self._has_faults and self._random.random() < 0.2:
            self.killed_at.add(step)
            raise _Killed
