"""Estimates how many records each topic has in a time range, using only offsets."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.overview.findings import NotFound
from ottla.overview.records.scanning.leaders import Leaders
from ottla.protocol.errors import AuthorizationFailed

_TOPICS_AT_ONCE: Final = 20


async def estimate_counts(
    cluster: Cluster, topics: Sequence[str], since_ms: int | None, until_ms: int | None
) -> dict[str, int | None]:
    """Estimate a count for each existing topic that the user can describe. Raises KafkaError.

    A count is None if any partition is unavailable. Compaction and transactions make it an overestimate.
    """
    await cluster.refresh(list(topics))
    silent_brokers = set[int]()
    counts = {}

    async def count(topic: str) -> None:
        with suppress(AuthorizationFailed, NotFound):  # the search itself reports these topics
            leaders = Leaders.from_view(cluster, topic, silent_brokers)
            counts[topic] = await _count(leaders, since_ms, until_ms)

    for start in range(0, len(topics), _TOPICS_AT_ONCE):
        await asyncio.gather(*map(count, topics[start : start + _TOPICS_AT_ONCE]))
    return counts


async def _count(leaders: Leaders, since_ms: int | None, until_ms: int | None) -> int | None:
    partitions = list(leaders.topic.partitions)
    ends = await leaders.offsets(partitions, LATEST)
    starts = await leaders.offsets(ends, EARLIEST if since_ms is None else since_ms)
    stops = ends if until_ms is None else await leaders.offsets(ends, until_ms)
    if min(len(starts), len(stops)) < len(partitions):
        return None

    total = 0
    for partition, end in ends.items():
        # A negative offset means that the partition has no record at or after that time.
        start, stop = (offsets[partition].offset for offsets in (starts, stops))
        if start >= 0:
            total += max(0, (end.offset if stop < 0 else stop) - start)
    return total
