"""Merges partitions from one or more topics by timestamp, preserving the order within each partition.

Each partition is ranked by the timestamp of its next match, or by an estimate if that match hasn't been
fetched yet. A match is only returned when its partition ranks first, which ensures that no other partition
still holds an earlier match.
"""

import heapq
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import Final, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.overview.records.scanning.chunks import weight
from ottla.overview.records.scanning.leaders import bytes_per_partition
from ottla.overview.records.scanning.step_budget import StepBudget
from ottla.overview.records.scanning.topic_scan import TopicScan

_PARTITIONS_PER_ROUND: Final = 64


class _Rank(NamedTuple):
    """A partition's sort key in the merge. The lowest rank is read first."""

    time: float
    topic: str
    partition: int


async def merge_step(
    scans: Mapping[str, TopicScan],
    limit: int,
    guard: Callable[[str], AbstractContextManager[object]] = nullcontext,
) -> list[RawRecord]:
    """Return up to `limit` matches, or fewer if the step runs out of time or memory.

    Args:
        guard: A context manager that wraps each fetch from a topic. If it suppresses an error, it must also
            remove that topic's scan.
    """
    budget = StepBudget(sum(weight(chunk.hits) for scan in scans.values() for chunk in scan.chunks.values()))
    matches: list[RawRecord] = []
    while True:
        queue = _pop_matches(scans, matches, limit)
        if budget.is_full:
            for scan in scans.values():
                scan.chunks.clear()
        if not queue or len(matches) >= limit or budget.is_full:
            return matches

        # Don't end the step during a retry: the next scan would count failures from zero, and might never
        # give up.
        if budget.is_late and not scans[queue[0].topic].is_retrying:
            return matches

        due = _due_partitions(scans, queue)
        bytes_max = bytes_per_partition(sum(map(len, due.values())))
        for topic, partitions in due.items():
            with guard(topic):
                await scans[topic].load(partitions, bytes_max, budget)
            if budget.is_exceeded:
                break


def _pop_matches(scans: Mapping[str, TopicScan], found: list[RawRecord], limit: int) -> list[_Rank]:
    """Move matches to `found` in merge order, and return a heap of the unfinished partitions."""
    queue = [
        _rank(scan, partition)
        for scan in scans.values()
        for partition, unread in scan.cursor.ranges.items()
        if unread.size
    ]
    heapq.heapify(queue)

    while queue and _is_loaded(scans, queue[0]) and len(found) < limit:
        _, topic, partition = heapq.heappop(queue)
        scan = scans[topic]
        found.append(scan.pop(partition))
        if scan.cursor.ranges[partition].size:
            heapq.heappush(queue, _rank(scan, partition))
    return queue


def _due_partitions(scans: Mapping[str, TopicScan], queue: list[_Rank]) -> dict[str, list[int]]:
    """Return the partitions to fetch next, by topic, with the most urgent first."""
    count = 1 if scans[queue[0].topic].fetches_alone else _PARTITIONS_PER_ROUND
    due: dict[str, list[int]] = {}
    for _, topic, partition in heapq.nsmallest(
        count, (rank for rank in queue if not _is_loaded(scans, rank))
    ):
        if topic not in due or not scans[topic].fetches_alone:
            due.setdefault(topic, []).append(partition)
    return due


def _is_loaded(scans: Mapping[str, TopicScan], rank: _Rank) -> bool:
    return rank.partition in scans[rank.topic].chunks


def _rank(scan: TopicScan, partition: int) -> _Rank:
    topic = scan.leaders.topic.name
    time_ms = scan.cursor.ranges[partition].next_ms
    if time_ms is None:
        return _Rank(float("-inf"), topic, partition)
    return _Rank(-time_ms if scan.cursor.is_backwards else time_ms, topic, partition)
