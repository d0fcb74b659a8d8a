"""Chooses a task's start offsets, and logs any changes to its topics since its last commit."""

import logging
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import count
from typing import Final, NamedTuple

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.group_offsets import start_positions
from ottla.client.core.admin.committed_offsets import CommittedOffset, fetch_offsets
from ottla.client.core.consumer.deleted_records import describe_deletion, reset_remedy
from ottla.client.core.consumer.settings import LATEST
from ottla.client.runtime.ports import wall_ms
from ottla.protocol.ids import TopicPartition
from ottla.streams.group.tasks import TaskId
from ottla.streams.settings import OffsetReset
from ottla.streams.state.window_definitions import milliseconds
from ottla.streams.tasks.lanes import WRITERS_MAX
from ottla.streams.topics.offset_ranges import OffsetRange, find_offset_ranges, wait_for_offsets
from ottla.streams.topics.partition_counts import count_tasks
from ottla.streams.topology.graph import Topology, TopologyError
from ottla.streams.topology.offset_metadata import OffsetMetadata, decode_metadata, short_id
from ottla.streams.topology.ordering import ordered_topics
from ottla.streams.topology.reset_advice import RESET_WARNING

_RECREATED: Final = (
    "The topic for %s was deleted and recreated, so task %s will read it from the start. Its unread "
    "records are lost, and the stores still reflect the records that were already read. To start without "
    f"state, stop all processes and run `reset`. {RESET_WARNING}"
)
_CANT_SUBTRACT: Final = (
    "The topic {} was deleted and recreated. With a topology_optimization, its table has no changelog, so "
    "`group_by` can't subtract the old values. Stop all processes and run `reset`. "
    f"{RESET_WARNING}"
)
_KEYS_MOVED: Final = (
    "The topic {} has {} partitions, but had {} when the table {} was created. Keys have moved to other "
    "partitions, so the table would contain them twice. Write the current values to a new topic, and read "
    "it as a new table. Alternatively, delete the old records, stop all processes and run `reset`. "
    f"{RESET_WARNING}"
)
_TOO_MANY_WRITERS: Final = (
    "The topic {} is written by {} tasks. Consumers can merge at most {} by timestamp, because they commit "
    "an offset for each. Use fewer partitions before this repartition, or accept late records with "
    "max_task_idle_ms=-1."
)
_EXPIRED: Final = (
    "Offsets %d to %d of %s were deleted before task %s could read them, so their records are lost. "
    "Increase the topic's retention."
)
_ADDED_INPUT: Final = (
    "Task %s has no committed offset for %s, so it will read from the start. This is expected for a new "
    "input. After a rollback, it means that the offsets expired, and the records will be processed again."
)
_TRUNCATED: Final = (
    "%s ends at offset %d, but task %s had read up to %d. The task will continue from the end."
)
_STATE_LOST: Final = (
    "Task %s lost the state in %s, because this topic was deleted. The task will continue without this "
    f"state. To reprocess all records, stop all processes and run `reset`. {RESET_WARNING}"
)
_log = logging.getLogger("ottla.streams")


class TaskStart(NamedTuple):
    """The offsets and metadata with which a task resumes."""

    offsets: Mapping[TopicPartition, int]
    """The next offset to process, for each input."""
    lanes: Mapping[TopicPartition, Sequence[int]]
    """For each input, the next offset in each of its lanes. The lowest matches the entry in `offsets`."""
    writers: Mapping[str, int]
    """For each ordered input topic, the number of tasks that write to it."""
    committed: Mapping[TopicPartition, int]
    """The committed offsets, excluding any that were committed before their topic was deleted and
    recreated."""
    metadata: OffsetMetadata
    """The committed metadata, updated with the topics' current ids."""
    offset_ranges: Mapping[TopicPartition, OffsetRange]
    """The offset ranges of the task's inputs and changelogs."""
    must_commit: bool
    """Whether the task must commit its start offsets even if it doesn't process any records.

    Without that commit, the next start would skip records or repeat a warning.
    """
    is_continued: bool
    """Whether the task has committed offsets, for either its current inputs or an earlier version's."""


