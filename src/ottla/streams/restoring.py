"""Restores state from changelogs: for tasks that start here, and for copies of tasks of other processes."""

import asyncio
import logging
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import groupby
from operator import attrgetter
from sys import maxsize
from typing import Any, Final

from ottla.client.background import Background
from ottla.client.cluster import Cluster
from ottla.client.consumer import Consumer
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.settings import EARLIEST, LATEST
from ottla.client.offsets import find_offsets
from ottla.protocol.ids import TopicPartition
from ottla.streams.group.tasks import Progress, TaskId
from ottla.streams.metrics import StreamsMetrics
from ottla.streams.offset_metadata import OffsetMetadata, decode_metadata
from ottla.streams.queries.replicas import Replica
from ottla.streams.restore_progress import RestoreProgress
from ottla.streams.sources import restore_if_decodable
from ottla.streams.state.key_value import log_nothing
from ottla.streams.state.task_state import TaskState
from ottla.streams.stored_formats import check_formats
from ottla.streams.topology import Subtopology, Topology
from ottla.streams.waiting_records import partition_of

_POLL_MS: Final = 20
_LIMITS_INTERVAL_S: Final = 1.0
_NO_OFFSETS: Final = (
    "Task %s has state, but no committed offsets. It processes all records of its inputs again, and adds "
    "them to this state. If the offsets of %s have expired, stop all its processes and run `reset`."
)
_STALE: Final = (
    "The state of task %s does not fit its changelogs, so it is restored again. This happens if a topic was "
    "deleted, or offsets of the group were reset."
)
_log = logging.getLogger("ottla.streams")


def changelog_ids(cluster: Cluster, changelogs: Iterable[TopicPartition]) -> str:
    """Return the topic ids of changelogs, from cached metadata. A topic that is recreated has a new id."""
    return " ".join(sorted({cluster.view.topic_id(partition.topic).hex() for partition in changelogs}))


class StateCopy:
    """The state of a task that does not run in this process, or that starts when its state is restored."""

    def __init__(self, topology: Topology, subtopology: Subtopology, id_: TaskId, state: TaskState) -> None:
        self.id, self.state, self.topology = id_, state, topology
        self.inputs = [TopicPartition(topology.topic(topic), id_.partition) for topic in subtopology.topics]
        self._store_names = subtopology.stores
        self.stores = self._create_stores()
        """The stores by changelog partition."""
        self.decoded_tables = topology.decoded_tables(subtopology)
        self.committed: Mapping[TopicPartition, int] = {}
        """The committed offsets of the inputs, at which the task will continue."""
        self.metadata = OffsetMetadata()
        """The metadata that was committed with these offsets."""
        self.limits: dict[TopicPartition, int] = {}
        """Changelogs that are only read up to these offsets for now. Others are read to their end."""
        self.has_records = False
        """Whether a changelog that is not an input had records."""
        self.becomes_active = False
        """Whether the task starts in this process when its state is restored."""
        self.has_final_limits = False
        """Whether the task can start when all changelogs are read up to `limits`."""
        self.offsets_to_restore = 0
        """How many offsets were missing when the final limits were set."""
        self.first_ends: Mapping[TopicPartition, int] | None = None
        """The ends of the changelogs when the copy began to read them."""

    def replica(self, store: str) -> Replica | None:
        """Return a store for queries. None until it has reached `first_ends`, because keys may be missing."""
        if store not in self._store_names or self.first_ends is None:
            return None
        changelog = TopicPartition(self.topology.changelog(store), self.id.partition)
        offset = self.state.offsets.get(changelog, 0)
        if offset < self.first_ends[changelog]:
            return None
        return Replica(self.stores[changelog], self.id.partition, {changelog: offset})

    def clear(self, changelog_ids: str) -> None:
        """Delete the state, to restore it from the topics with these ids."""
        self.state.clear(changelog_ids)
        self.stores, self.has_records, self.first_ends = self._create_stores(), False, None

    def _create_stores(self) -> dict[TopicPartition, Any]:
        topology = self.topology
        return {
            TopicPartition(topology.changelog(name), self.id.partition): topology.stores[name].create(
                self.state.storage(name), log_nothing
            )
            for name in self._store_names
        }


