"""Decides which file the folder source reads next, and when it waits or stops.

Complete records are read at once, oldest file first. Only the user knows whether a last record without its
end is complete, or a stalled upload that says 12 instead of 125, so `last.line.wait.ms` decides:

| Choice | The open record | Newer files |
|---|---|---|
| 0 or a time | is read once the file has been unchanged for that long | wait for it |
| -1 | is never read, and the status shows it if it stays | don't wait |
| none | stops the task if it stays | stop the task, if their order matters |

The offsets remember all records that wait, so their loss is noticed even across a restart (`losses.py`).
"""

import asyncio
import os
from collections import deque
from collections.abc import Callable, Iterable
from itertools import takewhile
from pathlib import Path
from typing import Final, NamedTuple

from ottla.client.runtime.ports import current_ports
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import SourceRecord
from ottla.connect.api.task import SourceTask
from ottla.connect.connectors.folder.changes import Changes
from ottla.connect.connectors.folder.file_queue import (
    READING,
    FileQueue,
    claimed_paths,
    marker_path,
    without_id,
)
from ottla.connect.connectors.folder.losses import Losses
from ottla.connect.connectors.folder.tracked_file import Changed, TrackedFile, opened, printable
from ottla.connect.connectors.folder.tracker import Tracker
from ottla.connect.connectors.folder.waiting import CHOICES, Waiting

_RECORDS_PER_POLL: Final = 2_000
_BYTES_PER_POLL: Final = 1_000_000


class Parsed(NamedTuple):
    """The result of one read in a file."""

    records: list[SourceRecord]
    has_open_record: bool
    """Whether nothing could be read, because the next record lacks its end."""


Parse = Callable[[TrackedFile, int, bool], Parsed]
"""Reads on in a file, given its descriptor and whether it is complete."""


