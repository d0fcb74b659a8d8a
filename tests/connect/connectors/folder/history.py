"""A generated history, in which a sender changes files while `FolderSource` reads them.

The files are real, but time is virtual and Kafka is a list. The task may be killed between any two polls, in
a commit, and before and after each system call that changes a directory.
"""

import asyncio
import os
from collections import Counter, deque
from collections.abc import Callable, Hashable
from functools import partial
from pathlib import Path
from random import Random
from typing import Final, NamedTuple

import pytest

from ottla.client.runtime.ports import PORTS, current_ports
from ottla.connect import ConnectError
from ottla.connect.api.records import Position
from ottla.connect.connectors.folder.csv_header import SPELLINGS_PARTITION
from ottla.connect.connectors.folder.source import FolderSource
from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.core.submitted_records import Submitted, SubmittedRecords
from tests.connect.connectors.folder.writers import Exporter, Logger
from tests.support.seeded import must

WHOLE_ROWS: Final = "The topic only holds whole rows"
NO_LOST_ROW: Final = "Every row is in the topic, unless the task has reported its loss"
NO_DUPLICATE: Final = "With exactly-once delivery, no row is written twice"
IN_ORDER: Final = "Rows arrive in the order in which they were delivered"
NO_FALSE_STOP: Final = "The task only stops for a lost record or a missing choice"
NO_EARLY_MOVE: Final = "A file moves to finished.path only once its rows are stored"
ALL_MOVED: Final = "Every file is eventually moved, and only the newest file keeps its offset"

_CALLS: Final = ("mkdir", "rename", "replace", "rmdir")
STEPS: Final = {f"{when} {call}" for when in ("before", "after") for call in _CALLS}
_PAUSE_S_MAX: Final = 60


class Habit(NamedTuple):
    """How the sender writes its files, and what the user has told the source."""

    sender: str
    wait_ms: int | None
    is_queue: bool = False


class _Killed(Exception):
    """The task's process has died."""


class _ChoiceNeeded(Exception):
    """The task has stopped, and asks for `last.line.wait.ms`."""


class _Task:
    """The part of a task that a kill destroys: its unacknowledged records and unstored offsets."""

    connector = "files"

    def __init__(self, stored: dict[Hashable, SourceOffset]) -> None:
        self.submitted = SubmittedRecords(stored.values())
        self.warning: str | None = None
        self.offset = self.submitted.offset
        self.offsets = self.submitted.offsets
        self.stored_offset = self.submitted.stored_offset
        self.unsent: deque[tuple[Submitted, str | None]] = deque()
        self.uncommitted: list[str] = []

    def allows(self, _: Path) -> bool:
        return True

    def warn(self, text: str | None) -> None:
        self.warning = text

    async def advance(self, partition: Position, offset: Position | None, row: str | None = None) -> None:
        entry = Submitted(offset, has_offset=True, on_durable=None, is_acknowledged=False)
        self.submitted.submit(partition, entry)
        self.unsent.append((entry, row))


