"""Restores state from changelogs, for starting active tasks and for standby and warm-up tasks."""

import asyncio
import logging
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import groupby
from operator import attrgetter
from sys import maxsize
from typing import Any, Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.consumer import Consumer
from ottla.client.consuming.assigned_partitions import seek_in_topic
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.consumer.record import RawRecord
from ottla.client.runtime.background import Background
from ottla.client.runtime.ports import wall_ms
from ottla.client.serdes.serde import RegistryError
from ottla.protocol.ids import TopicPartition
from ottla.streams.group.restore_progress import RestoreProgress
from ottla.streams.group.tasks import ChangelogProgress, TaskId
from ottla.streams.queries.replicas import Replica
from ottla.streams.runtime.metrics import StreamsMetrics
from ottla.streams.runtime.retries import retry_during_outages
from ottla.streams.state.backends.task_state import TaskState
from ottla.streams.state.stores.key_value import log_nothing
from ottla.streams.tasks.sources import restore_if_decodable
from ottla.streams.tasks.waiting_records import partition_of
from ottla.streams.topics.expired_changelogs import find_expired_time
from ottla.streams.topics.missed_tombstones import may_miss_tombstones
from ottla.streams.topics.missing_offsets import report_missing_offsets
from ottla.streams.topics.offset_ranges import (
    POSITION_LOST,
    OffsetRange,
    changelog_ids,
    find_offset_ranges,
    warn_if_incomplete,
)
from ottla.streams.topics.partition_counts import find_absent_inputs
from ottla.streams.topics.start_offsets import StartOffsets, TaskStart
from ottla.streams.topology.graph import Store, Subtopology, Topology
from ottla.streams.topology.offset_metadata import OffsetMetadata, decode_metadata
from ottla.streams.topology.stored_formats import check_formats

_POLL_MS: Final = 20
_LIMITS_INTERVAL_S: Final = 1.0
_OUTDATED: Final = (
    "The state of task %s may be more than a day behind its changelogs, so it will be restored again. "
    "Otherwise, it could keep keys whose tombstones have been removed."
)
_STALE: Final = (
    "The state of task %s doesn't match its changelogs, so it will be restored again. This happens if a "
    "topic was deleted, the group's offsets were reset, or the cluster was restored from a backup."
)
_log = logging.getLogger("ottla.streams")