class StartOffsets:
    """Finds the start offsets for a process's tasks."""

    def __init__(
        self,
        cluster: Cluster,
        topology: Topology,
        reset: OffsetReset | None,
        committed: Mapping[TopicPartition, CommittedOffset],
    ) -> None:
        """`committed` holds all of the application's committed offsets, as of when this process started."""
        self._cluster = cluster
        self._topology = topology
        self._reset = reset
        self._stores = {subtopology.id: subtopology.stores for subtopology in topology.subtopologies()}
        self._former_inputs = _former_inputs(topology, committed)
        self._committed_topics = {topic for topic, _ in committed}
        self._writers = ordered_topics(topology)
        self._seen_ids: dict[TopicPartition, int] = {}
        """The topic ids seen at earlier task starts.

        We keep the ids here, because deleting a topic also deletes the ids in its offset metadata.
        """

    async def find(
        self, task: TaskId, inputs: Sequence[TopicPartition], changelogs: Sequence[TopicPartition]
    ) -> TaskStart:
        """Wait for the previous owner's transactions to finish, and return the `TaskStart`.

        After this wait, the changelog end offsets include all of the previous owner's changes. Raises
        ApiError or TopologyError.
        """
        commits, offset_ranges = await self._look_up(list(dict.fromkeys([*inputs, *changelogs])))
        metadata = decode_metadata(commit.metadata for commit in commits.values())
        metadata = await self._with_moved_times(task, metadata)

        ids = {
            partition.topic: short_id(offset_range.topic_id)
            for partition, offset_range in offset_ranges.items()
        }
        old_ids = {partition: self._old_id(partition, commits, metadata) for partition in offset_ranges}
        recreated = [
            partition for partition, id_ in old_ids.items() if id_ not in (None, ids[partition.topic])
        ]
        ids |= await self._check_grouped_copies(task, metadata, recreated)

        committed = {
            partition: commits[partition].offset
            for partition in inputs
            if partition in commits and partition not in recreated
        }
        self._check_nothing_deleted(committed, offset_ranges)
        new = [partition for partition in inputs if partition not in committed and partition not in recreated]
        chosen = await self._apply_reset(new, offset_ranges)
        counts = {
            partition.topic: len(self._cluster.view.partitions_of(partition.topic)) for partition in chosen
        }
        counts |= await self._check_table_partitions(task, metadata)

        for partition in recreated:
            if partition in inputs:
                _log.warning(_RECREATED, partition, task)
            else:
                _log.warning(_STATE_LOST, task, partition)
        for partition in new:
            if partition not in chosen:
                self._warn_if_added_input(task, partition, offset_ranges[partition])

        self._seen_ids |= {partition: ids[partition.topic] for partition in inputs}
        kept = {
            partition: _clamp_with_warning(offset_ranges[partition], offset, partition, task)
            for partition, offset in committed.items()
        }
        offsets = {partition: offset_ranges[partition].start for partition in inputs} | kept | chosen
        lanes = {
            partition: [
                _clamp(offset, offset_ranges[partition])
                for offset in _lanes_of(commits[partition], partition)
            ]
            for partition in committed
        }

        return TaskStart(
            offsets=offsets,
            lanes={partition: lanes.get(partition, [offset]) for partition, offset in offsets.items()},
            writers={
                topic: await self._count_writers(topic) for topic, _ in inputs if topic in self._writers
            },
            committed=committed,
            metadata=metadata._replace(
                topic_ids=ids, first_counts={**metadata.first_counts, **counts}, lanes={}
            ),
            offset_ranges=offset_ranges,
            must_commit=bool(recreated or chosen) or kept != committed,
            is_continued=bool(committed or metadata.times) or task in self._former_inputs,
        )

    def _check_nothing_deleted(
        self, committed: Mapping[TopicPartition, int], offset_ranges: Mapping[TopicPartition, OffsetRange]
    ) -> None:
        """Raise TopologyError if an input's next record was deleted, unless the user allows the skip."""
        group_id = self._topology.application_id
        for partition, offset in committed.items():
            if self._reset is None and (deleted := range(offset, offset_ranges[partition].start)):
                remedy = reset_remedy(group_id, self._cluster.address)
                raise TopologyError(
                    describe_deletion(f"The application {group_id}", partition, deleted, remedy=remedy)
                )

    def _warn_if_added_input(
        self, task: TaskId, partition: TopicPartition, offset_range: OffsetRange
    ) -> None:
        """Warn if an input that the previous version didn't read contains records.

        An even older version may already have processed those records.
        """
        known = self._committed_topics | self._topology.internal_topics()
        if self._committed_topics and partition.topic not in known and offset_range.start < offset_range.end:
            _log.warning(_ADDED_INPUT, task, partition)

    async def check_tables(self, committed: Mapping[TopicPartition, CommittedOffset]) -> None:
        """Raise any TopologyError that `find` would raise for a table, whichever task it belongs to."""
        for subtopology in self._topology.subtopologies():
            if subtopology.is_global:
                continue
            topics = set(map(self._topology.topic, subtopology.topics))
            metadata = decode_metadata(
                commit.metadata for (topic, _), commit in committed.items() if topic in topics
            )
            task = TaskId(subtopology.id, partition=0)  # stands in for all tasks, as the metadata is merged
            await self._check_grouped_copies(task, metadata, recreated=())
            await self._check_table_partitions(task, metadata)

    async def _count_writers(self, topic: str) -> int:
        """Return how many tasks write to an ordered topic. Raises TopologyError if there are too many."""
        writer = self._writers[topic]
        for failures in count(1):
            with suppress(CallTimedOut):
                view = await self._cluster.refresh([self._topology.topic(name) for name in writer.topics])
                if writers := count_tasks(view, self._topology, writer):
                    break
            await self._cluster.back_off(failures)
        check_writers(topic, writers)
        return writers

    async def _with_moved_times(self, task: TaskId, metadata: OffsetMetadata) -> OffsetMetadata:
        """Merge in the saved times that the steps committed earlier, when they read other input topics.

        This keeps closed windows closed after an upgrade.
        """
        if task not in self._former_inputs:
            return metadata
        # Fetch the offsets again, because the previous version may have been running until now.
        call = fetch_offsets(self._topology.application_id, self._former_inputs[task])
        former = decode_metadata(commit.metadata for commit in (await self._cluster.call(call)).values())

        moved = former.times_of(self._stores[task.subtopology])
        latest = {name: max(ms, metadata.times.get(name, ms)) for name, ms in moved.items()}
        return metadata._replace(times={**metadata.times, **latest})

    async def _check_grouped_copies(
        self, task: TaskId, metadata: OffsetMetadata, recreated: Sequence[TopicPartition]
    ) -> dict[str, int]:
        """Raise TopologyError if an aggregated table's source topic was deleted and recreated.

        Returns the ids of those source topics. The aggregation commits these ids itself, because a deleted
        topic's offsets are lost along with their metadata.
        """
        grouped = self._topology.grouped_copies
        lost = {
            partition.topic
            for partition in recreated
            if any(partition.topic in topics for topics in grouped.values())
        }

        ids = {}
        if topics := {topic for name in self._stores[task.subtopology] for topic in grouped.get(name, ())}:
            view = await self._cluster.refresh(topics)
            ids = {topic: short_id(view.topic_id(topic)) for topic in topics if view.partitions_of(topic)}

        lost |= {topic for topic, id_ in ids.items() if metadata.topic_ids.get(topic, id_) != id_}
        if lost:
            raise TopologyError(_CANT_SUBTRACT.format(min(lost)))
        return ids

    async def _check_table_partitions(self, task: TaskId, own: OffsetMetadata) -> dict[str, int]:
        """Return the partition counts to commit. Raises TopologyError if a table's input has grown.

        The coordinator notices added partitions only if the task count then differs from a changelog's
        partition count.
        """
        counts = {}
        for store in self._stores[task.subtopology]:
            for topic in sorted(self._topology.table_inputs.get(store, ())):
                name = f"{store}/{topic}"
                view = await self._cluster.refresh([topic])
                if not (partitions := view.partitions_of(topic)):
                    continue
                known = own if name in own.first_counts else await self._metadata_of(topic, len(partitions))
                is_same_topic = known.topic_ids.get(topic) in (None, short_id(view.topic_id(topic)))
                counts[name] = (
                    known.first_counts.get(name, len(partitions)) if is_same_topic else len(partitions)
                )
                if counts[name] < len(partitions):
                    raise TopologyError(_KEYS_MOVED.format(topic, len(partitions), counts[name], store))
        return counts

    async def _metadata_of(self, topic: str, count: int) -> OffsetMetadata:
        """Return the metadata committed for a topic's first `count` partitions."""
        call = fetch_offsets(
            self._topology.application_id, [TopicPartition(topic, index) for index in range(count)]
        )
        return decode_metadata(commit.metadata for commit in (await self._cluster.call(call)).values())

    async def _look_up(
        self, partitions: Sequence[TopicPartition]
    ) -> tuple[Mapping[TopicPartition, CommittedOffset], dict[TopicPartition, OffsetRange]]:
        """Return the committed offsets and the offset ranges.

        The coordinator must confirm the topic ids, because a single broker may still report a deleted topic.
        """
        was_behind: dict[TopicPartition, int] = {}
        while True:
            commits, ids = await start_positions(self._cluster, self._topology.application_id, partitions)
            offset_ranges = await find_offset_ranges(self._cluster, partitions)

            # If this process has lost the task between the two lookups, the next owner may have committed
            # and purged more records. So a commit only counts as behind the log if it is seen twice.
            behind = {
                partition: commit.offset
                for partition, commit in commits.items()
                if commit.offset < offset_ranges[partition].start
            }
            is_confirmed = behind.items() <= was_behind.items()
            was_behind = behind
            if is_confirmed and all(
                offset_range.topic_id == ids[partition.topic]
                for partition, offset_range in offset_ranges.items()
            ):
                return commits, offset_ranges

    def _old_id(
        self,
        partition: TopicPartition,
        commits: Mapping[TopicPartition, CommittedOffset],
        metadata: OffsetMetadata,
    ) -> int | None:
        """Return the id that the topic had when the task last used it, or None if unknown."""
        if partition in commits:  # commits by tools and Java's Kafka Streams have no id
            return decode_metadata([commits[partition].metadata]).topic_ids.get(partition.topic)
        return metadata.topic_ids.get(partition.topic, self._seen_ids.get(partition))

    async def _apply_reset(
        self, new: Sequence[TopicPartition], offset_ranges: Mapping[TopicPartition, OffsetRange]
    ) -> dict[TopicPartition, int]:
        """Return the offsets that `auto_offset_reset` chooses.

        Table inputs, repartition topics and partitions that were added after the first start are always read
        from the beginning.
        """
        if self._reset is None or self._reset == "earliest":
            return {}

        topology = self._topology
        complete = {*topology.table_topics, *map(topology.topic, topology.repartition_topics)}
        timestamp = LATEST if self._reset == "latest" else max(0, wall_ms() - milliseconds(self._reset))
        wanted = {
            partition: timestamp
            for partition in new
            if partition.topic not in complete and not await self._is_added(partition)
        }

        found = await wait_for_offsets(self._cluster, wanted)
        return {
            partition: offset_ranges[partition].end if offset < 0 else offset
            for partition, offset in found.items()
        }

    async def _is_added(self, partition: TopicPartition) -> bool:
        """Return whether this partition was added after the other partitions' tasks had started."""
        topic, number = partition
        earlier = [TopicPartition(topic, index) for index in range(number)]
        found, _ = await start_positions(self._cluster, self._topology.application_id, earlier)
        counts = decode_metadata(commit.metadata for commit in found.values()).first_counts
        return topic in counts and counts[topic] <= number


