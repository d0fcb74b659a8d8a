"""Treats the folder as a queue, which `finished.path` asks for.

A file passes three places, and keeps its id throughout:

1. It waits in the folder until it is complete.
2. It is claimed, by renaming it into `.reading`, and only then read. The sender can no longer replace it,
   so whatever arrives under its name is a new delivery.
3. Once its last offset is stored, it moves to `finished.path`, with the id in its name.

Each step is one rename, so a new task finds every file by its id, wherever the last task was killed. A moved
file keeps its offset for a day, because a writer that still has it open can add to it.

A marker names the newest file that has moved, and that file keeps its offset. If the offset is missing, Kafka
has been restored to an earlier time, and the topic lacks rows that the source has put away.
"""

import errno
import os
import re
import stat
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import takewhile
from pathlib import Path
from typing import Final
from urllib.parse import quote
from zlib import crc32

from ottla.connect.api.errors import ConnectError
from ottla.connect.api.task import SourceTask
from ottla.connect.connectors.folder.changes import ID, Changes
from ottla.connect.connectors.folder.tracked_file import (
    REMEMBERED_S,
    Changed,
    TrackedFile,
    modified_us,
    opened,
    printable,
    scan_interval_s,
)
from ottla.host.object_stores.directory import sync_directory

READING: Final = ".reading"
_NAME_BYTES_MAX: Final = 255
_SUFFIX_LENGTH_MAX: Final = 32
_LISTED_NAMES_MAX: Final = 10