class Restorer:
    """Keeps copies of state up to date while `run` is running."""

    def __init__(
        self,
        consumer: Consumer[bytes | None, bytes | None],
        cluster: Cluster,
        group_id: str,
        metrics: StreamsMetrics,
        listener: Callable[[RestoreProgress], object] | None = None,
    ) -> None:
        """`consumer` reads committed records, and has no group.

        `cluster` finds offsets. On the consumer's connections, each such request would wait for a fetch.
        """
        self._cluster, self._metrics = cluster, metrics
        self._consumer, self._group_id, self._listener = consumer, group_id, listener
        self.copies: dict[TaskId, StateCopy] = {}
        self._by_changelog: dict[TopicPartition, StateCopy] = {}
        """The copies whose changelogs are read now."""
        self.progress: Mapping[TaskId, Progress] = {}
        """How far each copy is restored, if known. Replaced as a whole, so that other threads can read it."""
        self._failure: Exception | None = None
        self._background = Background(self._on_error)
        self._changed = asyncio.Event()

    def add(self, copy: StateCopy, *, becomes_active: bool) -> None:
        """Read the changelogs of a copy. With `becomes_active`, `take_restored` returns it at the end."""
        is_known = self.copies.get(copy.id) is copy
        if is_known and copy.becomes_active == becomes_active:
            return
        self.copies[copy.id], copy.becomes_active, copy.has_final_limits = copy, becomes_active, False
        self._background.start(self._start_reading(copy, becomes_active=becomes_active))

    def remove(self, id_: TaskId) -> StateCopy:
        """Stop reading the changelogs of a task, and return its state."""
        copy = self.copies.pop(id_)
        self._by_changelog = {
            partition: each for partition, each in self._by_changelog.items() if each is not copy
        }
        self._consumer.assign(self._by_changelog)
        self._update_progress()
        return copy

    def take_restored(self) -> list[StateCopy]:
        """Remove and return the copies whose tasks can start."""
        complete = [
            copy for copy in self.copies.values() if copy.has_final_limits and self._is_restored(copy)
        ]
        for copy in complete:
            self._report_progress(copy)
            if copy.has_records and not copy.committed:
                _log.warning(_NO_OFFSETS, copy.id, self._group_id)
        return [self.remove(copy.id) for copy in complete]

    async def run(self) -> None:
        """Read changelogs until cancelled. Raises TopologyError, ApiError."""
        self._background.start(self._follow_committed_offsets())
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

    async def _start_reading(self, copy: StateCopy, *, becomes_active: bool) -> None:
        """Find the offsets from which to read. For a task that starts here, also find the final limits.

        For such a task, first wait until all transactions of its previous owner have ended. Their changes
        are then below the end of the changelogs, even if the consumer can't read them yet.
        """
        cluster, changelogs = self._cluster, list(copy.stores)
        await self._update_limits([copy], require_stable=becomes_active)
        firsts = (await find_offsets(cluster, dict.fromkeys(changelogs, EARLIEST))).complete()
        ends = (await find_offsets(cluster, dict.fromkeys(changelogs, LATEST))).complete()
        if self.copies.get(copy.id) is not copy or copy.becomes_active != becomes_active:
            return  # the assignment has changed meanwhile
        limits = {
            partition: min(end.offset, copy.limits.get(partition, end.offset))
            for partition, end in ends.items()
        }
        is_ahead = any(copy.state.offsets.get(partition, 0) > limit for partition, limit in limits.items())
        ids = changelog_ids(cluster, changelogs)
        if ids != copy.state.changelog_ids or (becomes_active and is_ahead):
            if any(copy.state.offsets.values()):
                _log.warning(_STALE, copy.id)
            copy.clear(ids)
            if copy in self._by_changelog.values():  # the consumer is still at the old offsets
                self.add(self.remove(copy.id), becomes_active=becomes_active)
                return
        copy.first_ends = copy.first_ends or limits
        self._assign(copy, {partition: first.offset for partition, first in firsts.items()})
        if becomes_active:
            copy.limits, copy.has_final_limits = limits, True
            copy.offsets_to_restore = self._missing_offsets(copy)
            self._report_progress(copy)
        self._changed.set()

    def _assign(self, copy: StateCopy, start_offsets: Mapping[TopicPartition, int]) -> None:
        """Let the consumer read the changelogs of a copy, from the offsets that its state has reached."""
        new = [partition for partition in copy.stores if partition not in self._by_changelog]
        self._by_changelog |= dict.fromkeys(copy.stores, copy)
        self._consumer.assign(self._by_changelog)
        for partition in new:
            known = copy.state.offsets.get(partition, 0)
            copy.has_records |= known > 0 and partition not in copy.inputs
            self._consumer.seek(partition, max(start_offsets[partition], known))
        self._consumer.resume(copy.stores)

    def _missing_offsets(self, copy: StateCopy) -> int:
        return sum(max(0, limit - self._position(partition)) for partition, limit in copy.limits.items())

    def _report_progress(self, copy: StateCopy) -> None:
        """Log the progress and call the listener, if the task waits for its state."""
        total = copy.offsets_to_restore
        if copy.has_final_limits and total:
            progress = RestoreProgress(copy.id, total - self._missing_offsets(copy), total)
            _log.info("%s", progress)
            self._metrics.set_progress(progress)
            if self._listener is not None:
                self._listener(progress)

    async def _follow_committed_offsets(self) -> None:
        """Report progress and update the limits of copies every second.

        The changelog of a table can be an input topic. Its copy must not contain records that the task has
        not processed yet, so it is only read up to the committed offset.
        """
        while True:
            await asyncio.sleep(_LIMITS_INTERVAL_S)
            for copy in self.copies.values():
                self._report_progress(copy)
            await self._update_limits([copy for copy in self.copies.values() if not copy.becomes_active])
            self._consumer.resume(self._consumer.paused())

    async def _update_limits(self, copies: Sequence[StateCopy], *, require_stable: bool = False) -> None:
        inputs = [partition for copy in copies for partition in copy.inputs if copy.stores or require_stable]
        if not inputs:
            return
        call = fetch_offsets(self._group_id, inputs, require_stable=require_stable)
        found = await self._cluster.call(call)
        committed = {partition: each.offset for partition, each in found.items()}
        for copy in copies:
            if copy.has_final_limits:
                continue
            copy.committed = {
                partition: committed[partition] for partition in copy.inputs if partition in committed
            }
            copy.metadata = decode_metadata(found[partition].metadata for partition in copy.committed)
            # Processes with other steps may have committed since this one has started.
            check_formats(copy.topology, copy.metadata)
            copy.limits = {
                partition: committed.get(partition, 0)
                for partition in copy.inputs
                if partition in copy.stores
            }

    def _update_progress(self) -> None:
        progress = {}
        for copy in dict.fromkeys(self._by_changelog.values()):
            ends = [self._end(copy, partition) for partition in copy.stores]
            if None not in ends:
                restored = sum(copy.state.offsets.get(partition, 0) for partition in copy.stores)
                progress[copy.id] = Progress(restored, sum(filter(None, ends)))
        self.progress = progress

    def _end(self, copy: StateCopy, changelog: TopicPartition) -> int | None:
        """Return the offset up to which a changelog can be read now, or None if unknown."""
        lag = self._consumer.current_lag(changelog)
        return copy.limits.get(changelog, None if lag is None else self._position(changelog) + lag)

    def _position(self, changelog: TopicPartition) -> int:
        """Return the next offset to read. It is also after the control records at the end of transactions."""
        return self._consumer.position(changelog) or 0

    def _is_restored(self, copy: StateCopy) -> bool:
        """Return whether all records were applied. The position of the consumer can be ahead of them."""
        return all(
            copy.state.offsets.get(partition, 0) >= copy.limits[partition] for partition in copy.stores
        )

    # --- records -----------------------------------------------------------------------------------

    async def _read(self) -> None:
        by_changelog = defaultdict[TopicPartition, list[RawRecord]](list)
        for partition, records in groupby(await self._consumer.poll(timeout_ms=_POLL_MS), partition_of):
            by_changelog[TopicPartition(*partition)] += records
        for topic_partition in by_changelog:
            if topic_partition in self._by_changelog:
                self._apply(
                    self._by_changelog[topic_partition], topic_partition, by_changelog[topic_partition]
                )
        for copy in dict.fromkeys(self._by_changelog.values()):
            # The consumer skips transaction markers, so its position can be beyond the limit.
            offsets = {
                topic_partition: min(
                    self._position(topic_partition), copy.limits.get(topic_partition, maxsize)
                )
                for topic_partition in copy.stores
            }
            copy.state.commit(
                {
                    topic_partition: offset
                    for topic_partition, offset in offsets.items()
                    if offset > copy.state.offsets.get(topic_partition, -1)
                }
            )
        self._update_progress()

    def _apply(self, copy: StateCopy, changelog: TopicPartition, records: list[RawRecord]) -> None:
        """Apply records up to the limit of their changelog. The others are read again later."""
        count = bisect_left(records, copy.limits.get(changelog, maxsize), key=attrgetter("offset"))
        if count < len(records):
            self._consumer.pause([changelog])
            self._consumer.seek(changelog, records[count].offset)
        store, decoded = copy.stores[changelog], copy.decoded_tables.get(changelog.topic)
        for record in records[:count]:
            if decoded is not None:
                restore_if_decodable(store, decoded[1], record)
            elif record.key is not None:
                store.restore(record.key, record.value, record.timestamp)
        copy.has_records |= count > 0 and changelog not in copy.inputs
        self._metrics.count_restored(copy.id, count, becomes_active=copy.becomes_active)

    def _on_error(self, error: Exception) -> None:
        self._failure = error
        self._changed.set()
