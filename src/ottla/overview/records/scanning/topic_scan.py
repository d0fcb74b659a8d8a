"""Fetches and filters one topic's partitions, keeping its cursor at the next matching records."""

from collections import Counter, deque
from typing import Final

from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.cluster_view import NO_LEADER
from ottla.client.core.consumer.damage import DECODING_ERRORS, FOUND_BY_BROKER
from ottla.client.core.consumer.record import RawRecord
from ottla.overview.records.scanning.chunks import (
    Chunk,
    RecordFilter,
    backward_fetch_offset,
    scan_backward,
    scan_forward,
    weight,
)
from ottla.overview.records.scanning.cursor import Cursor, Range, ReadRefused
from ottla.overview.records.scanning.leaders import Leaders, unavailable_notices
from ottla.overview.records.scanning.step_budget import StepBudget
from ottla.overview.records.scanning.threads import run_in_thread
from ottla.overview.text import Text
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.wire.messages.fetch_response import PartitionData

_FAILURES_MAX: Final = 3


class TopicScan:
    """Buffers the matches that have been fetched from one topic.

    The cursor never moves past a match until `pop` has returned it. A scan can therefore be discarded at any
    time: a new scan with the same cursor fetches the remaining matches again.
    """

    def __init__(self, leaders: Leaders, cursor: Cursor, record_filter: RecordFilter) -> None:
        self.leaders = leaders
        self.cursor = cursor
        self._record_filter = record_filter
        self.chunks: dict[int, Chunk] = {}
        """The chunks that still contain matches, by partition."""
        self.fetches_alone = False
        """Whether the next fetch should ask for just one partition, because the last fetch returned nothing
        for its first partition. A broker only waits for its disk or for tiered storage if no other partition
        has records."""
        self.has_fetched = False
        self._failures = Counter[int]()
        self._unavailable: list[int] = []
        self._notices: list[Text] = []

    @property
    def is_retrying(self) -> bool:
        return bool(self._failures)

    def pop_notices(self) -> list[Text]:
        """Return the reasons why records were skipped since the last call."""
        notices = [*unavailable_notices(self._unavailable), *self._notices]
        self._unavailable = []
        self._notices = []
        return notices

    def check_same_topic(self) -> None:
        """Raise ReadRefused if the cursor belongs to an earlier topic with the same name."""
        if self.cursor.topic_id != self.leaders.topic.id:
            raise ReadRefused(Text("The topic was deleted and recreated. Start again."))

    def pop(self, partition: int) -> RawRecord:
        """Return the next match from a partition, which must be in `chunks`."""
        chunk = self.chunks[partition]
        record = chunk.hits.popleft()
        self._advance(partition, chunk)
        return record

    async def load(self, partitions: list[int], bytes_max: int, budget: StepBudget) -> None:
        """Fetch and filter up to `bytes_max` per partition. Raises ReadRefused, ApiError or NotFound."""
        cursor = self.cursor
        ranges = cursor.ranges
        offsets = {
            partition: backward_fetch_offset(ranges[partition])
            if cursor.is_backwards
            else ranges[partition].low
            for partition in partitions
        }
        self.has_fetched = True
        fetched = await self.leaders.fetch(offsets, bytes_max, is_committed_only=cursor.is_committed_only)
        failed = [
            partition
            for partition in partitions
            if partition not in fetched or fetched[partition].error_code == ErrorCode.OFFSET_OUT_OF_RANGE
        ]

        first = partitions[0]
        before = ranges[first].size, ranges[first].span
        succeeded = {partition: fetched[partition] for partition in partitions if partition not in failed}
        await run_in_thread(self._sift, succeeded, bytes_max, budget)

        is_stuck = first not in self.chunks and (ranges[first].size, ranges[first].span) == before
        self.fetches_alone = is_stuck and first not in failed
        if self.fetches_alone:
            failed.append(first)
        self._failures = Counter({partition: self._failures[partition] + 1 for partition in failed})
        if failed:
            await self._recover(failed, [partition for partition in failed if partition in fetched])
            self.check_same_topic()  # recovery refreshes the metadata

    def _advance(self, partition: int, chunk: Chunk) -> None:
        """Move the cursor to a chunk's next hit, or past the chunk if there are none left."""
        if not chunk.hits:
            self.chunks.pop(partition, None)
            self.cursor.ranges[partition] = chunk.rest
            return

        self.chunks[partition] = chunk
        unread = self.cursor.ranges[partition]
        hit = chunk.hits[0]
        unread.next_ms = hit.timestamp
        if self.cursor.is_backwards:
            unread.high = hit.offset + 1
        else:
            unread.low = hit.offset

    def _sift(self, fetched: dict[int, PartitionData], bytes_max: int, budget: StepBudget) -> None:
        """Search the fetched data. Runs in a thread, because a search can wait for the schema registry."""
        for partition, data in fetched.items():
            name = TopicPartition(self.leaders.topic.name, partition)
            unread = self.cursor.ranges[partition]
            try:
                if data.error_code == ErrorCode.CORRUPT_MESSAGE:
                    raise CorruptBatch(FOUND_BY_BROKER)
                if self.cursor.is_backwards:
                    chunk = scan_backward(name, data, unread, self._record_filter, bytes_max)
                else:
                    chunk = scan_forward(name, data, unread, self._record_filter)
            except DECODING_ERRORS:
                text = Text(
                    "Partition {partition} has damaged data. The rest of it was skipped.", partition=partition
                )
                self._notices.append(text)
                chunk = Chunk(deque(), Range(unread.high, unread.high))

            budget.has_advanced |= bool(chunk.hits) or chunk.rest.size < unread.size
            budget.held_bytes += weight(chunk.hits)
            self._advance(partition, chunk)
            if budget.is_exceeded:
                return

    async def _recover(self, failed: list[int], out_of_range: list[int]) -> None:
        """Skip past deleted records, find new leaders, and give up on partitions that keep failing."""
        starts = await self.leaders.offsets(out_of_range, EARLIEST)
        ends = await self.leaders.offsets(starts, LATEST, is_committed_only=self.cursor.is_committed_only)
        for partition, end in ends.items():
            unread = self.cursor.ranges[partition]
            unread.low = max(unread.low, starts[partition].offset)
            unread.high = min(unread.high, end.offset)

        if len(ends) < len(failed):
            await self.leaders.refresh(max(self._failures.values()))
        for partition, unread in self.cursor.ranges.items():
            is_lost = (
                self._failures[partition] >= _FAILURES_MAX or self.leaders.leader(partition) == NO_LEADER
            )
            if is_lost and unread.size and partition not in self.chunks:
                self._unavailable.append(partition)
                self._failures.pop(partition, None)
                unread.high = unread.low  # a live reader will extend it again