class Delivery:
    """Polls one folder. `is_ordered` means that no file may overtake another, even without a choice."""

    def __init__(
        self,
        task: SourceTask,
        folder: Path,
        finished: Path | None,
        waiting: Waiting,
        *,
        is_wanted: Callable[[str], bool],
        parse: Parse,
        is_ordered: bool,
    ) -> None:
        self._task = task
        self._folder = folder
        self._waiting = waiting
        self._is_wanted = is_wanted if finished is None else lambda name: is_wanted(without_id(name))
        self._parse = parse
        self._is_ordered = is_ordered

        self._unread: deque[TrackedFile] = deque()
        self._open_file: TrackedFile | None = None
        """The first file since the last scan with an open record that newer files haven't waited for."""
        self._blocker: tuple[TrackedFile, float] | None = None
        """The file that newer files last had to wait for, and since when."""
        self._is_blocked = False
        self._failure: ConnectError | None = None
        """The error to raise once the records before it have been returned."""

        stored = [TrackedFile.from_offset(*pair, folder) for pair in task.offsets() if "checksum" in pair[1]]
        files = [file for file in stored if "lost" not in file.partition]
        claimed_ids = [path.parent.stem for path in claimed_paths(folder)]  # these may have no offset yet
        self._changes = Changes([*(file.id for file in files), *claimed_ids])
        self._losses = Losses([file for file in stored if "lost" in file.partition], self._changes)
        self._queue = None
        if finished is None:
            files = self._without_queue(files)
        else:
            self._queue = FileQueue(folder, finished, task, self._changes, self._is_wanted)
            files = self._queue.recover(files, current_ports().wall_s())
        self._tracker = Tracker(
            folder,
            files,
            self._changes,
            self._losses,
            self._is_wanted,
            waiting,
            remembers_missing=finished is None,
        )

    async def poll(self) -> list[SourceRecord]:
        if self._failure is not None:
            raise self._failure

        now_s = current_ports().wall_s()
        await self._store_changes()
        if not self._unread and not self._losses.unreported:
            await asyncio.to_thread(self._scan, self._queue.delivered() if self._queue else [], now_s)
            await self._store_changes()
        if self._losses.unreported:
            self._report_loss()
            return []

        records = await asyncio.to_thread(self._next_records, now_s) if self._unread else []
        if not records:
            await self._store_changes()
        if not self._unread:
            self._task.warn(self._warning(now_s))
        return records

    def _without_queue(self, files: list[TrackedFile]) -> list[TrackedFile]:
        """Return the stored files that are in the folder, and forget those that `finished.path` has moved."""
        if any(self._is_wanted(path.name) for path in claimed_paths(self._folder)):
            raise ConnectError(
                f"{self._folder / READING} still has files. Set finished.path again until it has none."
            )
        marker = marker_path(self._folder, self._task.connector)
        if marker.exists() and self._task.allows(marker):
            marker.unlink()
        for file in files:
            if file.claimed_s is not None:
                self._changes.delete(file)
        return [file for file in files if file.claimed_s is None]

    async def _store_changes(self) -> None:
        """Pass on the offsets that no record carries. All records read so far must have been submitted."""
        for partition, offset in self._changes.pop():
            if self._task.offset(partition) != offset:
                await self._task.advance(partition, offset)

    def _report_loss(self) -> None:
        """Fail once the offsets remember the loss instead of the lost records, so that a restart goes on."""
        for file in self._losses.unreported:
            is_held = "held" in (self._task.stored_offset(file.partition) or {})
            if is_held or self._task.stored_offset({"lost": file.id}) is None:
                self._task.warn(self._losses.describe())
                return
        raise ConnectError(self._losses.describe())

    def _warning(self, now_s: float) -> str | None:
        problems = [self._losses.describe(), self._queue.warning if self._queue else None]
        file = self._open_file
        if file is not None and self._waiting.is_for_logs and self._waiting.has_stayed(file, now_s):
            problems.append(
                f"The last record in {self._folder / printable(file.name)} has no end, so it isn't read. If "
                "the file is complete, set last.line.wait.ms to 0 or more."
            )
        if self._is_blocked and self._blocker and self._waiting.is_overdue(self._blocker[1], now_s):
            problems.append(
                f"{self._folder / printable(self._blocker[0].name)} keeps growing, and newer files wait for "
                "it. If it is a log, set last.line.wait.ms=-1."
            )
        return " ".join(filter(None, problems)) or None

    # Finding the files

    def _scan(self, delivered: list[TrackedFile], now_s: float) -> None:
        self._open_file = None
        self._is_blocked = False
        self._losses.review(now_s)
        unread = self._tracker.unread(now_s)
        if self._queue is not None:
            self._queue.move(delivered)
            if not self._losses.unreported:
                self._claim_complete(self._queue, now_s)
            unread = self._queue.unread(now_s)
        self._unread += unread

    def _claim_complete(self, queue: FileQueue, now_s: float) -> None:
        files = [file for file in self._tracker.present() if self._is_wanted(file.name)]
        claimed = queue.claim(takewhile(lambda file: self._waiting.is_complete(file, now_s), files), now_s)
        for file in claimed:
            self._tracker.release(file)
        if self._waiting.wait_ms:
            self._hold_behind_first(files[len(claimed) :], now_s)

    def _hold_behind_first(self, files: list[TrackedFile], now_s: float) -> None:
        self._hold(files)
        if len(files) > 1:
            self._is_blocked = True
            if self._blocker is None or self._blocker[0] is not files[0]:
                self._blocker = (files[0], now_s)

    def _hold(self, files: Iterable[TrackedFile]) -> None:
        for file in files:
            if file.hold():
                self._changes.update(file)

    # Reading them

    def _next_records(self, now_s: float) -> list[SourceRecord]:
        records: list[SourceRecord] = []
        size = 0
        try:
            while self._unread and len(records) < _RECORDS_PER_POLL and size < _BYTES_PER_POLL:
                file = self._unread[0]
                start = file.position
                records += self._step(file, now_s)
                size += file.position - start
        except Changed:
            self._unread.clear()
        except ConnectError as error:
            self._failure = error
            if not records:
                raise
        return records

    def _step(self, file: TrackedFile, now_s: float) -> list[SourceRecord]:
        """Read on in the first unread file, and remove it from the unread files if that is all for now."""
        if file.may_be_upload and not self._is_new_version(file, now_s):
            self._make_all_wait(now_s)
            return []

        start = file.position
        records, has_open_record = self._read(file, now_s)
        if records and self._open_file is not None and self._is_ordered and not self._waiting.is_chosen:
            raise self._must_choose(self._open_file, f"and {printable(file.name)} would overtake it")
        if file.position > start and (not records or records[-1].source_offset != file.offset):
            self._changes.update(file)  # the last bytes were a header or a blank line, for example

        if has_open_record:
            self._on_open_record(file, now_s)
        elif file.position == start or not file.has_unread_bytes:
            self._unread.popleft()  # also at the scanned size, so that a growing file can't starve the others
        return records

    def _read(self, file: TrackedFile, now_s: float) -> Parsed:
        assert file.seen is not None, "an unread file exists"
        with opened(file.path, file.seen) as descriptor:
            status = os.fstat(descriptor)
            is_unchanged = file.is_as_seen(status)
            if not is_unchanged and not file.begins(descriptor, status):
                raise Changed

            file.note_first_lines(descriptor)
            try:
                parsed = self._parse(
                    file, descriptor, is_unchanged and self._waiting.is_complete(file, now_s)
                )
            except ConnectError as error:
                raise ConnectError(f"{file.path}: {error} Correct the file, or move it away.") from None
            file.edges = file.read_edges(descriptor)
        return parsed

    def _on_open_record(self, file: TrackedFile, now_s: float) -> None:
        if self._waiting.expects_an_end:
            self._make_all_wait(now_s)
            return

        if not self._waiting.is_chosen:
            if self._waiting.has_stayed(file, now_s):
                raise self._must_choose(file, "and hasn't changed for a minute")
            self._hold([file])
        self._open_file = self._open_file or file
        self._unread.popleft()

    def _make_all_wait(self, now_s: float) -> None:
        self._hold_behind_first(list(self._unread), now_s)
        self._unread.clear()

    def _is_new_version(self, file: TrackedFile, now_s: float) -> bool:
        """Return whether a file that begins like its longer predecessor has stopped growing."""
        if self._waiting.is_chosen or not self._waiting.has_stayed(file, now_s):
            return self._waiting.is_complete(file, now_s)

        assert file.seen is not None, "an unread file exists"
        with opened(file.path, file.seen) as descriptor:
            end = os.pread(descriptor, 2, max(0, file.seen.st_size - 2))
        if not end.rstrip(b"\0").endswith((b"\n", b"\r")):
            raise self._must_choose(file, "and hasn't changed for a minute")
        return True

    def _must_choose(self, file: TrackedFile, reason: str) -> ConnectError:
        return ConnectError(
            f"The last record in {self._folder / printable(file.name)} has no end, {reason}. {CHOICES}"
        )
