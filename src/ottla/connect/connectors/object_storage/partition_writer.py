"""Collects the rows of one partition, and divides them into objects."""

import asyncio
from collections.abc import Hashable, Iterator, Sequence
from typing import Any, NamedTuple

from msgspec import Struct

from ottla.connect import ConnectError
from ottla.connect.connectors.object_storage.commit_log import CommitLog
from ottla.connect.connectors.object_storage.formats import Format


class Entry(Struct, gc=False):
    """A record that waits for its upload."""

    offset: int
    time_ms: int
    folder: str
    layout: Hashable
    row: Any


class Limits(NamedTuple):
    """When all open objects of a partition end."""

    size: int
    span_ms: int | None


def complete_batches(entries: Sequence[Entry], limits: Limits) -> Iterator[int]:
    """Yield the end index of each run of entries that has reached a limit."""
    if limits.span_ms is None:
        yield from range(limits.size, len(entries) + 1, limits.size)
        return
    start = 0
    for index, entry in enumerate(entries):
        if entry.time_ms - entries[start].time_ms >= limits.span_ms:
            yield (start := index)
        if index + 1 - start == limits.size:
            yield (start := index + 1)


class PartitionWriter:
    """`name` is the beginning of its objects' names, such as `pulse+0`."""

    def __init__(self, name: str, log: CommitLog, format_: Format, limits: Limits) -> None:
        self._log, self._name, self._format, self._limits = log, name, format_, limits
        self.next_offset: int | None = None
        self._entries: list[Entry] = []
        self.is_due = False
        """Whether an object is complete, or an upload is unfinished."""

    async def take_over(self) -> None:
        self.next_offset = await self._log.take_over()

    def add(self, entry: Entry) -> None:
        """Raises ConnectError."""
        if self.next_offset is not None and entry.offset < self.next_offset:
            raise ConnectError(
                f"The offsets of {self._name} have gone back from {self.next_offset} to {entry.offset}, so "
                "new objects would replace old ones. If the topic is new, choose another topics.dir."
            )
        entries, (size, span_ms) = self._entries, self._limits
        entries.append(entry)
        self.next_offset = entry.offset + 1
        if len(entries) >= size or (span_ms is not None and entry.time_ms - entries[0].time_ms >= span_ms):
            self.is_due = True

    async def upload(self, *, is_flush: bool) -> None:
        """Publish the complete objects, or all entries. After Retry, call it again."""
        await self._log.complete()
        ends = list(complete_batches(self._entries, self._limits))
        if is_flush and self._entries:
            ends.append(len(self._entries))
        if ends:
            self.is_due = True
            objects = await asyncio.to_thread(self._objects, ends)
            await self._log.prepare(objects, self._entries[ends[-1] - 1].offset + 1)
            del self._entries[: ends[-1]]
            await self._log.complete()
        self.is_due = False

    def _objects(self, ends: list[int]) -> dict[str, bytes]:
        objects = {}
        for start, end in zip([0, *ends], ends, strict=False):
            groups: dict[tuple[str, Hashable], list[Entry]] = {}
            for entry in self._entries[start:end]:
                groups.setdefault((entry.folder, entry.layout), []).append(entry)
            for (folder, _), group in groups.items():
                path = f"{folder}/{self._name}+{group[0].offset:010}{self._format.extension}"
                objects[path] = self._format.content([entry.row for entry in group])
        return objects
