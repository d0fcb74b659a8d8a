"""Merges the partitions of one or more topics by timestamp, while keeping each partition's order.

Each partition is ranked by the timestamp of its next match or, if that isn't fetched yet, by an estimate. A
match is returned only when its partition ranks first, so no other partition can still hold an earlier one.
"""

import heapq
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import Final, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.overview.records.chunks import weight
from ottla.overview.records.leaders import bytes_per_partition
from ottla.overview.records.step_budget import StepBudget
from ottla.overview.records.topic_scan import TopicScan

_PARTITIONS_PER_ROUND: Final = 64


class _Rank(NamedTuple):
    """A partition's place in the merge. The lowest is read first."""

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
        guard: Encloses each fetch from a topic. If it suppresses an error, it must remove the topic's scan.
    """
    budget = StepBudget(sum(weight(chunk.hits) for scan in scans.values() for chunk in scan.chunks.values()))
    found: list[RawRecord] = []
    while True:
        queue = _pop_matches(scans, found, limit)
        if budget.is_full:
            for scan in scans.values():
                scan.chunks.clear()
        if not queue or len(found) >= limit or budget.is_full:
            return found
        # A new scan counts failures from zero, so a step that ended during a retry might never give up.
        if budget.is_late and not scans[queue[0].topic].is_retrying:
            return found
        due = _due_partitions(scans, queue)
        bytes_max = bytes_per_partition(sum(map(len, due.values())))
        for topic, partitions in due.items():
            with guard(topic):
                await scans[topic].load(partitions, bytes_max, budget)
            if budget.is_exceeded:
                break


def _pop_matches(scans: Mapping[str, TopicScan], found: list[RawRecord], limit: int) -> list[_Rank]:
    """Append the matches whose turn has come to `found`. Returns a heap of the unfinished partitions."""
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
    for _, topic, partition in heapq.nsmallest(count, (at for at in queue if not _is_loaded(scans, at))):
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
