"""Knows how far each file of a folder was read, whatever happens to its name.

A file continues an offset if its first `position` bytes have the offset's checksum. So a renamed file goes
on, and a new file with an old name starts at its beginning. A file's source partition is a random id.
"""

import os
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from secrets import token_hex
from typing import Final
from zlib import crc32

from ottla.connect.api.records import Position

_CHUNK_BYTES: Final = 2**20
_EDGE_BYTES: Final = 4096
_FORGET_AFTER_S: Final = 86_400
"""A folder on another machine may look empty for a while."""


@dataclass(slots=True, eq=False)
class TrackedFile:
    """A file, and the part of it that was read."""

    partition: Position
    name: str
    position: int = 0
    checksum: int = 0
    is_in_line: bool = False
    """Whether the part ends within a line."""
    seen: os.stat_result | None = None
    """The file when its checksum was last known to be right. None if it is missing."""
    edges: bytes = b""
    """The first and the last bytes of the part. They are compared instead of the checksum when it grows."""
    missing_since_s: float | None = None

    @property
    def printable_name(self) -> str:
        """The name without bytes that are not UTF-8."""
        return self.name if self.name.isascii() else os.fsencode(self.name).decode(errors="replace")

    @property
    def offset(self) -> Position:
        offset = {"filename": self.printable_name, "position": self.position, "checksum": self.checksum}
        return {**offset, "in_line": True} if self.is_in_line else offset

    def advance(self, data: bytes, *, is_in_line: bool = False) -> None:
        self.position += len(data)
        self.checksum, self.is_in_line = crc32(data, self.checksum), is_in_line

    def read_edges(self, descriptor: int) -> bytes:
        size = min(self.position, _EDGE_BYTES)
        return os.pread(descriptor, size, 0) + os.pread(descriptor, size, self.position - size)


class Tracker:
    """The files of one folder."""

    def __init__(self, folder: Path, offsets: Iterable[tuple[Position, Position]]) -> None:
        self._folder = folder
        self._files = [
            TrackedFile(partition, each["filename"], each["position"], each["checksum"], "in_line" in each)
            for partition, each in offsets
            if "checksum" in each
        ]

    def scan(self, is_wanted: Callable[[str], bool], now_s: float) -> list[TrackedFile]:
        """Return the files with unread bytes, the oldest first. New ones count only if they are wanted."""
        listed, found = self._list(), dict[str, TrackedFile]()
        same_name: dict[str, list[TrackedFile]] = {}
        for file in self._files:
            same_name.setdefault(file.name, []).append(file)
        for name in listed.keys() & same_name.keys():
            if (match := self._recognize(name, listed[name], same_name[name])) is not None:
                found[name] = match
        present = set(found.values())
        # Only a file that was there at the last scan can have been renamed. A later one is another file.
        moved = [file for file in self._files if file not in present and file.missing_since_s is None]
        for name in sorted(listed.keys() - found.keys()):
            if (match := self._recognize(name, listed[name], moved)) is not None:
                moved.remove(match)
            elif is_wanted(name) and listed[name].st_size:
                self._files.append(match := TrackedFile({"file": token_hex(8)}, name))
            if match is not None:
                found[name] = match
        for file in set(self._files) - set(found.values()):
            file.seen, file.missing_since_s = None, file.missing_since_s or now_s
        for name, file in found.items():
            file.name, file.seen, file.missing_since_s = name, listed[name], None
        unread = [name for name, file in found.items() if listed[name].st_size > file.position]
        return [found[name] for name in sorted(unread, key=lambda name: (listed[name].st_mtime_ns, name))]

    def forget_missing(self, now_s: float) -> list[Position]:
        """Return the partitions of the files that are gone for good."""
        gone = {file for file in self._files if (file.missing_since_s or now_s) < now_s - _FORGET_AFTER_S}
        self._files = [file for file in self._files if file not in gone and (file.position or file.seen)]
        return [file.partition for file in gone]

    def _list(self) -> dict[str, os.stat_result]:
        """Return the plain files. Links are left out, because they can lead out of the allowed paths."""
        listed = {}
        with os.scandir(self._folder) as entries:
            for entry in entries:
                with suppress(FileNotFoundError):
                    if entry.is_file(follow_symlinks=False):
                        listed[entry.name] = entry.stat(follow_symlinks=False)
        return listed

    def _recognize(self, name: str, now: os.stat_result, candidates: list[TrackedFile]) -> TrackedFile | None:
        """Return the candidate that has read most of this file."""
        for file in candidates:
            if file.seen is not None and is_unchanged(file.seen, now):
                return file
        fitting = [file for file in candidates if 0 < file.position <= now.st_size]
        if not fitting:
            return None
        with suppress(FileNotFoundError, PermissionError), (self._folder / name).open("rb") as content:
            for file in fitting:
                has_grown = file.seen and os.path.samestat(file.seen, now) and file.seen.st_size < now.st_size
                if has_grown and file.read_edges(content.fileno()) == file.edges:
                    return file
            checksum, best = 0, None
            for file in sorted(fitting, key=lambda each: each.position):
                while data := content.read(min(_CHUNK_BYTES, file.position - content.tell())):
                    checksum = crc32(data, checksum)
                if checksum == file.checksum:
                    best, file.edges = file, file.read_edges(content.fileno())
            return best
        return None


def is_unchanged(before: os.stat_result, now: os.stat_result) -> bool:
    """Return whether two statuses are those of one file with the same content."""
    is_equal = (before.st_size, before.st_mtime_ns) == (now.st_size, now.st_mtime_ns)
    return is_equal and os.path.samestat(before, now)
