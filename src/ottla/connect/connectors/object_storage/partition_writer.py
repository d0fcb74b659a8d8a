"""Buffers one partition's rows, and groups them into objects."""

import asyncio
from collections.abc import Hashable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from msgspec import Struct

from ottla.client.core.stored_offset import StoredOffset, is_foreign
from ottla.connect import ConnectError
from ottla.connect.connectors.object_storage.commit_log import CommitLog
from ottla.connect.connectors.object_storage.views import View

_CLUSTER_TAG_LENGTH: Final = 8


class Run(Struct, frozen=True):
    """One or more consecutive records that share a folder and layout, and haven't been uploaded yet."""

    folder: str
    layout: Hashable
    offsets: Sequence[int]
    times_ms: Sequence[int]
    rows: Mapping[View, Sequence[Any]]

    def __getitem__(self, part: slice) -> "Run":
        rows = {view: rows[part] for view, rows in self.rows.items()}
        return Run(self.folder, self.layout, self.offsets[part], self.times_ms[part], rows)


class Limits(NamedTuple):
    """The limits at which a partition's open objects are rotated."""

    size: int
    span_ms: int | None


class PartitionWriter:
    """Buffers and uploads one partition's records. `name` prefixes the object names, as in `pulse+0`."""

    def __init__(self, name: str, log: CommitLog, limits: Limits, cluster_id: str) -> None:
        self._cluster_id = cluster_id
        self._log = log
        self._name = name
        self._limits = limits
        self._next_offset: int | None = None
        self._complete: list[list[Run]] = []
        """The batches that have reached a limit. A batch becomes one object per folder, layout and view."""
        self._open: list[Run] = []
        self._open_count = 0
        self.is_due = False
        """Whether `upload` needs to run, because a batch is complete or an earlier upload didn't finish."""

    async def take_over(self, topic_id: str) -> StoredOffset | None:
        stored = await self._log.take_over(self._cluster_id, topic_id)
        self._next_offset = None if stored is None else stored.offset
        # The task rejects another cluster's offset itself, with better advice.
        if stored and not is_foreign(stored.cluster_id, self._cluster_id):
            self.bind_to_topic(topic_id)
        return stored

    def bind_to_topic(self, topic_id: str) -> None:
        """Store the topic's id with the next commits. An empty id means that it isn't known at the moment.

        Raises ConnectError if the earlier records came from another topic with the same name.
        """
        if not topic_id:
            return
        if self._next_offset and self._log.topic_id not in ("", topic_id):
            raise ConnectError(
                f"The topic of {self._name} was deleted and recreated, so the stored offset "
                f"{self._next_offset} would skip its first records. Choose another topics.dir."
            )
        self._log.topic_id = topic_id

    def add(self, run: Run) -> None:
        """Buffer a run of records, raising ConnectError if the offsets have gone backwards."""
        if self._next_offset is not None and run.offsets[0] < self._next_offset:
            raise ConnectError(
                f"The offsets of {self._name} went back from {self._next_offset} to {run.offsets[0]}, so "
                "new objects would replace old ones. Choose another topics.dir."
            )
        self._next_offset = run.offsets[-1] + 1

        start = 0
        while start < len(run.offsets):
            end = self._end_of_batch(run, start)
            if end > start:
                self._open.append(run[start:end])
                self._open_count += end - start
            if end < len(run.offsets) or self._open_count == self._limits.size:
                self._end_batch()
            start = end

    async def upload(self, *, is_flush: bool) -> None:
        """Publish the complete batches, or all batches if `is_flush` is true.

        If this method raises Retry, call it again.
        """
        await self._log.complete()
        if is_flush and self._open:
            self._end_batch()

        if self._complete:
            objects = await asyncio.to_thread(self._objects)
            end = self._complete[-1][-1].offsets[-1] + 1
            await self._log.prepare(objects, StoredOffset(end, self._cluster_id))
            self._complete = []
            await self._log.complete()
        self.is_due = False

    def build_objects(self, runs: Sequence[Run], suffix: str = "") -> dict[str, bytes]:
        """Build one object per view, and return the objects by path.

        The runs must share a folder and layout.
        """
        first = runs[0]
        if first.offsets[0] < self._log.lost_end:  # the plain name may have been used before the restore
            suffix = f"+{self._cluster_id[-_CLUSTER_TAG_LENGTH:]}{suffix}"
        stem = f"{first.folder}/{self._name}+{first.offsets[0]:010}{suffix}"
        return {
            stem + view.extension: view.format.content([run.rows[view] for run in runs])
            for view in first.rows
        }

    def _end_of_batch(self, run: Run, start: int) -> int:
        """Return the index of the first record at or after `start` that doesn't fit in the open batch."""
        size, span_ms = self._limits
        end = min(len(run.offsets), start + size - self._open_count)
        if span_ms is None:
            return end
        limit_ms = span_ms + (self._open[0].times_ms[0] if self._open else run.times_ms[start])
        return next((index for index in range(start, end) if run.times_ms[index] >= limit_ms), end)

    def _end_batch(self) -> None:
        self._complete.append(self._open)
        self._open = []
        self._open_count = 0
        self.is_due = True

    def _objects(self) -> dict[str, bytes]:
        objects: dict[str, bytes] = {}
        for batch in self._complete:
            groups: dict[tuple[str, Hashable], list[Run]] = {}
            for run in batch:
                groups.setdefault((run.folder, run.layout), []).append(run)
            for runs in groups.values():
                objects |= self.build_objects(runs)
        return objects
