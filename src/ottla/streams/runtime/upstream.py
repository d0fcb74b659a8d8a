"""Waits until the application has processed everything that is currently in certain topics.

Progress is judged by the group's committed offsets, so a task that is lagging, retrying or dead is never
mistaken for an idle one.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection, Sequence
from typing import Final, NamedTuple, TypeVar

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import CommittedOffset, fetch_offsets
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.topics.offset_ranges import find_offset_ranges
from ottla.streams.topology.graph import Subtopology, Topology
from ottla.streams.topology.offset_metadata import decode_metadata

_FIRST_DELAY_S: Final = 0.02
_DELAY_S_MAX: Final = 1.0
"""The maximum backoff between two requests for the committed offsets."""
_log = logging.getLogger("ottla.streams")

Result = TypeVar("Result")


class StalledPosition(NamedTuple):
    """A partition's first unprocessed record, and when it became the first (in monotonic seconds)."""

    since_s: float
    partition: TopicPartition
    offset: int | None
    """None if every record has been processed, but the task is still holding back a result."""


class Upstream:
    """Waits for upstream sub-topologies on behalf of one check.

    `cluster` needs its own connections, so that lookups don't queue behind a fetch.
    """

    def __init__(
        self, topology: Topology, cluster: Cluster, topics: Collection[str], due_ms: int = -1
    ) -> None:
        """Prepare to wait for upstream input, and also for some held-back results.

        A step with `idle` can hold back results for `topics`. The wait includes those that are due by
        `due_ms`.
        """
        self._topics = topics
        self._due_ms = min(due_ms, TIME_MAX - 1)
        self.held_ms = TIME_MAX
        """The earliest event time at which any other held-back result for `topics` is due."""
        self._topology = topology
        self._cluster = cluster
        self.standstill: StalledPosition | None = None
        """The partition that has been stuck the longest, among those that the check is waiting for."""
        self.moves = 0
        """How often an awaited partition has been seen at a new offset."""

    async def wait_for(self, subtopologies: Sequence[Subtopology]) -> None:
        """Wait until these sub-topologies have processed their current inputs, one after the other."""
        for subtopology in subtopologies:
            topics = [self._topology.topic(topic) for topic in subtopology.topics]
            view = await self._cluster.refresh(topics)
            await self.wait_until_committed(
                [TopicPartition(topic, index) for topic in topics for index in view.partitions_of(topic)]
            )

    async def wait_until_committed(self, partitions: Sequence[TopicPartition]) -> None:
        """Wait until the application has processed every record that the partitions now hold.

        This includes records in open transactions.
        """
        ranges = await find_offset_ranges(self._cluster, partitions)
        ends = {partition: offset_range.end for partition, offset_range in ranges.items()}

        behind: dict[TopicPartition, StalledPosition] = {}
        delay_s = _FIRST_DELAY_S
        while ends:
            committed = await self._cluster.call(fetch_offsets(self._topology.application_id, list(ends)))
            for partition, end in list(ends.items()):
                start, present_end = ranges[partition][1:]  # records can expire, and topics can be replaced
                commit = committed.get(partition, CommittedOffset(0))
                position = max(start, commit.offset)
                offset = position if position < min(end, present_end) else None
                if offset is None and (held_ms := self._held_ms_of(commit)) > self._due_ms:
                    self.held_ms = min(self.held_ms, held_ms)
                    del ends[partition]
                    self.moves += partition in behind
                elif partition not in behind or behind[partition].offset != offset:
                    self.moves += 1
                    behind[partition] = StalledPosition(asyncio.get_running_loop().time(), partition, offset)

            self.standstill = min((behind[partition] for partition in ends), default=None)
            if ends:
                await asyncio.sleep(delay_s)
                if (delay_s := min(1.5 * delay_s, _DELAY_S_MAX)) == _DELAY_S_MAX:
                    ranges = await find_offset_ranges(self._cluster, ends)

    def _held_ms_of(self, commit: CommittedOffset) -> int:
        return decode_metadata([commit.metadata]).held_ms_for(self._topics)


async def retry_check(check: Callable[[], Awaitable[Result]]) -> Result:
    """Run a check and return its result, starting over after any broker error."""
    while True:
        try:
            return await check()
        except KafkaError as error:
            _log.warning(
                "Can't determine how far the application has processed its inputs. Retrying: %s", error
            )
            await asyncio.sleep(_DELAY_S_MAX)
