"""A task's state directory and offset format, shared by the LMDB and RocksDB backends."""

import errno
import json
import logging
import os
import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import BinaryIO, Final

from ottla.host.file_locks import touch, try_lock
from ottla.protocol.ids import TopicPartition
from ottla.streams.state.backends.open_files import TOO_MANY_FILES, check_reserve
from ottla.streams.state.backends.task_state import StateFailed

_CRASHES_MAX: Final = 3
"""The number of crashes after which the state is assumed to be corrupt.

Corrupt data can crash the database that reads it.
"""
_TIME_STEP_MS: Final = 60_000
"""The precision of the stored `current_ms`, which saves most commits from writing another file."""
_log = logging.getLogger("ottla.streams")


class TaskDirectory:
    """One task's directory, locked until `close` so that no other process can use or delete it.

    Because all of the data can be restored from the changelogs, the directory is simply emptied whenever it
    might be invalid.
    """

    def __init__(self, path: Path, valid_for: dict[str, object]) -> None:
        """Lock the directory. Its contents are reused only if they were written with this `valid_for`.

        If a stuck process from the same pool still holds `path`, a sibling directory such as `0_3.1` is used
        instead.
        """
        self.path = path
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            for number in count():
                self.path = path.with_suffix(f".{number}") if number else path
                self._lock = _open_lock(self.path)
                if try_lock(self._lock):
                    break
                self._lock.close()
        except OSError as error:
            raise StateFailed(self._failure_text(error)) from error

        touch(self._lock)
        # Include the inode, so that we can detect a copied directory. If the original was in use during the
        # copy, the copy may mix parts of different commits.
        self._valid_for = json.dumps(valid_for | {"inode": os.fstat(self._lock.fileno()).st_ino})
        self._counts_as_crash = False
        """Whether this run is currently counted in the `crashes` file, so that exiting now would look like a
        crash."""
        self.current_ms = 0
        """See `TaskState.current_ms`."""

    def open(self, open_database: Callable[[], None], close_database: Callable[[], None]) -> None:
        """Open the database, or an empty one if it is outdated or corrupt. Raises StateFailed."""
        try:
            check_reserve()
            with self.reporting_failures():
                if self._read("valid-for") == self._valid_for:
                    damage = self._try_open(open_database)
                    if damage is None:
                        return
                    _log.warning(
                        "The state in %s is corrupt and will be restored from its changelogs: %s",
                        self.path,
                        damage,
                    )
                    close_database()
                self.clear("")
                open_database()
        except StateFailed:
            self.close(close_database)
            raise

    def _try_open(self, open_database: Callable[[], None]) -> str | None:
        """Check the files and open the database. Return a description of any corruption, or None."""
        try:
            crashes = len(self._read("crashes"))
            if crashes >= _CRASHES_MAX:
                return f"{crashes} processes crashed without changing it"
            for name, size in json.loads(self._read("sizes") or "{}").items():
                if (self.path / name).stat().st_size < size:
                    return f"{name} is truncated"

            (self.path / "crashes").write_text("x" * (crashes + 1))
            self._counts_as_crash = True
            open_database()
            with suppress(ValueError):  # the file is missing or incomplete
                self.current_ms = int(self._read("current-ms"))
        except Exception as error:  # noqa: BLE001  # RocksDB has no specific exception types
            return str(error)
        return None

    def record_sizes(self, files: Iterable[Path]) -> None:
        """Record the sizes of `files`, so that the next `open` can detect truncation."""
        sizes = {str(file.relative_to(self.path)): file.stat().st_size for file in files}
        if self._read("sizes") == json.dumps(sizes):
            return  # always the case on Windows, where a virus scanner can block replacing a new file
        (self.path / "sizes.new").write_text(json.dumps(sizes))
        (self.path / "sizes.new").replace(self.path / "sizes")

    def mark_current(self, now_ms: int) -> None:
        """Update `current_ms`, also on disk. Raises StateFailed."""
        if abs(now_ms - self.current_ms) >= _TIME_STEP_MS:
            self.current_ms = now_ms
            with self.reporting_failures():
                (self.path / "current-ms").write_text(str(now_ms))

    def forget_crashes(self) -> None:
        """Reset the crash count. Called after a successful write."""
        if self._counts_as_crash:
            (self.path / "crashes").unlink(missing_ok=True)
            self._counts_as_crash = False

    @property
    def changelog_ids(self) -> str:
        """The ids of the changelog topics that the state is restored from, as passed to `clear`."""
        with self.reporting_failures():
            return self._read("changelog-ids")

    def clear(self, changelog_ids: str) -> None:
        """Delete the directory's contents. The database must be closed."""
        _delete(self.path)
        self.path.mkdir()
        self.current_ms = 0
        (self.path / "changelog-ids").write_text(changelog_ids)
        (self.path / "valid-for").write_text(self._valid_for)

    @contextmanager
    def reporting_failures(self) -> Iterator[None]:
        """Convert database and disk errors to StateFailed."""
        try:
            yield
        except Exception as error:
            raise self.failure(error) from error

    def failure(self, error: Exception) -> StateFailed:
        """Mark the contents as invalid, and return the error to raise."""
        with suppress(OSError):  # if this fails, the disk will fail on the next startup too
            (self.path / "valid-for").unlink()
        return StateFailed(self._failure_text(error))

    def close(self, close_database: Callable[[], None]) -> None:
        """Close the database and unlock the directory.

        A failure doesn't lose any data, so it is only logged.
        """
        try:
            with self._lock, self.reporting_failures():
                close_database()
                self.forget_crashes()
                touch(self._lock)
        except StateFailed as error:
            _log.warning("%s", error)

    def _failure_text(self, error: Exception) -> str:
        if os.strerror(errno.EMFILE) in str(error):  # RocksDB's errors have no errno
            return TOO_MANY_FILES

        disk = next(directory for directory in self.path.absolute().parents if os.access(directory, os.F_OK))
        usage = shutil.disk_usage(disk)
        free = f" Its disk has {usage.free // 10**6} MB free." if usage.total else ""
        return (
            f"The state in {self.path} can't be used: {error}.{free} If the disk is full or broken, free "
            "some space or choose another state_dir. The state will be restored from its changelogs at the "
            "next startup."
        )

    def _read(self, name: str) -> str:
        file = self.path / name
        return file.read_text(errors="replace") if file.exists() else ""


def delete_if_unused(path: Path, since_s: float) -> bool:
    """Delete a task's directory if it hasn't been used since the Unix time `since_s`.

    Returns whether the directory was deleted.
    """
    with _open_lock(path) as lock:
        if not try_lock(lock):
            touch(lock)  # record the use now, in case the lock holder is killed
            return False
        if os.fstat(lock.fileno()).st_mtime > since_s:
            return False

        _delete(path)
        return True


def _open_lock(path: Path) -> BinaryIO:
    """Open the lock file next to a directory. The file's mtime records when the directory was last used."""
    return path.with_name(f".{path.name}.lock").open("ab")


def _delete(path: Path) -> None:
    (path / "valid-for").unlink(missing_ok=True)  # first, so that partly deleted state is never used
    if path.exists():
        shutil.rmtree(path)


def encode_offset(changelog: TopicPartition, offset: int) -> tuple[bytes, bytes]:
    """Encode a changelog's next offset as a key and a value."""
    return changelog.partition.to_bytes(4) + changelog.topic.encode(), offset.to_bytes(8)


def decode_offset(key: bytes, value: bytes) -> tuple[TopicPartition, int]:
    return TopicPartition(key[4:].decode(), int.from_bytes(key[:4])), int.from_bytes(value)