class History:
    """Runs one seed in an empty directory. `run` raises Violation if an invariant doesn't hold."""

    def __init__(self, seed: int, folder: Path, habit: Habit, *, is_exactly_once: bool) -> None:
        self.events: set[str] = set()
        """The steps at which the task was killed, and the kinds of stop."""
        self._random = Random(seed)
        self._folder = folder
        self._habit = habit
        self._is_exactly_once = is_exactly_once
        self._now_s = self._written_s = 1_800_000_000.0

        arguments = (folder, self._random, self._catch_up)
        uploads = habit.sender == "uploads"
        is_log = habit.sender == "logs"
        self._writer = (
            Logger(*arguments) if is_log else Exporter(*arguments, uploads=uploads, is_queue=habit.is_queue)
        )
        self._topic: list[str] = []
        self._reported_lost: Counter[str] = Counter()
        self._stored: dict[Hashable, SourceOffset] = {}
        self._task = _Task({})
        self._source: FolderSource | None = None
        self._has_faults = True
        self._is_source_running = False

    def run(self) -> None:
        (self._folder / "finished").mkdir()
        with pytest.MonkeyPatch.context() as patch, asyncio.Runner() as self._runner:
            for call in _CALLS:
                patch.setattr(os, call, partial(self._intercept, call, getattr(os, call)))
            try:
                self._live()
                self._check_complete()
            except _ChoiceNeeded:
                self.events.add("choice")
                self._commit()
        self._check_topic()

    def _live(self) -> None:
        actions = [
            self._write,
            self._acknowledge,
            self._commit,
            self._pass_time,
            self._kill,
            self._crash_in_commit,
        ]
        for _ in range(60):
            self._random.choices(actions, weights=[6, 2, 4, 4, 1, 0.5])[0]()
            if self._random.random() < 0.7:
                self._poll()

        self._writer.finish()
        for _ in range(6):
            self._catch_up()
            self._now_s += 60

    def _write(self) -> None:
        was_uploading, count = self._writer.is_uploading, len(self._writer.versions)
        self._writer.act()
        if not was_uploading or count == len(self._writer.versions):
            self._written_s = self._now_s

    def _pass_time(self) -> None:
        self._now_s += self._random.choice([1, 40, 60])
        if (
            self._writer.is_uploading
            and self._habit.wait_ms
            and self._now_s - self._written_s >= _PAUSE_S_MAX
        ):
            self._writer.finish()  # the user's choice is true, so no upload pauses for longer

    def _catch_up(self) -> bool:
        self._has_faults = False
        for _ in range(5):
            self._poll()
            self._commit()
        self._has_faults = True
        return not self._missing()

    # --- the checks ------------------------------------------------------------------------------

    def _expected(self) -> list[str]:
        return [row for version in self._writer.versions for row in version.rows]

    def _missing(self) -> Counter[str]:
        return Counter(self._expected()) - Counter(self._topic) - self._reported_lost

    def _lost(self) -> Counter[str]:
        gone = Counter(row for version in self._writer.versions if version.is_gone for row in version.rows)
        return gone & (self._missing() + self._reported_lost)

    def _check_complete(self) -> None:
        must(not self._missing(), NO_LOST_ROW, self._missing())
        if self._habit.is_queue:
            self._now_s += 86_400
            self._catch_up()
            left = [*self._folder.glob("*.csv"), *self._folder.glob(".reading/*/*")]
            files = [stored for stored in self._stored.values() if stored.partition != SPELLINGS_PARTITION]
            must(not left and len(files) <= 1, ALL_MOVED, left, files)

    def _check_topic(self) -> None:
        expected = self._expected()
        must(set(self._topic) <= set(expected), WHOLE_ROWS, set(self._topic) - set(expected))
        if self._is_exactly_once:
            extra = Counter(self._topic) - Counter(expected)
            must(not extra, NO_DUPLICATE, extra)
            later = iter(expected)
            must(all(row in later for row in self._topic), IN_ORDER, self._topic)

    def _check_stop(self, message: str) -> None:
        if "Set last.line.wait.ms" in message and self._habit.wait_ms is None:
            raise _ChoiceNeeded

        lost = self._lost()
        rewritten = (version.name for version in self._writer.versions if version.is_rewritten)
        has_cause = bool(lost) or any(f"/{name} " in message for name in rewritten)
        must("replaced or deleted" in message and has_cause, NO_FALSE_STOP, message)
        self._reported_lost |= lost
        self.events.add("loss")

    # --- the task --------------------------------------------------------------------------------

    def _poll(self) -> None:
        self._is_source_running = True
        try:
            self._runner.run(self._poll_source())
            if "replaced or deleted" in (self._task.warning or ""):  # a kill may prevent the failure
                self._reported_lost |= self._lost()
        except _Killed:
            self._kill()
        except ConnectError as error:
            self._check_stop(str(error))
            self._kill()
        finally:
            self._is_source_running = False

    async def _poll_source(self) -> None:
        PORTS.set(current_ports()._replace(wall_s=lambda: self._now_s))
        source = self._source = self._source or self._start()
        for record in await source.poll():
            must(record.rejection is None, WHOLE_ROWS, record.value)
            row = ",".join(record.value.values())
            await self._task.advance(record.source_partition, record.source_offset, row)

    def _start(self) -> FolderSource:
        config = {"folder": str(self._folder), "format": "csv", "topic": "t"}
        if self._habit.wait_ms is not None:
            config["last.line.wait.ms"] = str(self._habit.wait_ms)
        if self._habit.is_queue:
            config["finished.path"] = str(self._folder / "finished")

        source = FolderSource.from_properties(config)
        source.task = self._task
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
        for key, entry in list(offsets.items())[:limit]:
            self._stored.pop(key, None)
            if entry.offset is not None:
                self._stored[key] = entry
        self._task.submitted.mark_stored(offsets)

    def _crash_in_commit(self) -> None:
        self._commit(limit=None if self._is_exactly_once else self._random.randrange(3))
        self._kill()

    def _kill(self) -> None:
        self._source = None
        self._task = _Task(self._stored)

    def _intercept(self, name: str, call: Callable[..., None], path: Path, *others, **options) -> None:
        if not self._is_source_running:
            call(path, *others, **options)
            return

        if name == "rename" and Path(others[0]).parent.name == "finished":
            rows = Path(path).read_text().split()[1:]
            must(set(rows) <= set(self._topic), NO_EARLY_MOVE, rows)
        self._maybe_die(f"before {name}")
        call(path, *others, **options)
        self._maybe_die(f"after {name}")

    def _maybe_die(self, step: str) -> None:
        if self._has_faults and self._random.random() < 0.1:
            self.events.add(step)
            raise _Killed
