"""Copies record batches verbatim, and detects when a log has diverged from its copy."""

import asyncio
import logging
from collections.abc import Mapping, Set
from itertools import islice
from typing import Final

from ottla.backup.copying.clocks import Clocks
from ottla.backup.copying.leaders import Leaders
from ottla.backup.copying.metadata import ClusterMetadata
from ottla.backup.copying.positions import track_position_topics
from ottla.backup.copying.recovery_line import Offsets
from ottla.backup.copying.series_history import SeriesHistory
from ottla.backup.copying.series_writer import SeriesWriter
from ottla.backup.copying.topic_contents import contents_of_batches
from ottla.backup.copying.transactions import Window, track_transactions
from ottla.backup.errors import UnstableCluster
from ottla.backup.gathering import gather_all
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.manifest import POSITION_TOPICS, Contents, Gap, PartitionCopy, TopicCopy
from ottla.client.core.admin.offsets import EARLIEST
from ottla.client.core.call import error_code
from ottla.client.core.cluster_view import NO_LEADER
from ottla.client.core.consumer.protocol import by_topic
from ottla.overview.topic_names import is_repartition_topic
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import BatchHeader, batches, validate
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.topics import TRANSACTION_STATE_TOPIC, is_internal
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.fetch_response import PartitionData

_log = logging.getLogger("ottla.backup")
_ROUND_BYTES: Final = 8 * 1024 * 1024
_LEADERS_PER_ROUND: Final = 8
_GAPS_KEPT: Final = 100
_STORE_WAIT_MS: Final = 3_000
"""How long a fetch may wait for tiered storage. It never waits for new records, because `min_bytes` isn't
set."""


