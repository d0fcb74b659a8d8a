"""The folder with the state of a task, and the format of its offsets. All databases share these."""

import fcntl
import json
import os
import shutil
from itertools import count
from pathlib import Path
from typing import IO, Any, BinaryIO

from ottla.protocol.ids import TopicPartition


class StateFolder:
    """The folder of one task. It is locked until `close`, so that no other process uses or deletes it."""

    def __init__(self, path: Path, valid_for: object) -> None:
        """Create the folder. If it exists, but was created with another `valid_for`, delete its content.

        A stuck process of the same pool can still hold `path`. Then use a folder beside it, such as `0_3.1`.
        """
        self._valid_for = json.dumps(valid_for)
        path.parent.mkdir(parents=True, exist_ok=True)
        for number in count():
            self.path = path.with_suffix(f".{number}") if number else path
            self._lock = _open_lock(self.path)
            if try_lock(self._lock):
                break
            self._lock.close()
        os.utime(self._lock.fileno())
        if self._read("valid-for") != self._valid_for:
            self.clear("")

    @property
    def changelog_ids(self) -> str:
        """The text that was last passed to `clear`."""
        return self._read("changelog-ids")

    def clear(self, changelog_ids: str) -> None:
        """Delete the content. The database must be closed."""
        _delete(self.path)
        self.path.mkdir()
        (self.path / "changelog-ids").write_text(changelog_ids)
        (self.path / "valid-for").write_text(self._valid_for)

    def close(self) -> None:
        os.utime(self._lock.fileno())
        self._lock.close()

    def _read(self, name: str) -> str:
        file = self.path / name
        return file.read_text() if file.exists() else ""


def delete_if_unused(path: Path, since_s: float) -> bool:
    """Delete the folder of a task if no process has used it since this Unix time. Returns whether it did."""
    with _open_lock(path) as lock:
        if not try_lock(lock):
            os.utime(lock.fileno())  # record the use now, in case the holder of the lock is killed
            return False
        if os.fstat(lock.fileno()).st_mtime > since_s:
            return False
        _delete(path)
        return True


def try_lock(file: IO[Any]) -> bool:
    """Lock a file until it is closed. Returns False if it is locked already."""
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _open_lock(path: Path) -> BinaryIO:
    """Open the lock file beside a folder. Its modification time is when the folder was last used."""
    return path.with_name(f".{path.name}.lock").open("ab")


def _delete(path: Path) -> None:
    (path / "valid-for").unlink(missing_ok=True)  # first, so that a partly deleted folder is never used
    if path.exists():
        shutil.rmtree(path)


def encode_offset(changelog: TopicPartition, offset: int) -> tuple[bytes, bytes]:
    """Return the key and the value for the next offset of a changelog."""
    return changelog.partition.to_bytes(4) + changelog.topic.encode(), offset.to_bytes(8)


def decode_offset(key: bytes, value: bytes) -> tuple[TopicPartition, int]:
    return TopicPartition(key[4:].decode(), int.from_bytes(key[:4])), int.from_bytes(value)
