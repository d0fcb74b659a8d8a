"""A file that the folder source knows, and the offset that stores what it knows."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from itertools import accumulate
from math import ceil
from pathlib import Path
from typing import Any, Final, NamedTuple, Self
from urllib.parse import quote
from zlib import crc32

from ottla.connect.api.records import Position
from ottla.connect.connectors.lines import complete_lines

REMEMBERED_S: Final = 86_400
"""How long the source remembers a file that is gone."""
OPTIONAL_NUMBERS: Final = frozenset(
    {"modified", "held", "held_checksum", "held_at", "place", "missing_since", "claimed"}
)
"""The numbers that an offset may have besides its position and checksum."""
_FIRST_LINES: Final = ("line_1", "line_2")
_CHUNK_BYTES: Final = 2**20
_EDGE_BYTES: Final = 4096
_FULL_CHECK_BYTES_MAX: Final = 4 * 2**20
"""The size above which only a growing file's first and last bytes are compared.

This avoids rereading a whole log file every time it grows.
"""


class Changed(Exception):
    """A file was renamed or replaced after its directory was listed. The next scan will find out which."""


class Prefix(NamedTuple):
    """A file's first `size` bytes, represented by their checksum."""

    size: int = 0
    checksum: int = 0

    def extended(self, descriptor: int, size: int) -> "Prefix":
        """Return the prefix of `size` bytes, or of the whole file if it is shorter."""
        position, checksum = self
        for data in _chunks(descriptor, position, size):
            position += len(data)
            checksum = crc32(data, checksum)
        return Prefix(position, checksum)


