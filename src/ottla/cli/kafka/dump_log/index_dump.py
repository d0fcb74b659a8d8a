"""Prints offset indexes and time indexes, and verifies them against their log segment."""

import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from struct import Struct

from ottla.cli.clients.files import read_bytes
from ottla.cli.java.exceptions import JavaException
from ottla.cli.kafka.dump_log.log_dump import BYTES_MAX, base_offset_of
from ottla.cli.kafka.dump_log.segment_file import SegmentFile
from ottla.protocol.records.batch import NO_TIMESTAMP, BatchHeader
from ottla.protocol.records.records import records

_OFFSET_ENTRY = Struct(">II")
_TIME_ENTRY = Struct(">qI")
_CORRUPT = "org.apache.kafka.storage.internals.log.CorruptIndexException"
Pairs = dict[str, list[tuple[int, int]]]


@dataclass(frozen=True, slots=True)
class IndexDump:
    """Prints or verifies index files, collecting the errors that it finds in each file."""

    sanity_only: bool
    verify_only: bool
    max_message_size: int
    mismatches: dict[str, dict[int, int]] = field(default_factory=dict)
    wrong_times: Pairs = field(default_factory=dict)
    out_of_order: Pairs = field(default_factory=dict)
    not_found: Pairs = field(default_factory=dict)

    def dump_offsets(self, path: str) -> None:
        """Print or verify an offset index. Raises JavaException if it is unreadable or corrupt."""
        base = base_offset_of(Path(path).name)
        log = SegmentFile(_sibling(path, ".log"), BYTES_MAX)
        entries = [(base + offset, position) for offset, position in _entries(path, _OFFSET_ENTRY)]

        if not entries:
            sys.stdout.write(f"{path} is empty.\n")
            return
        if self.sanity_only:
            _check(path, "index", "offset", [offset for offset, _ in entries], base)
            sys.stdout.write(f"{path} passed sanity check.\n")
            return

        for offset, position in _used_entries(entries, base, lambda entry: entry[0]):
            found = next(log.batches(position, position + self.max_message_size), None)
            if found is None:
                raise JavaException(None, "java.util.NoSuchElementException")
            header = found[1]
            if header.last_offset != offset:
                self.mismatches.setdefault(_absolute(path), {})[offset] = header.last_offset
            if not self.verify_only:
                sys.stdout.write(f"offset: {offset} position: {position}\n")

    def dump_times(self, path: str) -> None:
        """Print or verify a time index. Raises JavaException if it is unreadable or corrupt."""
        base = base_offset_of(Path(path).name)
        log = SegmentFile(_sibling(path, ".log"), BYTES_MAX)
        index = [
            (base + relative_offset, position)
            for relative_offset, position in _entries(_sibling(path, ".index"), _OFFSET_ENTRY)
        ]
        entries = [(time, base + offset) for time, offset in _entries(path, _TIME_ENTRY)]

        if self.sanity_only:
            _check(
                path,
                "time index",
                "timestamp",
                [time for time, _ in entries],
                entries[0][0] if entries else 0,
            )
            sys.stdout.write(f"{path} passed sanity check.\n")
            return

        previous = NO_TIMESTAMP
        for time, offset in _used_entries(entries, base, lambda entry: entry[1]):
            start = max((position for entry_offset, position in index if entry_offset <= offset), default=0)
            self._compare(path, log, start, time, offset, previous)
            if not self.verify_only:
                sys.stdout.write(f"timestamp: {time} offset: {offset}\n")
            previous = time

    def _compare(
        self, path: str, log: SegmentFile, start: int, time: int, offset: int, previous: int
    ) -> None:
        batch: tuple[int, BatchHeader] | None = None
        for position, header in log.batches(start):
            if header.last_offset >= offset:
                batch = position, header
                break

        if batch is None or batch[1].last_offset != offset:
            self.not_found.setdefault(_absolute(path), []).append(
                (offset, batch[1].last_offset if batch else -1)
            )
            return

        newest = max((record.timestamp for record in records(log.buffer, *batch)), default=NO_TIMESTAMP)
        if newest != time:
            self.wrong_times.setdefault(_absolute(path), []).append((time, newest))
        if previous >= time:
            self.out_of_order.setdefault(_absolute(path), []).append((time, previous))

    def print_errors(self) -> None:
        """Print the collected errors to stderr."""
        for path, offsets in self.mismatches.items():
            sys.stderr.write(f"Mismatches in :{path}\n")
            for offset in sorted(offsets, reverse=True):
                sys.stderr.write(f"  Index offset: {offset}, log offset: {offsets[offset]}\n")

        for title, line, pairs in (
            ("Found timestamp mismatch in :", "  Index timestamp: {}, log timestamp: {}", self.wrong_times),
            (
                "Found out of order timestamp in :",
                "  Index timestamp: {}, Previously indexed timestamp: {}",
                self.out_of_order,
            ),
            (
                "The following indexed offsets are not found in :",
                "Indexed offset: {}, found log offset: {}",
                self.not_found,
            ),
        ):
            for path, listed in pairs.items():
                sys.stderr.write(f"{title}{path}\n")
                for pair in listed:
                    sys.stderr.write(line.format(*pair) + "\n")


def _entries(path: str, layout: Struct) -> list[tuple[int, int]]:
    """Read all entries, including the unused ones that are preallocated in an active segment's index."""
    data = read_bytes(path)
    return list(layout.iter_unpack(data[: len(data) // layout.size * layout.size]))


def _used_entries(
    entries: list[tuple[int, int]], base: int, offset_of: Callable[[tuple[int, int]], int]
) -> Iterator[tuple[int, int]]:
    """Yield entries up to the first unused one, which is filled with zeros."""
    for index, entry in enumerate(entries):
        if index and offset_of(entry) == base:
            return
        yield entry


def _check(path: str, kind: str, what: str, values: list[int], minimum: int) -> None:
    """Run the sanity check that Kafka runs when it opens an index."""
    if not values or values[-1] >= minimum:
        return

    if what == "offset":
        text = (
            f"Corrupt index found, index file ({_absolute(path)}) has non-zero size but the last offset is "
            f"{values[-1]} which is less than the base offset {minimum}"
        )
    else:
        text = (
            f"Corrupt {kind} found, {kind} file ({_absolute(path)}) has non-zero size but the last timestamp "
            f"is {values[-1]} which is less than the first timestamp {minimum}"
        )
    raise JavaException(text, _CORRUPT)


def _sibling(path: str, suffix: str) -> str:
    """Return the path of the file that belongs to the same segment but has the given suffix."""
    return str(Path(path).parent / (Path(path).name.split(".")[0] + suffix))


def _absolute(path: str) -> str:
    return str(Path(path).absolute())