def check_writers(topic: str, writers: int) -> None:
    """Raise TopologyError if too many tasks write to an ordered topic."""
    if writers > WRITERS_MAX:
        raise TopologyError(_TOO_MANY_WRITERS.format(topic, writers, WRITERS_MAX))


def _former_inputs(
    topology: Topology, committed: Mapping[TopicPartition, CommittedOffset]
) -> dict[TaskId, list[TopicPartition]]:
    """Return, for each task, the input partitions that its steps read in earlier application versions."""
    former_inputs: dict[TaskId, list[TopicPartition]] = {}
    inputs = [
        (subtopology, set(map(topology.topic, subtopology.topics)))
        for subtopology in topology.subtopologies()
    ]

    for partition, offset in committed.items():
        metadata = decode_metadata([offset.metadata])
        for subtopology, topics in inputs:
            has_stores = metadata.times_of(subtopology.stores) or metadata.formats.keys() & subtopology.stores
            if partition.topic not in topics and has_stores:
                former_inputs.setdefault(TaskId(subtopology.id, partition.partition), []).append(partition)
    return former_inputs


def _clamp_with_warning(
    offset_range: OffsetRange, committed: int, partition: TopicPartition, task: TaskId
) -> int:
    """Return the existing offset that is closest to the committed one."""
    if committed < offset_range.start:
        _log.warning(_EXPIRED, committed, offset_range.start - 1, partition, task)
    elif committed > offset_range.end:
        _log.warning(_TRUNCATED, partition, offset_range.end, task, committed)
    return _clamp(committed, offset_range)


def _clamp(offset: int, offset_range: OffsetRange) -> int:
    return min(max(offset, offset_range.start), offset_range.end)


def _lanes_of(commit: CommittedOffset, partition: TopicPartition) -> Sequence[int]:
    """Return each lane's committed offset.

    Stale lanes are ignored, because a tool or Java can move the offset while keeping the metadata.
    """
    lanes = decode_metadata([commit.metadata]).lanes.get(partition.topic)
    return lanes if lanes and min(lanes) == commit.offset else [commit.offset]