@dataclass(slots=True, eq=False)
class TrackedFile:
    """A file, and how much of it has been read."""

    partition: Position
    name: str
    path: Path
    position: int = 0
    checksum: int = 0
    is_in_line: bool = False
    """Whether the read position is in the middle of a line."""
    has_records: bool = False
    """Whether the bytes that were read are more than a header, which most other files begin with too."""
    modified_us: int = 0
    first_lines: dict[str, int] = field(default_factory=dict)
    """The checksums of up to two lines, which tell most other files from an unfinished copy of this one."""
    held: Prefix | None = None
    """The content that the file had while its unread records were held back, until they have been read."""
    place_us: int | None = None
    """The modification time when it was first held back. It keeps that place in the order while it grows."""
    changed_s: float = 0
    """When the file was last seen to change. Its modification time may come from another machine's clock."""
    missing_since_s: float | None = None
    former_name: str | None = None
    """The name from which the file was renamed to one that the pattern excludes."""
    claimed_s: float | None = None
    """When the file entered the queue of `finished.path`."""

    # The remaining fields are not stored.
    seen: os.stat_result | None = None
    """The file's status when its content was last verified. None if the file is missing."""
    edges: bytes = b""
    """The first and last bytes read."""
    may_be_upload: bool = False
    """Whether the file may still grow into the previous file with its name."""
    counted_lines: tuple[int, int] = (0, 0)
    """A position, and the number of lines before it."""

    @classmethod
    def from_offset(cls, partition: Position, offset: Position, folder: Path) -> Self:
        return cls(
            partition,
            name=offset["filename"],
            path=folder / offset["filename"],
            position=offset["position"],
            checksum=offset["checksum"],
            is_in_line="in_line" in offset,
            has_records=offset["position"] > 0 and "no_records" not in offset,
            modified_us=offset.get("modified", 0),
            first_lines={line: offset[line] for line in _FIRST_LINES if line in offset},
            held=Prefix(offset["held"], offset.get("held_checksum", 0)) if "held" in offset else None,
            place_us=offset.get("place"),
            missing_since_s=offset.get("missing_since"),
            former_name=offset.get("former_name"),
            claimed_s=offset.get("claimed"),
            changed_s=offset.get("held_at", 0),
        )

    @property
    def id(self) -> str:
        return quote(str(self.partition.get("file")), safe="")  # an operator can set any partition

    @property
    def offset(self) -> Position | None:
        """The offset to store, or None if there is nothing to remember."""
        if not self.position and self.held is None:
            return None

        offset: dict[str, Any] = {
            "filename": printable(self.name),
            "position": self.position,
            "checksum": self.checksum,
            "modified": self.modified_us,
            **self.first_lines,
        }
        if not self.has_records:
            offset["no_records"] = True
        if self.is_in_line:
            offset["in_line"] = True
        if self.held is not None:
            offset["held"], offset["held_checksum"] = self.held
            offset["held_at"] = ceil(self.changed_s)
        if self.place_us is not None:
            offset["place"] = self.place_us
        if self.missing_since_s is not None:
            offset["missing_since"] = int(self.missing_since_s)
        if self.former_name is not None:
            offset["former_name"] = self.former_name
        if self.claimed_s is not None:
            offset["claimed"] = int(self.claimed_s)
        return offset

    @property
    def known(self) -> Prefix:
        """The bytes by which the file is recognized."""
        return self.held or Prefix(self.position, self.checksum)

    @property
    def has_unread_bytes(self) -> bool:
        return self.seen is not None and self.position < self.seen.st_size

    @property
    def is_fully_read(self) -> bool:
        return self.seen is not None and self.position >= self.seen.st_size

    def advance(self, data: bytes, *, is_record: bool, is_in_line: bool) -> None:
        self.has_records |= is_record
        self.position += len(data)
        self.checksum = crc32(data, self.checksum)
        self.is_in_line = is_in_line
        if self.held is not None and self.position >= self.held.size:
            self.held = None
        if self.place_us is not None and self.is_fully_read:
            self.place_us = None

    def hold(self) -> bool:
        """Remember the unread bytes, so that their loss can be noticed. Return whether any were new."""
        assert self.seen is not None, "only a file that exists is held back"
        if self.known.size >= self.seen.st_size:
            return False
        with suppress(Changed), opened(self.path, self.seen) as descriptor:
            self.held = self.known.extended(descriptor, self.seen.st_size)
            self.place_us = self.place_us or self.modified_us
        return True

    def rewind(self) -> None:
        self.position = self.checksum = 0
        self.is_in_line = self.has_records = False
        self.held = None
        self.edges = b""
        self.counted_lines = (0, 0)

    def see(self, status: os.stat_result, now_s: float) -> None:
        """Note that the file with this status begins with the known bytes."""
        is_as_held = self.held is not None and self.held.size == status.st_size
        is_resumed = self.seen is None and is_as_held and self.modified_us == modified_us(status)
        self.changed_s = min(self.changed_s, now_s) if is_resumed or self.is_as_seen(status) else now_s
        self.seen = status
        self.modified_us = modified_us(status)
        self.missing_since_s = None

    def is_as_seen(self, status: os.stat_result) -> bool:
        seen = self.seen
        if seen is None or seen.st_size != status.st_size or seen.st_mtime_ns != status.st_mtime_ns:
            return False
        return os.path.samestat(seen, status)

    def begins(self, descriptor: int, status: os.stat_result) -> bool:
        """Return whether an open file begins with the known bytes."""
        seen = self.seen
        has_grown = seen is not None and os.path.samestat(seen, status) and seen.st_size < status.st_size
        if has_grown and self.position > _FULL_CHECK_BYTES_MAX:
            read = Prefix(self.position, self.checksum)
            has_edges = self.read_edges(descriptor) == self.edges
            return has_edges and read.extended(descriptor, self.known.size) == self.known

        if self.known.size > status.st_size or Prefix().extended(descriptor, self.known.size) != self.known:
            return False
        self.edges = self.read_edges(descriptor)
        return True

    def read_edges(self, descriptor: int) -> bytes:
        size = min(self.position, _EDGE_BYTES)
        return os.pread(descriptor, size, 0) + os.pread(descriptor, size, self.position - size)

    def line_number(self, descriptor: int, encoding: str) -> int:
        """Return the number of the line at the read position. Each call continues the previous count."""
        position, count = self.counted_lines
        while position < self.position:
            size = min(_CHUNK_BYTES, self.position - position)
            # Read one character more, which shows whether a carriage return ends its line.
            ends = accumulate(map(len, complete_lines(os.pread(descriptor, size + 2, position), encoding)))
            within = [end for end in ends if end <= size]
            count += len(within)
            position += within[-1] if within else size
        self.counted_lines = (position, count)
        return count + 1

    def note_first_lines(self, descriptor: int) -> None:
        if self.position < _EDGE_BYTES:
            self.first_lines = _first_lines(os.pread(descriptor, _EDGE_BYTES, 0))

    def may_extend(self, descriptor: int) -> bool:
        """Return whether a shorter open file could be the beginning of this one."""
        start = os.pread(descriptor, _EDGE_BYTES, 0)
        head = self.edges[: len(self.edges) // 2]  # empty after a restart
        lines = zip(self.first_lines.values(), _first_lines(start).values(), strict=False)
        return head.startswith(start[: len(head)]) and all(known == found for known, found in lines)


@contextmanager
def opened(path: Path, listed: os.stat_result) -> Iterator[int]:
    """Open a file for reading, and yield its descriptor. Raises Changed unless it is the listed file."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    except FileNotFoundError:
        raise Changed from None
    try:
        if not os.path.samestat(listed, os.fstat(descriptor)):
            raise Changed
        yield descriptor
    finally:
        os.close(descriptor)


def _first_lines(start: bytes) -> dict[str, int]:
    return dict(zip(_FIRST_LINES, map(crc32, start.split(b"\n", len(_FIRST_LINES))[:-1]), strict=False))


def prefixes(descriptor: int, sizes: list[int]) -> Iterator[tuple[int, int]]:
    """Yield a file's prefix for each of these ascending sizes, in one pass."""
    position = checksum = 0
    with os.fdopen(descriptor, "rb", closefd=False) as content:
        for size in sizes:
            while position < size and (data := content.read(min(_CHUNK_BYTES, size - position))):
                position += len(data)
                checksum = crc32(data, checksum)
            yield position, checksum


def _chunks(descriptor: int, start: int, end: int) -> Iterator[bytes]:
    while start < end and (data := os.pread(descriptor, min(_CHUNK_BYTES, end - start), start)):
        yield data
        start += len(data)


def modified_us(status: os.stat_result) -> int:
    """Return the modification time in microseconds, which a JSON number holds exactly."""
    return status.st_mtime_ns // 1000


def printable(name: str) -> str:
    """Return a file name, with any bytes that aren't valid UTF-8 replaced."""
    return name if name.isascii() else os.fsencode(name).decode(errors="replace")


def scan_interval_s(file_count: int) -> float:
    """Return how long to leave this many files alone, so that checking them costs about 1 % of a core."""
    return file_count // 1000 * 0.5