class FileQueue:
    """The files that have left `folder`. Raises ConnectError if `finished` is unsuitable."""

    def __init__(
        self,
        folder: Path,
        finished: Path,
        task: SourceTask,
        changes: Changes,
        is_wanted: Callable[[str], bool],
    ) -> None:
        self._folder = folder
        self._finished = finished
        self._reading = folder / READING
        self._marker = marker_path(folder, task.connector)
        self._task = task
        self._changes = changes
        self._is_wanted = is_wanted

        self._claimed: list[TrackedFile] = []
        """The files in `.reading`, and the moved files that have grown, in the order of delivery."""
        self._moved: dict[str, TrackedFile] = {}
        self._moved_checked_s = 0.0
        self._newest_moved = ""
        self.warning: str | None = None

        if not finished.is_dir():
            raise ConnectError(f"finished.path is not a directory. Create {finished}.")
        if finished.samefile(folder):
            raise ConnectError("finished.path is the same directory as folder. Use a subdirectory.")
        if finished.stat().st_dev != folder.stat().st_dev:
            raise ConnectError("finished.path is on another file system. Use a subdirectory of folder.")

    def recover(self, files: list[TrackedFile], now_s: float) -> list[TrackedFile]:
        """Take over the files that have left the folder, and return the other stored `files`."""
        by_id = {file.id: file for file in files}
        self._check_marker(by_id)

        for directory in self._reading.glob("*/"):
            with suppress(OSError):
                directory.rmdir()  # a kill can leave an empty one behind

        for path in claimed_paths(self._folder):
            id_ = path.parent.stem
            if id_ in by_id or self._is_wanted(path.name):  # others belong to another connector
                file = by_id.pop(id_, None) or TrackedFile({"file": id_}, path.name, path)
                self._claimed.append(self._take(file, path, now_s))
        self._claimed.sort(key=lambda file: _id_order(file.id))

        for file in list(by_id.values()):
            target = self._target(file)
            if file.claimed_s is not None or _status(target) is not None:
                self._moved[file.id] = self._take(by_id.pop(file.id), target, now_s)
        return list(by_id.values())

    def claim(self, files: Iterable[TrackedFile], now_s: float) -> list[TrackedFile]:
        """Rename complete files into `.reading`, up to the first that has changed. Return those renamed."""
        claimed = list(takewhile(lambda file: self._claim(file, now_s), files))
        if claimed:  # after a power failure, a file must not be back in the folder although it has been read
            with suppress(OSError):  # some network file systems can't do this
                sync_directory(self._folder)
        return claimed

    def _claim(self, file: TrackedFile, now_s: float) -> bool:
        path = self._reading / _directory_name(file.id, file.name) / file.name
        status = _status(file.path)
        if status is None or not file.is_as_seen(status):
            return False

        try:
            self._require_allowed(path)
            path.parent.mkdir(parents=True, exist_ok=True)
            file.path.rename(path)
        except OSError as error:
            with suppress(OSError):
                path.parent.rmdir()
            if isinstance(error, FileNotFoundError):
                return False
            raise ConnectError(
                f"{file.path} can't be moved to {self._reading}: {error.strerror}. finished.path needs the "
                "permission to change the folder."
            ) from None

        self._claimed.append(self._take(file, path, now_s))
        return True

    def unread(self, now_s: float) -> list[TrackedFile]:
        """Return the files with unread bytes, in the order of delivery."""
        self._claimed = [file for file in self._claimed if self._refresh(file, now_s)]
        if not 0 <= now_s - self._moved_checked_s < scan_interval_s(len(self._moved)):
            self._moved_checked_s = now_s
            present = [file for file in list(self._moved.values()) if self._refresh(file, now_s)]
            due = [file.id for file in present if file.has_unread_bytes or file.path.parent != self._finished]
            self._claimed[:0] = map(self._moved.pop, sorted(due, key=_id_order))
            self._forget_old(now_s)
        return [file for file in self._claimed if file.has_unread_bytes]

    def delivered(self) -> list[TrackedFile]:
        """Return the files whose last offset is stored."""
        return [
            file
            for file in self._claimed
            if file.is_fully_read and self._task.stored_offset(file.partition) == file.offset
        ]

    def move(self, files: list[TrackedFile]) -> None:
        """Move delivered files to `finished.path`. A failed move leaves a warning."""
        self.warning = None
        for file in sorted(files, key=lambda file: _id_order(file.id), reverse=True):
            try:
                self._move(file)
            except OSError as error:
                self.warning = (
                    f"{printable(file.name)} can't be moved to {self._finished}: {error.strerror}. "
                    "Check both directories and their permissions. The move will be retried."
                )
        self._claimed = [file for file in self._claimed if file.id not in self._moved]

    def _take(self, file: TrackedFile, path: Path, now_s: float) -> TrackedFile:
        file.path = path
        file.held = file.missing_since_s = file.place_us = None
        file.claimed_s = file.claimed_s or now_s
        self._changes.update(file)
        return file

    def _refresh(self, file: TrackedFile, now_s: float) -> bool:
        """Notice a change to a file, and return whether the file still exists."""
        status = _status(file.path)
        if status is None or not stat.S_ISREG(status.st_mode):
            self._moved[file.id] = file  # someone has taken it away
            return False
        if file.is_as_seen(status):
            return True

        is_delivered = (file.position, file.modified_us) == (status.st_size, modified_us(status))
        try:
            if not is_delivered:
                self._require_allowed(file.path)
                with opened(file.path, status) as descriptor:
                    if not file.begins(descriptor, status):
                        file.rewind()
        except Changed:
            return True
        file.see(status, now_s)
        self._changes.update(file)
        return True

    def _move(self, file: TrackedFile) -> None:
        target = self._target(file)
        if file.path != target:
            self._require_allowed(target)
            if _status(target) is not None:
                raise FileExistsError(errno.EEXIST, f"{target.name} already exists")
            if file.position and _id_order(file.id) > _id_order(self._newest_moved):
                self._write_marker(file.id)

            file.path.rename(target)
            with suppress(OSError):
                file.path.parent.rmdir()
            file.path = target
        self._moved[file.id] = file

    def _target(self, file: TrackedFile) -> Path:
        """Return a file's last path. It depends only on the stored offset, so that `recover` can find it."""
        name = Path(without_id(printable(file.name)))
        encoded = f"{name.stem}.{file.id}{name.suffix[:_SUFFIX_LENGTH_MAX]}".encode()
        return self._finished / encoded[-_NAME_BYTES_MAX:].decode(errors="ignore")

    def _require_allowed(self, path: Path) -> None:
        if not self._task.allows(path):  # a directory may have been replaced with a link
            raise PermissionError(errno.EACCES, "The worker's allowed.paths doesn't include the new path")

    def _forget_old(self, now_s: float) -> None:
        """Forget files in the order of their ids, so that a missing later id means an undelivered file."""
        for id_ in sorted(self._moved, key=_id_order):
            if id_ == self._newest_moved or now_s - (self._moved[id_].claimed_s or 0) <= REMEMBERED_S:
                return
            self._changes.delete(self._moved.pop(id_))

    def _write_marker(self, id_: str) -> None:
        draft = self._marker.with_suffix(".new")
        self._require_allowed(draft)
        draft.write_text(id_, encoding="utf-8")
        draft.replace(self._marker)
        self._newest_moved = id_

    def _check_marker(self, stored: dict[str, TrackedFile]) -> None:
        with suppress(FileNotFoundError):
            self._require_allowed(self._marker)
            self._newest_moved = self._marker.read_text(encoding="utf-8")
        if not self._newest_moved or self._newest_moved in stored:
            return

        claimed = (id_ for id_, file in stored.items() if file.claimed_s is not None and ID.fullmatch(id_))
        oldest = min(claimed, default="")
        undelivered = sorted(
            (found[0], name)
            for name in os.listdir(self._finished)  # noqa: PTH208
            if (found := ID.search(name))
            and oldest < found[0]
            and found[0] not in stored
            and self._is_wanted(name)
        )
        names = [printable(name) for _, name in undelivered[:_LISTED_NAMES_MAX]]
        if len(undelivered) > len(names):
            names.append(f"and the {len(undelivered) - len(names)} files with a later id")
        raise ConnectError(
            "Kafka has no offset for the last moved file, so it was restored, or the offsets were reset. "
            f"To deliver them again, move these files from {self._finished} to {self._folder}: "
            f"{', '.join(names) or 'none is left there'}. Then delete {self._marker}, and restart the task."
        )


def claimed_paths(folder: Path) -> Iterator[Path]:
    """Yield the claimed files in `.reading`, but not the copies that an editor leaves beside them."""
    paths = (folder / READING).glob("*/*")
    return (path for path in paths if path.parent.name == _directory_name(path.parent.stem, path.name))


def marker_path(folder: Path, connector: str) -> Path:
    return folder / READING / f"{quote(connector, safe='')[:200]}.last"


def without_id(name: str) -> str:
    """Return the name that a file had before it was moved, in case someone has moved it back."""
    return re.sub(rf"\.{ID.pattern}", "", name)


def _directory_name(id_: str, name: str) -> str:
    return f"{id_}.{crc32(os.fsencode(name)):08x}"


def _id_order(id_: str) -> tuple[bool, str]:
    """Return an id's sort key. Ids without a time, from older offsets or an operator, come first."""
    return ID.fullmatch(id_) is not None, id_


def _status(path: Path) -> os.stat_result | None:
    """Return None if there is no such file. Other errors propagate, because they don't prove its absence."""
    try:
        return path.lstat()
    except FileNotFoundError:
        return None
