"""Tracks the read position of each file in a directory, across renames.

A file matches an offset if the checksum of its first `position` bytes equals the one in the offset. That way,
a renamed file is resumed, while a new file with an old name is read from the start. Each file's source
partition is a random id.

A missing file is remembered for a day, in case it comes back. However, once different content has been read
under the same name, the missing version is no longer the latest one in the topic. The tracker then forgets
the missing file, and reads it again if it returns.
"""

import os
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from secrets import token_hex
from typing import BinaryIO, Final
from zlib import crc32

from ottla.connect.api.records import Position

_CHUNK_BYTES: Final = 2**20
_EDGE_BYTES: Final = 4096
_FULL_CHECK_BYTES_MAX: Final = 4 * 2**20
"""The size above which only a growing file's first and last bytes are compared.

This avoids rereading a whole log file every time it grows.
"""
_FORGET_AFTER_S: Final = 86_400
"""How long to keep a missing file's offset, since a network mount may appear empty for a while."""
_UPLOAD_S_MAX: Final = 60
"""How long to wait for a file that looks like an unfinished upload of a known file with the same name."""

_Listing = dict[str, os.stat_result]


class _Replaced(Exception):
    """A file was replaced after the directory was listed. The next scan will identify the new file."""


@dataclass(slots=True, eq=False)
class TrackedFile:
    """A file in the directory, and how much of it has been read."""

    partition: Position
    name: str
    position: int = 0
    checksum: int = 0
    is_in_line: bool = False
    """Whether the read position is in the middle of a line."""
    seen: os.stat_result | None = None
    """The file's status when its checksum was last verified. None if the file is missing."""
    edges: bytes = b""
    """The first and last bytes read. When a large file grows, these bytes stand in for the checksum."""
    missing_since_s: float | None = None

    @property
    def printable_name(self) -> str:
        """The file name, with any bytes that aren't valid UTF-8 replaced."""
        return self.name if self.name.isascii() else os.fsencode(self.name).decode(errors="replace")

    @property
    def offset(self) -> Position:
        offset = {"filename": self.printable_name, "position": self.position, "checksum": self.checksum}
        if self.missing_since_s is not None:
            offset["missing_since"] = int(self.missing_since_s)
        return {**offset, "in_line": True} if self.is_in_line else offset

    def advance(self, data: bytes, *, is_in_line: bool = False) -> None:
        self.position += len(data)
        self.checksum = crc32(data, self.checksum)
        self.is_in_line = is_in_line

    def is_as_seen(self, status: os.stat_result) -> bool:
        return self.seen is not None and is_unchanged(self.seen, status)

    def read_edges(self, descriptor: int) -> bytes:
        size = min(self.position, _EDGE_BYTES)
        return os.pread(descriptor, size, 0) + os.pread(descriptor, size, self.position - size)