class StateCopy:
    """The state of a standby or warm-up task, or of an active task that is still restoring."""

    def __init__(self, topology: Topology, subtopology: Subtopology, id_: TaskId, state: TaskState) -> None:
        self.id = id_
        self.state = state
        self.topology = topology
        self.all_inputs = [
            TopicPartition(topology.topic(topic), id_.partition) for topic in subtopology.topics
        ]
        self.absent: frozenset[TopicPartition] = frozenset()
        """The partitions in `all_inputs` that don't exist. See `partition_counts.py`."""
        self._store_names = subtopology.stores
        self.stores = self._create_stores()
        """The stores by changelog partition."""
        self.decoded_tables = topology.decoded_tables(subtopology)
        self.start: TaskStart | None = None
        """The start offsets, if the task will run in this process.

        The task starts once all changelogs have been read up to `limits`.
        """
        self.lookup: asyncio.Task[None] | None = None
        """The background task that looks up the offsets from which to read."""
        self.limits: dict[TopicPartition, int] = {}
        """The offset at which reading stops for now, by changelog.

        Changelogs without an entry are read to their end.
        """
        self.metadata = OffsetMetadata()
        """The metadata that the task's owner last committed."""
        self.holds_deleted_rows = False
        """Whether a table's topic has lost its oldest records, so that restoring again would lose rows."""
        self.becomes_active = False
        """Whether the task will start in this process once its state has been restored."""
        self.offsets_to_restore = 0
        """The number of offsets that remained to be restored when `start` was set."""
        self.first_ends: Mapping[TopicPartition, int] | None = None
        """The changelogs' end offsets at the time when the copy started reading them."""

    @property
    def inputs(self) -> list[TopicPartition]:
        return [partition for partition in self.all_inputs if partition not in self.absent]

    def set_absent(self, absent: frozenset[TopicPartition]) -> None:
        """Exclude input partitions that do not exist, and the stores that are restored from them."""
        self.absent = absent
        self.stores = self._create_stores()
        self.first_ends = None

    def replica(self, store: str) -> Replica | None:
        """Return a store for queries.

        Returns None until the copy has reached `first_ends`, because keys may be missing before that.
        """
        if store not in self._store_names or self.first_ends is None:
            return None
        changelog = TopicPartition(self.topology.changelog(store), self.id.partition)
        offset = self.state.offsets.get(changelog, 0)
        if changelog in self.absent or offset < self.first_ends[changelog]:
            return None
        return Replica(self.stores[changelog], self.id.partition, {changelog: offset})

    @property
    def has_own_entries(self) -> bool:
        """Whether any store has entries, apart from the stores that are copies of an input topic."""
        own = (name for name in self._store_names if self.topology.stores[name].source_topic is None)
        return any(self.state.storage(name).last_key() is not None for name in own)

    @property
    def is_too_old(self) -> bool:
        """Whether the state must be restored again if it is behind its changelogs."""
        return may_miss_tombstones(self.state) and not self.holds_deleted_rows

    def definition(self, changelog: TopicPartition) -> Store:
        """Return the definition of the store that is restored from a changelog."""
        names = (name for name in self._store_names if self.topology.changelog(name) == changelog.topic)
        return self.topology.stores[next(names)]

    def keeps_all_keys(self, changelog: TopicPartition) -> bool:
        """Return whether a changelog must not lose records.

        This is false for window changelogs, whose records expire.
        """
        return self.definition(changelog).changelog_retention_ms is None

    def clear(self, changelog_ids: str) -> None:
        """Delete the state, so that it can be restored from the topics with these ids."""
        self.state.clear(changelog_ids)
        self.stores = self._create_stores()
        self.first_ends = None

    def _create_stores(self) -> dict[TopicPartition, Any]:
        return {
            changelog: self.topology.stores[name].create(self.state.storage(name), log_nothing)
            for name in self._store_names
            for changelog in [TopicPartition(self.topology.changelog(name), self.id.partition)]
            if changelog not in self.absent
        }


