"""Finds partitions whose writes are hanging despite having a leader and enough in-sync replicas.

Records between the high watermark and the leader's log end are waiting for a follower or an fsync, so a high
watermark that stays below the log end reveals the problem. This can't be detected in a partition that isn't
receiving records.
"""

import asyncio
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import LATEST
from ottla.overview.brokers import Brokers, fetch_leader_offsets
from ottla.overview.cluster.state import ClusterState, Writes
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition

WATCH_S: Final = 5
_INTERVAL_S: Final = 0.25


async def watch_high_watermarks(cluster: Cluster, state: ClusterState) -> Writes:
    """Wait up to `WATCH_S` for each high watermark to advance, or to reach the log end in `state`.

    Partitions that already have another finding are skipped. Raises ApiError or CallTimedOut.
    """
    brokers = Brokers(frozenset(state.responding), state.silent_brokers)
    watched = {
        name for name, partition in state.partitions.items() if brokers.silent.isdisjoint(partition.isr)
    }
    watched.difference_update(state.offline(), state.under_min_isr())

    first: dict[TopicPartition, int] = {}
    loop = asyncio.get_running_loop()
    deadline_s = loop.time() + WATCH_S
    while watched:
        is_last = loop.time() >= deadline_s
        watched = await _without_deleted(cluster, watched)
        latest = await fetch_leader_offsets(cluster, brokers, sorted(watched), LATEST)
        for name, offset in latest.items():
            # The log end is unknown if the partition was just created or has a new leader.
            if offset >= state.log_ends.get(name, 0) or offset != first.setdefault(name, offset):
                watched.remove(name)

        if is_last:
            return Writes(hanging=sorted(watched & latest.keys()), unknown=sorted(watched - latest.keys()))
        if watched:
            await asyncio.sleep(_INTERVAL_S)
    return Writes()


async def _without_deleted(cluster: Cluster, names: set[TopicPartition]) -> set[TopicPartition]:
    """Refresh the cached leaders, and return the partitions whose topics still exist."""
    view = await cluster.refresh(sorted({name.topic for name in names}))
    existing = {
        name for name, topic in view.topics.items() if topic.error != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    }
    return {name for name in names if name.topic in existing}
