"""Finds partitions whose writes hang, although the metadata shows a leader and enough replicas in sync.

Records between the high watermark and the end of the leader's log wait for a follower or for an fsync.
A partition without new records shows no such sign.
"""

import asyncio
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import LATEST
from ottla.overview.brokers import Brokers, known_offsets
from ottla.overview.cluster.state import ClusterState, Writes
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition

WATCH_S: Final = 5
_INTERVAL_S: Final = 0.25


async def watch_high_watermarks(cluster: Cluster, state: ClusterState) -> Writes:
    """Wait up to `WATCH_S` until each high watermark has moved, or is at the log end in `state`.

    Leaves out partitions that have another finding. Raises ApiError, CallTimedOut.
    """
    brokers = Brokers(frozenset(state.responding), state.silent_brokers)
    watched = {name for name, found in state.partitions.items() if brokers.silent.isdisjoint(found.isr)}
    watched.difference_update(state.offline(), state.under_min_isr())
    first: dict[TopicPartition, int] = {}
    loop = asyncio.get_running_loop()
    deadline_s = loop.time() + WATCH_S
    while watched:
        is_last = loop.time() >= deadline_s
        watched = await _without_deleted(cluster, watched)
        latest = await known_offsets(cluster, brokers, sorted(watched), LATEST)
        for name, offset in latest.items():
            # A partition that has just been created or got a new leader has no known log end.
            if offset >= state.log_ends.get(name, 0) or offset != first.setdefault(name, offset):
                watched.remove(name)
        if is_last:
            return Writes(hanging=sorted(watched & latest.keys()), unknown=sorted(watched - latest.keys()))
        if watched:
            await asyncio.sleep(_INTERVAL_S)
    return Writes()


async def _without_deleted(cluster: Cluster, names: set[TopicPartition]) -> set[TopicPartition]:
    """Update the leaders in the cached metadata, and return the partitions whose topics still exist."""
    view = await cluster.refresh(sorted({name.topic for name in names}))
    existing = {
        name for name, topic in view.topics.items() if topic.error != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    }
    return {name for name in names if name.topic in existing}