class Tracker:
    """Keeps track of the files in one directory, and works out which have unread data."""

    def __init__(self, folder: Path, offsets: Iterable[tuple[Position, Position]]) -> None:
        self._folder = folder
        self._files = [
            TrackedFile(
                partition,
                name=offset["filename"],
                position=offset["position"],
                checksum=offset["checksum"],
                is_in_line="in_line" in offset,
                missing_since_s=offset.get("missing_since"),
            )
            for partition, offset in offsets
            if "checksum" in offset
        ]
        self._changed: set[TrackedFile] = set()
        """The files whose offsets have changed without a record since `pop_changes` was last called."""
        self._forgotten: list[TrackedFile] = []
        """The files whose offsets the next `pop_changes` call will delete."""
        self._uploading_since_s: dict[str, float] = {}

    def scan(self, is_wanted: Callable[[str], bool], now_s: float) -> list[TrackedFile]:
        """Return the files with unread bytes, oldest first. New files must satisfy `is_wanted`."""
        self._forget_replaced()

        listed = self._list()
        files_by_name = self._without_backups(self._match(listed), is_wanted)
        present = set(files_by_name.values())
        absent = [file for file in self._files if file not in present]
        self._mark_missing(absent, listed, now_s)

        new = {name: now for name, now in listed.items() if name not in files_by_name and is_wanted(name)}
        for name in new.keys() - self._find_uploads(new, absent, now_s):
            files_by_name[name] = TrackedFile({"file": token_hex(8)}, name)
            self._files.append(files_by_name[name])

        for name, file in files_by_name.items():
            if file.missing_since_s is not None or file.name != name:
                self._changed.add(file)
            file.name = name
            file.seen = listed[name]
            file.missing_since_s = None

        unread = [name for name, file in files_by_name.items() if listed[name].st_size > file.position]
        unread.sort(key=lambda name: (listed[name].st_mtime_ns, name))
        return [files_by_name[name] for name in unread]

    def fully_read(self) -> list[TrackedFile]:
        """Return the non-empty files that had no unread bytes at the last scan."""
        return [file for file in self._files if file.seen and 0 < file.position == file.seen.st_size]

    def mark_changed(self, file: TrackedFile) -> None:
        """Make `pop_changes` return a file's offset, because no record carries it."""
        self._changed.add(file)

    def forget_moved(self, has_moved: Callable[[TrackedFile], bool]) -> None:
        """Forget the files that have moved to `finished.path`, along with the versions that they replaced."""
        self._forget_replaced()
        self._forget(set(filter(has_moved, self._files)))

    def pop_changes(self, now_s: float) -> list[tuple[Position, Position | None]]:
        """Return the offsets that changed even though no record was read.

        An offset of None means that the stored offset must be deleted.
        """
        cutoff_s = now_s - _FORGET_AFTER_S
        self._forget({file for file in self._files if (file.missing_since_s or now_s) < cutoff_s})
        self._files = [file for file in self._files if file.position or file.seen]

        deleted = [(file.partition, None) for file in self._forgotten if file.position]
        changed = [(file.partition, file.offset) for file in self._changed if file.position]
        self._forgotten = []
        self._changed = set()
        return [*deleted, *changed]

    def _forget_replaced(self) -> None:
        """Forget each missing file whose name has since been reused for other content that we have read."""
        missing = {file for file in self._files if file.missing_since_s is not None}
        read_names = self._read_names()
        self._forget({file for file in missing if file.name in read_names})

    def _without_backups(
        self, matches: dict[str, TrackedFile], is_wanted: Callable[[str], bool]
    ) -> dict[str, TrackedFile]:
        """Drop any match in which a backup, such as `a.csv.bak`, has replaced a file that we have read.

        Rotation only moves files away from the watched names, so such a file is a new version rather than a
        renamed file.
        """
        read_names = self._read_names()
        return {
            name: file
            for name, file in matches.items()
            if is_wanted(file.name) or not (name in read_names and is_wanted(name))
        }

    def _read_names(self) -> set[str]:
        """Return the names of the files that existed at the last scan and have been read from."""
        return {file.name for file in self._files if file.position and file.missing_since_s is None}

    def _forget(self, files: set[TrackedFile]) -> None:
        self._files = [file for file in self._files if file not in files]
        self._changed -= files
        self._forgotten += files

    def _match(self, listed: _Listing) -> dict[str, TrackedFile]:
        """Match the directory listing to the known files, and return them keyed by their current names.

        Files that have been renamed since the listing are removed from `listed`.
        """
        files_by_name = dict[str, TrackedFile]()
        matched = set[TrackedFile]()

        def match(name: str, candidates: Iterable[TrackedFile]) -> None:
            try:
                file = self._recognize(
                    name, listed[name], [candidate for candidate in candidates if candidate not in matched]
                )
            except _Replaced:
                del listed[name]
                return
            if file is not None:
                files_by_name[name] = file
                matched.add(file)

        names = {_inode(now): name for name, now in listed.items()}
        same_name: dict[str, list[TrackedFile]] = {}
        for file in self._files:
            same_name.setdefault(file.name, []).append(file)
            if file.seen is None or (file.name in listed and os.path.samestat(file.seen, listed[file.name])):
                continue
            if (name := names.pop(_inode(file.seen), None)) is not None:
                match(name, [file])  # match this file first, as its successor may start with the same bytes

        for name in (listed.keys() - files_by_name.keys()) & same_name.keys():
            match(name, same_name[name])

        # Only a file that existed at the last scan can have been renamed.
        moved = [file for file in self._files if file not in matched and file.missing_since_s is None]
        for name in sorted(listed.keys() - files_by_name.keys()):
            match(name, moved)
        return files_by_name

    def _mark_missing(self, absent: list[TrackedFile], listed: _Listing, now_s: float) -> None:
        """Record when files went missing.

        The directory is listed a second time, to catch files that were renamed during the first listing.
        """
        leaving = [file for file in absent if file.missing_since_s is None]
        if not leaving:
            return

        overlooked = set(map(_inode, self._list().values())) - set(map(_inode, listed.values()))
        for file in leaving:
            if not (overlooked if file.seen is None else _inode(file.seen) in overlooked):
                file.seen = None
                file.missing_since_s = now_s
                self._changed.add(file)

    def _find_uploads(self, new: _Listing, absent: list[TrackedFile], now_s: float) -> set[str]:
        """Return the names of new files that may be unfinished uploads of a known file with the same name."""
        since_s = {}
        for file in absent:
            if file.name in new and file.edges and (now := new[file.name]).st_size < file.position:
                head = file.edges[: min(now.st_size, _EDGE_BYTES)]
                with suppress(_Replaced, PermissionError), self._open(file.name, now) as content:
                    if content.read(len(head)) == head:
                        since_s[file.name] = self._uploading_since_s.get(file.name, now_s) if head else now_s

        self._uploading_since_s = since_s
        return {name for name in since_s if new[name].st_size and now_s - since_s[name] < _UPLOAD_S_MAX}

    @contextmanager
    def _open(self, name: str, listed: os.stat_result) -> Iterator[BinaryIO]:
        try:
            descriptor = os.open(self._folder / name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
        except FileNotFoundError:
            raise _Replaced from None
        with open(descriptor, "rb") as content:  # noqa: PTH123
            if not os.path.samestat(listed, os.fstat(descriptor)):
                raise _Replaced
            yield content

    def _list(self) -> dict[str, os.stat_result]:
        """List the regular files. Links are skipped, because they could point outside the allowed paths.

        Names that start with a dot are skipped too. They belong to unfinished uploads, which must never be
        mistaken for a known file that was renamed.
        """
        listed = {}
        with os.scandir(self._folder) as entries:
            for entry in entries:
                with suppress(FileNotFoundError):
                    if entry.is_file(follow_symlinks=False) and not entry.name.startswith("."):
                        listed[entry.name] = entry.stat(follow_symlinks=False)
        return listed

    def _recognize(
        self, name: str, status: os.stat_result, candidates: list[TrackedFile]
    ) -> TrackedFile | None:
        """Return the matching candidate with the highest read position."""
        for file in candidates:
            if file.is_as_seen(status):
                return file
            # If no bytes were read, only the inode identifies the file. A new file can reuse an inode, so the
            # name must match too.
            is_rotated = not file.position and name != file.name and name.startswith(Path(file.name).stem)
            if is_rotated and file.seen is not None and os.path.samestat(file.seen, status):
                return file

        fitting = [file for file in candidates if 0 < file.position <= status.st_size]
        if not fitting:
            return None

        with suppress(PermissionError), self._open(name, status) as content:
            for file in fitting:
                has_grown = (
                    file.seen and os.path.samestat(file.seen, status) and file.seen.st_size < status.st_size
                )
                is_large = file.position > _FULL_CHECK_BYTES_MAX
                if has_grown and is_large and file.read_edges(content.fileno()) == file.edges:
                    return file

            checksum = 0
            best = None
            for file in sorted(fitting, key=lambda candidate: candidate.position):
                while data := content.read(min(_CHUNK_BYTES, file.position - content.tell())):
                    checksum = crc32(data, checksum)
                if checksum == file.checksum:
                    best = file
                    file.edges = file.read_edges(content.fileno())
            return best
        return None


def _inode(status: os.stat_result) -> tuple[int, int]:
    return status.st_dev, status.st_ino


def is_unchanged(before: os.stat_result, now: os.stat_result) -> bool:
    """Return whether two `stat` results describe the same file with the same content."""
    is_equal = (before.st_size, before.st_mtime_ns) == (now.st_size, now.st_mtime_ns)
    return is_equal and os.path.samestat(before, now)
