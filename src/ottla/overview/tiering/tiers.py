"""Reports how much of each partition is in tiered storage, and whether its uploads are behind."""

import asyncio
from collections.abc import Mapping
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import EARLIEST_LOCAL, list_offsets
from ottla.client.core.call import Call
from ottla.client.runtime.ports import wall_ms
from ottla.overview.brokers import Brokers, call_or_none
from ottla.overview.cluster.fetching import fetch_topic_configs
from ottla.overview.tiering.copies import PartitionCopies, RemoteCopies
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.list_offsets_response import ListOffsetsResponse

STALLED_MS: Final = 10 * 60_000
"""Uploads count as behind once the leader has been trying for this long without finishing a copy."""
_BACKLOG_SEGMENTS: Final = 3
_BACKLOG_BYTES_MIN: Final = 2**30
"""The smallest backlog that counts as behind. Small segments pile up between a leader's upload rounds, even
if the store is fast."""
_ENABLE: Final = "remote.storage.enable"
_COPY_DISABLE: Final = "remote.log.copy.disable"
_LAG_MS: Final = "remote.copy.lag.ms"
_LAG_BYTES: Final = "remote.copy.lag.bytes"
_SEGMENT_BYTES: Final = "segment.bytes"


class Tier(NamedTuple):
    """The remote part of a tiered partition. Unknown values are None."""

    size: int | None = None
    """The total size of the remote segments, in bytes. The newest ones may also still be on local disk."""
    local_start: int | None = None
    """The first offset on the leader's disk."""
    is_behind: bool = False
    is_unreadable: bool = False
    """Whether the leader has found remote data that it can't read. Apache Kafka doesn't check for this."""


async def fetch_tiers(
    cluster: Cluster, brokers: Brokers, copies: RemoteCopies, sizes: Mapping[TopicPartition, int | None]
) -> dict[TopicPartition, Tier]:
    """Return the remote state of each tiered partition in `sizes`.

    `sizes` maps each partition to its local size.
    """
    names = _ENABLE, _COPY_DISABLE, _LAG_MS, _LAG_BYTES, _SEGMENT_BYTES
    configs = await fetch_topic_configs(cluster, sorted({name.topic for name in sizes}), names)
    tiered = [name for name in sizes if configs.get(name.topic, {}).get(_ENABLE) == "true"]

    tiers = dict.fromkeys(tiered, Tier())
    for leader_tiers in await asyncio.gather(
        *(_ask_leader(cluster, leader, tiered) for leader in brokers.responding)
    ):
        tiers |= leader_tiers

    is_current = bool(tiered) and await copies.catch_up(cluster)
    for name, tier in tiers.items():
        if is_current and (topic := cluster.view.topics.get(name.topic)):
            partition_copies = copies.of(topic.id, name.partition)
            is_late = tier.local_start is not None and is_behind(
                partition_copies,
                configs[name.topic],
                tier.local_start,
                local_size=sizes[name] or 0,
                now_ms=wall_ms(),
            )
            tiers[name] = tier._replace(size=partition_copies.bytes_from(0), is_behind=is_late)
    return tiers


async def _ask_leader(
    cluster: Cluster, leader: int, partitions: list[TopicPartition]
) -> dict[TopicPartition, Tier]:
    """Ask a broker for the tiered state of those `partitions` for which it is the leader."""
    led = {name: EARLIEST_LOCAL for name in partitions if cluster.view.leader(name) == leader}
    if not led:
        return {}
    call = list_offsets(leader, led, includes_history_check=True)
    return await call_or_none(cluster, Call(call.name, call.to, call.request, _tiers_in)) or {}


def _tiers_in(response: ListOffsetsResponse) -> dict[TopicPartition, Tier]:
    return {
        TopicPartition(topic.name, partition.partition_index): Tier(
            local_start=partition.offset, is_unreadable=partition.has_unreadable_history
        )
        for topic in response.topics
        for partition in topic.partitions
        if not partition.error_code
    }


def is_behind(
    copies: PartitionCopies, config: Mapping[str, str], local_start: int, *, local_size: int, now_ms: int
) -> bool:
    """Return whether uploads are failing, or aren't keeping up with producers.

    An upload delay that is configured on the topic (KIP-1241) doesn't count. If that delay is only
    time-based, there is no known limit on the backlog, so only failures count.
    """
    if config.get(_COPY_DISABLE) == "true":
        return False

    since_ms = copies.trying_since_ms
    if since_ms is not None and now_ms - since_ms >= STALLED_MS and copies.tried_offset >= local_start:
        return True

    lag_bytes = int(config.get(_LAG_BYTES, -1)) if int(config.get(_LAG_MS, 0)) else 0
    backlog_max = lag_bytes + max(_BACKLOG_BYTES_MIN, _BACKLOG_SEGMENTS * int(config[_SEGMENT_BYTES]))
    return lag_bytes >= 0 and local_size - copies.bytes_from(local_start) > backlog_max
