"""Moves delivered files to `finished.path`.

A move has three steps, and the task can be killed between any two of them:

1. Rename the file. Its new name contains the id of its source partition.
2. Check that the renamed file is the one that was read. A writer may have replaced it or appended to it just
   before the rename, in which case the file is put back.
3. Delete the file's offset, so that a new file that starts with the same rows is read in full.

If an offset's target exists at startup, a move was interrupted after step 1, and `recover` completes it.
"""

import errno
import logging
import os
import stat
from collections.abc import Callable
from pathlib import Path
from typing import Final
from urllib.parse import quote
from zlib import crc32

from ottla.connect.api.errors import ConnectError
from ottla.connect.connectors.folder.tracker import TrackedFile

_log = logging.getLogger("ottla.connect")
_CHUNK_BYTES: Final = 2**20
_NAME_BYTES_MAX: Final = 255


class Mover:
    """Renames files from `folder` into `finished`. Raises ConnectError if `finished` is unsuitable."""

    def __init__(self, folder: Path, finished: Path, is_allowed: Callable[[Path], bool]) -> None:
        self._folder = folder
        self._finished = finished
        self._is_allowed = is_allowed
        self._failure: str | None = None
        self._unread: set[Path] = set()
        """The moved files that contain unread data, but couldn't be put back."""

        device = folder.stat().st_dev
        if not finished.is_dir():
            raise ConnectError(f"finished.path is not a directory. Create {finished}.")
        if finished.samefile(folder):
            raise ConnectError("finished.path is the same directory as folder. Use a subdirectory.")
        if finished.stat().st_dev != device:
            raise ConnectError("finished.path is on another file system. Use a subdirectory of folder.")

    @property
    def warning(self) -> str | None:
        """The problem that the operator needs to fix, if any."""
        return self._describe_unread(min(self._unread)) if self._unread else self._failure

    def move(self, files: list[TrackedFile]) -> set[TrackedFile]:
        """Move files whose offsets are stored, and return the ones that have left the folder."""
        self._unread = set(filter(_status, self._unread))
        self._failure = None

        moved = set()
        for file in files:
            try:
                is_renamed = self._rename(file)
            except OSError as error:
                self._failure = (
                    f"{file.printable_name} can't be moved to {self._finished}: {error.strerror}. "
                    "Check both directories and their permissions. The move will be retried."
                )
                continue

            # An error from here on fails the task, and the next task completes the move.
            if is_renamed and (self._is_intact(file) or not self._put_back(file)):
                moved.add(file)
        return moved

    def recover(self, file: TrackedFile) -> bool:
        """Complete a file's interrupted move, if any. Return whether the file has left the folder."""
        if not self._is_allowed(self._folder / file.name):  # an operator can put any name in an offset
            return False

        target = self._target(file)
        status = _status(target)
        if status is None or not stat.S_ISREG(status.st_mode):
            return False

        is_delivered = status.st_size == file.position and _checksum(target) == file.checksum
        return is_delivered or not self._put_back(file)

    def _target(self, file: TrackedFile) -> Path:
        """Return a file's new path. It depends only on the stored offset, so that `recover` can find it."""
        name = Path(file.printable_name)
        id_ = quote(str(file.partition.get("file")), safe="")  # an operator can set any partition
        encoded = f"{name.stem}.{id_}{name.suffix}".encode()
        return self._finished / encoded[-_NAME_BYTES_MAX:].decode(errors="ignore")

    def _rename(self, file: TrackedFile) -> bool:
        """Rename a file unless it has changed since the scan, and return whether it was renamed."""
        target = self._target(file)
        if not self._is_allowed(target):  # the directory may have been replaced with a link
            raise PermissionError(errno.EACCES, "The worker's allowed.paths doesn't include the new path")
        if _status(target) is not None:
            raise FileExistsError(errno.EEXIST, f"{target.name} already exists")

        path = self._folder / file.name
        status = _status(path)
        if status is None or not file.is_as_seen(status):
            return False
        path.rename(target)
        return True

    def _is_intact(self, file: TrackedFile) -> bool:
        """Return whether a renamed file is the one that was read. Another program may have taken it since."""
        status = _status(self._target(file))
        return status is None or file.is_as_seen(status)

    def _put_back(self, file: TrackedFile) -> bool:
        """Undo a rename, and return whether that worked. Unlike renaming, linking never overwrites a file."""
        path = self._folder / file.name
        target = self._target(file)
        try:
            os.link(target, path, follow_symlinks=False)
        except OSError:
            status = _status(path)
            if status is None or not os.path.samestat(status, target.lstat()):  # else linked before a crash
                _log.warning("%s", self._describe_unread(target))
                self._unread.add(target)
                return False

        target.unlink()
        return True

    def _describe_unread(self, target: Path) -> str:
        return (
            f"{target} changed while it was being moved, and couldn't be put back, so it has unread data. "
            f"Move it to {self._folder} to read it from the beginning, or delete it if it is outdated."
        )


def _status(path: Path) -> os.stat_result | None:
    """Return None if there is no such file. Other errors propagate, because they don't prove its absence."""
    try:
        return path.lstat()
    except FileNotFoundError:
        return None


def _checksum(path: Path) -> int:
    checksum = 0
    with path.open("rb") as content:
        while data := content.read(_CHUNK_BYTES):
            checksum = crc32(data, checksum)
    return checksum