class Restorer:
    """Keeps state copies up to date for as long as `run` is running."""

    def __init__(
        self,
        consumer: Consumer[bytes | None, bytes | None],
        cluster: Cluster,
        start_offsets: StartOffsets,
        metrics: StreamsMetrics,
        listener: Callable[[RestoreProgress], object] | None = None,
        *,
        is_exactly_once: bool = True,
    ) -> None:
        """`consumer` reads committed records, and has neither a group nor an `auto_offset_reset`.

        `cluster` provides separate connections for offset lookups. On the consumer's connections, each lookup
        would queue behind a pending fetch.
        """
        self._cluster = cluster
        self._metrics = metrics
        self._consumer = consumer
        self._start_offsets = start_offsets
        self._listener = listener
        self._is_exactly_once = is_exactly_once
        self.copies: dict[TaskId, StateCopy] = {}
        self._by_changelog: dict[TopicPartition, StateCopy] = {}
        """The copies whose changelogs are currently being read."""
        self.progress: Mapping[TaskId, ChangelogProgress] = {}
        """Each copy's restore progress, where known. The mapping is replaced rather than mutated, so that
        other threads can read it."""
        self._failure: Exception | None = None
        self._background = Background(self._on_error)
        self._changed = asyncio.Event()

    def add(self, copy: StateCopy, *, becomes_active: bool) -> None:
        """Start reading a copy's changelogs.

        With `becomes_active`, `pop_restored` returns the copy once it is fully restored.
        """
        is_known = self.copies.get(copy.id) is copy
        if is_known and copy.becomes_active == becomes_active:
            return

        self.copies[copy.id] = copy
        copy.becomes_active = becomes_active
        self._look_up(copy)

    def remove(self, id_: TaskId) -> StateCopy:
        """Stop reading a task's changelogs, and return its state."""
        copy = self.copies.pop(id_)
        if copy.lookup is not None:
            copy.lookup.cancel()
        self._unassign(copy)
        return copy

    def _unassign(self, copy: StateCopy) -> None:
        self._by_changelog = {
            partition: owner for partition, owner in self._by_changelog.items() if owner is not copy
        }
        self._consumer.assign(self._by_changelog)
        self._update_progress()

    def pop_restored(self) -> list[StateCopy]:
        """Remove and return the copies whose tasks can start. Raises TopologyError."""
        complete = [copy for copy in self.copies.values() if copy.start and self._is_restored(copy)]
        for copy in complete:
            self._report_progress(copy)
            if copy.start and not copy.start.is_continued and copy.has_own_entries:
                report_missing_offsets(
                    copy.topology, copy.id, copy.start, self._cluster.address, stops=self._is_exactly_once
                )
        return [self.remove(copy.id) for copy in complete]

    async def run(self) -> None:
        """Read changelogs until cancelled. Raises TopologyError or ApiError on a fatal error."""
        self._background.start(retry_during_outages(self._follow_committed_offsets))
        try:
            while True:
                if self._failure is not None:
                    raise self._failure
                self._changed.clear()
                if self._by_changelog:
                    await self._read()
                else:
                    await self._changed.wait()
        finally:
            await self._background.stop()

    # --- positions ---------------------------------------------------------------------------------

    def _look_up(self, copy: StateCopy) -> None:
        if copy.lookup is not None:
            copy.lookup.cancel()
        copy.start = None
        copy.lookup = self._background.start(retry_during_outages(partial(self._start_reading, copy)))

    async def _start_reading(self, copy: StateCopy) -> None:
        """Find the offsets from which to read.

        If the task will run in this process, also find the offsets at which its restoration ends.
        """
        if (absent := await find_absent_inputs(self._cluster, copy.topology, copy.all_inputs)) != copy.absent:
            self._unassign(copy)
            copy.set_absent(absent)

        if copy.becomes_active:
            start = await self._start_offsets.find(copy.id, copy.inputs, list(copy.stores))
            _set_limits(copy, start.committed, start.metadata)
            offset_ranges = {partition: start.offset_ranges[partition] for partition in copy.stores}
        else:
            start = None
            await self._update_limits([copy])
            offset_ranges = await find_offset_ranges(self._cluster, copy.stores)

        limits = {
            partition: min(offset_range.end, copy.limits.get(partition, offset_range.end))
            for partition, offset_range in offset_ranges.items()
        }
        copy.holds_deleted_rows = any(
            found.start > 0 and copy.keeps_all_keys(partition) for partition, found in offset_ranges.items()
        )
        self._clear_if_stale(copy, offset_ranges, limits)
        await self._mark_expired_windows(copy, offset_ranges)
        copy.first_ends = copy.first_ends or limits
        self._assign(copy, offset_ranges, limits)

        if start is not None:
            copy.limits = limits
            copy.start = start
            copy.offsets_to_restore = self._missing_offsets(copy)
            self._report_progress(copy)
        self._changed.set()

    def _clear_if_stale(
        self,
        copy: StateCopy,
        offset_ranges: Mapping[TopicPartition, OffsetRange],
        limits: Mapping[TopicPartition, int],
    ) -> None:
        """Delete the state if it can't be trusted.

        The state can't be trusted if it comes from deleted topics or from another cluster, if it is ahead
        of its changelog or limit, or if it is behind them and too old.
        """
        ids = changelog_ids(self._cluster.view, (found.topic_id for found in offset_ranges.values()))
        is_ahead = any(
            copy.state.offsets.get(partition, 0)
            > (limits[partition] if copy.becomes_active else offset_range.end)
            for partition, offset_range in offset_ranges.items()
        )

        if ids != copy.state.changelog_ids or is_ahead:
            if any(copy.state.offsets.values()):
                _log.warning(_STALE, copy.id)
            copy.clear(ids)
            self._unassign(copy)  # the consumer may still be at the old offsets
        elif copy.is_too_old and any(self._is_behind(copy, *limit) for limit in limits.items()):
            self._clear_outdated(copy)

    def _is_behind(self, copy: StateCopy, changelog: TopicPartition, end: int) -> bool:
        """Return whether a changelog has more than the commit marker of the state's last transaction."""
        offset = copy.state.offsets.get(changelog, 0)
        ends_in_marker = self._is_exactly_once and offset > 0 and changelog not in copy.inputs
        return offset + ends_in_marker < end

    def _clear_outdated(self, copy: StateCopy) -> None:
        _log.warning(_OUTDATED, copy.id)
        copy.clear(copy.state.changelog_ids)
        self._unassign(copy)

    async def _mark_expired_windows(
        self, copy: StateCopy, offset_ranges: Mapping[TopicPartition, OffsetRange]
    ) -> None:
        """Record in each window store which of its entries may have expired before they could be restored."""
        for changelog, (_, start, _) in offset_ranges.items():
            if not copy.keeps_all_keys(changelog) and self._is_behind(copy, changelog, start):
                store = copy.definition(changelog)
                expired_ms = await find_expired_time(self._cluster, changelog, store, copy.metadata)
                copy.stores[changelog].segments.set_missing_to(expired_ms)

    def _assign(
        self,
        copy: StateCopy,
        offset_ranges: Mapping[TopicPartition, OffsetRange],
        limits: Mapping[TopicPartition, int],
    ) -> None:
        """Assign a copy's changelogs to the consumer, starting at the offsets that its state reached."""
        new = [partition for partition in copy.stores if partition not in self._by_changelog]
        self._by_changelog |= dict.fromkeys(copy.stores, copy)
        self._consumer.assign(self._by_changelog)

        for partition in new:
            restored_offset = copy.state.offsets.get(partition, 0)
            (topic_id, start, _) = offset_ranges[partition]
            if copy.keeps_all_keys(partition):
                warn_if_incomplete(partition, restored_offset, min(start, limits[partition]))
            seek_in_topic(self._consumer, partition, max(start, restored_offset), topic_id)
        self._consumer.resume(copy.stores)

    def _missing_offsets(self, copy: StateCopy) -> int:
        return sum(max(0, limit - self._position(partition)) for partition, limit in copy.limits.items())

    def _report_progress(self, copy: StateCopy) -> None:
        """Log the progress and call the listener, if the task is waiting for its state."""
        total = copy.offsets_to_restore
        if copy.start and total:
            progress = RestoreProgress(copy.id, total - self._missing_offsets(copy), total)
            _log.info("%s", progress)
            self._metrics.set_progress(progress)
            if self._listener is not None:
                self._listener(progress)

    async def _follow_committed_offsets(self) -> None:
        """Report progress and update the copies' limits once per second.

        A table's changelog may be an input topic. In that case, the copy must not contain records that the
        task hasn't processed yet, so the topic is read only up to the committed offset.
        """
        while True:
            await asyncio.sleep(_LIMITS_INTERVAL_S)
            for copy in self.copies.values():
                self._report_progress(copy)
            await self._update_limits([copy for copy in self.copies.values() if not copy.becomes_active])
            self._consumer.resume(self._consumer.paused())

            # The brokers have just responded, so a copy without lag is up to date, even if it is quiet.
            for copy in dict.fromkeys(self._by_changelog.values()):
                has_lag = any(self._consumer.current_lag(changelog) != 0 for changelog in copy.stores)
                if not has_lag and not may_miss_tombstones(copy.state):
                    copy.state.mark_current(wall_ms())

    async def _update_limits(self, copies: Sequence[StateCopy]) -> None:
        """Update the copies' limits to the offsets that the tasks' owners have committed."""
        copies = [copy for copy in copies if copy.stores]
        if not copies:
            return

        inputs = [partition for copy in copies for partition in copy.inputs]
        committed = await self._cluster.call(fetch_offsets(copies[0].topology.application_id, inputs))

        for copy in copies:
            if not copy.becomes_active:
                commits = {
                    partition: committed[partition] for partition in copy.inputs if partition in committed
                }
                metadata = decode_metadata(commit.metadata for commit in commits.values())
                _set_limits(
                    copy, {partition: commit.offset for partition, commit in commits.items()}, metadata
                )

    def _update_progress(self) -> None:
        progress = {}
        for copy in dict.fromkeys(self._by_changelog.values()):
            ends = [self._end(copy, partition) for partition in copy.stores]
            if None not in ends:
                restored = sum(copy.state.offsets.get(partition, 0) for partition in copy.stores)
                progress[copy.id] = ChangelogProgress(restored, sum(filter(None, ends)))
        self.progress = progress

    def _end(self, copy: StateCopy, changelog: TopicPartition) -> int | None:
        """Return the offset up to which a changelog can be read now, or None if unknown."""
        lag = self._consumer.current_lag(changelog)
        return copy.limits.get(changelog, None if lag is None else self._position(changelog) + lag)

    def _position(self, changelog: TopicPartition) -> int:
        """Return the next offset to read, after any transaction markers."""
        return self._consumer.position(changelog) or 0

    def _read_to(self, copy: StateCopy, changelog: TopicPartition) -> int:
        """Like `_position`, but never beyond the limit, which the consumer passes when it skips markers."""
        return min(self._position(changelog), copy.limits.get(changelog, maxsize))

    def _is_restored(self, copy: StateCopy) -> bool:
        """Return whether all records have been applied.

        The consumer's position isn't enough to tell, so this checks the state's own offsets.
        """
        return all(
            copy.state.offsets.get(partition, 0) >= copy.limits[partition] for partition in copy.stores
        )

    # --- records -----------------------------------------------------------------------------------

    async def _read(self) -> None:
        try:
            polled = await self._consumer.poll(timeout_ms=_POLL_MS)
        except POSITION_LOST:
            for copy in dict.fromkeys(self._by_changelog.values()):
                self._unassign(copy)
                self._look_up(copy)
            return

        # A standby doesn't look up its offsets again after it has been suspended or disconnected.
        for copy in dict.fromkeys(self._by_changelog.values()):
            if copy.is_too_old and any(
                self._is_behind(copy, changelog, self._read_to(copy, changelog)) for changelog in copy.stores
            ):
                self._clear_outdated(copy)
                self._look_up(copy)

        by_changelog = defaultdict[TopicPartition, list[RawRecord]](list)
        for partition, records in groupby(polled, partition_of):
            by_changelog[TopicPartition(*partition)] += records
        for topic_partition in by_changelog:
            if topic_partition in self._by_changelog:
                self._apply(
                    self._by_changelog[topic_partition], topic_partition, by_changelog[topic_partition]
                )

        for copy in dict.fromkeys(self._by_changelog.values()):
            advanced = {
                changelog: offset
                for changelog in copy.stores
                if (offset := self._read_to(copy, changelog)) > copy.state.offsets.get(changelog, -1)
            }
            copy.state.commit(advanced)
            if advanced:
                copy.state.mark_current(wall_ms())

        self._update_progress()

    def _apply(self, copy: StateCopy, changelog: TopicPartition, records: list[RawRecord]) -> None:
        """Apply records until the changelog's limit is reached or the schema registry becomes unavailable.

        Any remaining records are read again later.
        """
        count = bisect_left(records, copy.limits.get(changelog, maxsize), key=attrgetter("offset"))
        store = copy.stores[changelog]
        decoded = copy.decoded_tables.get(changelog.topic)

        for index, record in enumerate(records[:count]):
            try:
                if decoded is not None:
                    restore_if_decodable(store, decoded[1], record)
                elif record.key is not None:
                    store.restore(record.key, record.value, record.timestamp)
            except RegistryError as error:
                if not error.is_temporary:
                    raise
                _log.warning(
                    "The table for %s is waiting for the schema registry. %s", changelog.topic, error
                )
                count = index
                break

        if count < len(records):
            self._consumer.pause([changelog])  # `_follow_committed_offsets` resumes it
            self._consumer.seek(changelog, records[count].offset)

        self._metrics.count_restored(copy.id, count, becomes_active=copy.becomes_active)

    def _on_error(self, error: Exception) -> None:
        self._failure = error
        self._changed.set()


def _set_limits(copy: StateCopy, committed: Mapping[TopicPartition, int], metadata: OffsetMetadata) -> None:
    """Set the committed offsets as read limits for input topics that serve as changelogs.

    Raises TopologyError if the store formats in `metadata` are incompatible with the topology.
    """
    check_formats(copy.topology, metadata)  # another version of the application may have committed since
    copy.metadata = metadata
    copy.limits = {
        partition: committed.get(partition, 0) for partition in copy.inputs if partition in copy.stores
    }