class LogCopier:
    """Extends a manifest's partition copies. It remains usable after Disconnected or UnstableCluster."""

    def __init__(
        self,
        leaders: Leaders,
        writer: SeriesWriter,
        clocks: Clocks,
        history: SeriesHistory | None,
        excess_bytes_min: int,
    ) -> None:
        """If `history` is None, tiered topics are copied like any other topic."""
        self._clocks = clocks
        self._history = history
        self._excess_bytes_min = excess_bytes_min
        self._leaders = leaders
        self._writer = writer
        self._manifest = writer.manifest
        self._delete_retention_ms: Mapping[str, int] = {}
        self._compacted: Set[str] = frozenset()
        self._new_copies: set[int] = set()
        """The ids of copies that this process started and that haven't caught up yet."""

    async def catch_up(self, metadata: ClusterMetadata, progress: ProgressCallback) -> None:
        """Copy the topics in `metadata` up to their current ends, and forget all other topics."""
        self._delete_retention_ms = delete_retention_ms = metadata.delete_retention_ms
        self._compacted = metadata.compacted
        view = self._leaders.view
        partitions = [
            TopicPartition(topic, index)
            for topic in delete_retention_ms
            for index in view.partitions_of(topic)
        ]
        online = [partition for partition in partitions if view.leader(partition) != NO_LEADER]
        replicas = await self._leaders.intended_replicas(partitions)
        now_ms = self._clocks.now_ms()
        starts = await self._leaders.offsets(online, EARLIEST)

        topics_by_id = {topic.id: topic for topic in self._manifest.topics.values()}
        ids = {name: view.topic_id(name) for name in sorted(delete_retention_ms)}
        if topics_by_id.keys() - ids.values():
            self._manifest.point_before_deletion = self._manifest.point_number
        self._manifest.topics = {
            name: topics_by_id.get(id_) or TopicCopy(id_, [], list(self._manifest.absent_topics.steps))
            for name, id_ in ids.items()
        }
        for partition in partitions:
            copies = self._manifest.topics[partition.topic].partitions
            if partition.partition == len(copies):
                copies.append(self._new_copy(0))
            copies[partition.partition].replicas = replicas[partition]

        for partition in online:
            self._advance_start(partition, starts[partition])
            if self._manifest.copy_of(partition).has_history and partition.topic not in metadata.tiered:
                self._restart_copy(partition, starts[partition])

        await self._follow_compaction([part for part in online if part.topic in metadata.compacted])
        if self._history:
            await self._history.update([part for part in online if part.topic in metadata.tiered])

        await self.copy(await self._leaders.offsets(online), progress=progress)
        for partition in online:
            self._manifest.copy_of(partition).caught_up_ms = now_ms
        self._new_copies.clear()

    async def copy(
        self, ends: Offsets, window: Window | None = None, progress: ProgressCallback = no_progress
    ) -> None:
        """Copy all batches below `ends`.

        If a `window` is given, the batches must not have been compacted.
        """
        missing = self._count_missing(ends)
        total = sum(missing.values())

        while missing:
            groups = list(islice(self._leaders.group(missing).items(), _LEADERS_PER_ROUND))
            bytes_max = _ROUND_BYTES // len(groups)
            throttles_ms = await gather_all(
                self._fetch(leader, {partition: ends[partition] for partition in led}, bytes_max, window)
                for leader, led in groups
            )

            if self._writer.is_full:
                await self._writer.flush()
            await asyncio.sleep(max(throttles_ms) / 1000)

            before = missing
            missing = self._count_missing({partition: ends[partition] for partition in missing})
            if missing == before and not any(throttles_ms):
                raise UnstableCluster(f"The leader of {min(missing)} is not serving its latest records.")
            progress(total - sum(missing.values()), total)

    async def _follow_compaction(self, partitions: list[TopicPartition]) -> None:
        """Recopy compacted logs that are now much smaller than their copies, to keep restores fast."""
        large = [part for part in partitions if self._manifest.copy_of(part).size > self._excess_bytes_min]
        for partition, size in (await self._leaders.log_sizes(large)).items():
            copy = self._manifest.copy_of(partition)
            if copy.size - size > max(size // 2, self._excess_bytes_min):
                self._restart_copy(partition, copy.log_start_offset)

    def _count_missing(self, ends: Offsets) -> dict[TopicPartition, int]:
        """Return the number of missing offsets for each partition that needs a fetch."""
        return {
            partition: end - copy.end_offset
            for partition, end in ends.items()
            if (copy := self._manifest.copy_of(partition)).end_offset != end
            or copy.leader_epoch != self._leaders.view.leader_epoch(partition)
        }

    async def _fetch(self, leader: int, ends: Offsets, bytes_max: int, window: Window | None) -> int:
        """Send one fetch to a leader, and return the throttle time in ms that its quota imposes."""
        topics = [
            FetchTopic(
                topic=name,
                topic_id=self._manifest.topics[name].id,
                partitions=[self._position(TopicPartition(name, index)) for index in indexes],
            )
            for name, indexes in by_topic(ends).items()
        ]
        names = {topic.topic_id: topic.topic for topic in topics}

        request = FetchRequest(max_wait_ms=_STORE_WAIT_MS, max_bytes=bytes_max, topics=topics)
        response = await self._leaders.request(leader, request)
        for topic in response.responses:
            for fetched in topic.partitions:
                partition = TopicPartition(topic.topic or names[topic.topic_id], fetched.partition_index)
                self._accept(partition, fetched, ends[partition], window)
        return int(response.throttle_time_ms)

    def _position(self, partition: TopicPartition) -> FetchPartition:
        copy = self._manifest.copy_of(partition)
        leader_epoch = self._leaders.view.leader_epoch(partition)
        if leader_epoch < copy.leader_epoch:
            raise UnstableCluster(f"A broker reported an outdated leader for {partition}.")
        return FetchPartition(
            partition=partition.partition,
            current_leader_epoch=leader_epoch,
            fetch_offset=copy.end_offset,
            last_fetched_epoch=copy.last_batch_epoch,
            partition_max_bytes=_ROUND_BYTES,
        )

    def _accept(
        self, partition: TopicPartition, fetched: PartitionData, end: int, window: Window | None
    ) -> None:
        copy = self._manifest.copy_of(partition)
        error = error_code(fetched.error_code)
        if fetched.diverging_epoch.end_offset >= 0 or (
            error is ErrorCode.OFFSET_OUT_OF_RANGE and end < copy.end_offset
        ):
            _log.warning(
                "The cluster has lost records from %s. Earlier restore points still contain them.", partition
            )
            self._restart_copy(partition, fetched.log_start_offset)
            raise UnstableCluster(f"The log of {partition} was truncated.")
        if error:
            raise _fetch_error(partition, copy.end_offset, error)

        copy.leader_epoch = self._leaders.view.leader_epoch(partition)
        data = memoryview(fetched.records or b"")
        valid_batches = _valid_batches(partition, data)
        if not valid_batches or end <= copy.end_offset:
            return

        wanted = [(position, header) for position, header in valid_batches if header.base_offset < end]
        new_end = end if len(wanted) < len(valid_batches) else wanted[-1][1].last_offset + 1
        if sum(header.record_count for _, header in wanted) < new_end - copy.end_offset:
            if window:  # the record may have been superseded by one after the restore point
                raise UnstableCluster(
                    f"The newest records of {partition} were compacted before they could be copied."
                )
            if partition.topic == TRANSACTION_STATE_TOPIC:  # the removed states could involve any partition
                for _, other in self._manifest.copies():
                    other.may_lack_commit = True
            if self._may_miss_tombstones(partition):
                self._restart_copy(partition, fetched.log_start_offset)
                return
            copy.has_gaps = True

        copy.end_offset = new_end
        if wanted:
            self._append(partition, data, wanted, window)

    def _append(
        self,
        partition: TopicPartition,
        data: memoryview,
        wanted: list[tuple[int, BatchHeader]],
        window: Window | None,
    ) -> None:
        copy = self._manifest.copy_of(partition)
        is_state = partition.topic == TRANSACTION_STATE_TOPIC
        for position, header in wanted:
            if header.is_transactional or is_state:
                track_transactions(self._manifest, partition, data[position:], header, window)
            if partition.topic in POSITION_TOPICS:
                track_position_topics(self._manifest, partition, data[position:], header)

        topic = self._manifest.topics[partition.topic]
        is_candidate = partition.topic in self._compacted and not is_internal(partition.topic)
        if is_candidate and topic.contents is Contents.DATA:
            topic.contents = contents_of_batches(data, wanted)

        position, last = wanted[-1]
        copy.last_batch_epoch = last.leader_epoch
        producer_id = max(header.producer_id for _, header in wanted)
        self._manifest.producer_id_max = max(self._manifest.producer_id_max, producer_id)

        if not is_state:  # restores leave no transactions open, so states aren't stored
            topic.add_step(self._manifest.number + 1)
            self._writer.add(copy, data[: position + last.size])

    def _may_miss_tombstones(self, partition: TopicPartition) -> bool:
        """Return whether compaction may have removed tombstones or markers for records in the copy."""
        copy = self._manifest.copy_of(partition)
        pause_ms = abs(self._clocks.now_ms() - copy.caught_up_ms)
        is_late = pause_ms >= self._delete_retention_ms[partition.topic]
        return is_late and copy.id not in self._new_copies and copy.end_offset > copy.start_offset

    def _advance_start(self, partition: TopicPartition, start: int) -> None:
        copy = self._manifest.copy_of(partition)
        copy.log_start_offset = max(copy.log_start_offset, start)
        copy.start_offset = max(copy.start_offset, start)
        if start < copy.end_offset:
            return

        is_expected = not self._manifest.point_count or is_repartition_topic(partition.topic)
        if start > copy.end_offset and not is_expected:
            gap = Gap(partition, copy.end_offset, start)
            _log.warning("%s", gap)
            self._manifest.gaps = [*self._manifest.gaps, gap][-_GAPS_KEPT:]

        copy.end_offset = start
        copy.last_batch_epoch = -1
        copy.open_transactions.clear()

    def _restart_copy(self, partition: TopicPartition, start: int) -> None:
        """Replace a partition's copy with an empty one. `start` is -1 if the leader didn't report it."""
        new = self._new_copy(max(start, 0))
        old = self._manifest.copy_of(partition)
        new.replicas = old.replicas
        new.position_max = old.position_max
        self._manifest.topics[partition.topic].partitions[partition.partition] = new

    def _new_copy(self, offset: int) -> PartitionCopy:
        self._manifest.copy_count += 1
        self._new_copies.add(self._manifest.copy_count)
        return PartitionCopy(
            self._manifest.copy_count,
            start_offset=offset,
            end_offset=offset,
            log_start_offset=offset,
            began_after=self._manifest.number,
            caught_up_ms=self._clocks.now_ms(),
            may_lack_commit=TRANSACTION_STATE_TOPIC in self._manifest.topics,
        )


def _fetch_error(partition: TopicPartition, offset: int, error: ErrorCode) -> UnstableCluster:
    if error is ErrorCode.CORRUPT_MESSAGE:
        return UnstableCluster(
            f"The log of {partition} is damaged at offset {offset}. Run `ottla status` to see which replica "
            "to repair."
        )
    return UnstableCluster(f"The leader of {partition} responded with {error.name}.")


def _valid_batches(partition: TopicPartition, data: memoryview) -> list[tuple[int, BatchHeader]]:
    try:
        parsed = list(batches(data))
        for position, header in parsed:
            validate(data, position, header)
    except CorruptBatch as damage:
        raise UnstableCluster(f"The leader of {partition} returned a corrupt batch: {damage}") from None
    return parsed
