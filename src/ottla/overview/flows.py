"""Finds out which producers write to which topics.

Only idempotent producers and Streams applications can be found, because the cluster doesn't track any others.
"""

import asyncio
from collections.abc import Collection, Iterable
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.client.core.admin.transactions import describe_producers, list_transactions
from ottla.client.runtime.ports import wall_ms
from ottla.overview.brokers import FAILURES, call_once
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition

_RECENT_MS: Final = 15 * 60_000


class Writer(NamedTuple):
    """A producer that has written recently."""

    producer_id: int
    transactional_id: str | None
    topics: frozenset[str]


class Application(NamedTuple):
    """The topics that a Streams application uses."""

    outputs: frozenset[str] = frozenset()
    """The output topics. Empty if the brokers don't store a topology description (KIP-1331)."""
    internal: frozenset[str] = frozenset()


async def fetch_writers(cluster: Cluster, topics: Collection[str]) -> list[Writer]:
    """Ask partition leaders for their recent producers, skipping topics that the user can't read."""
    led: dict[int, list[TopicPartition]] = {node: [] for node in cluster.view.nodes}
    for name in (
        TopicPartition(topic, number) for topic in topics for number in cluster.view.partitions_of(topic)
    ):
        led.get(cluster.view.leader(name), []).append(name)

    written: dict[int, set[str]] = {}
    for pairs in await asyncio.gather(*(_recent_writes(cluster, *entry) for entry in led.items())):
        for producer_id, topic in pairs:
            written.setdefault(producer_id, set()).add(topic)

    listed = await asyncio.gather(*(_transactional_ids(cluster, node, written) for node in led if written))
    names = {producer_id: name for node_ids in listed for producer_id, name in node_ids.items()}
    return [
        Writer(producer_id, names.get(producer_id), frozenset(written[producer_id]))
        for producer_id in sorted(written)
    ]


async def fetch_application(cluster: Cluster, group: str) -> Application:
    for with_description in (True, False):
        try:
            described = await call_once(
                cluster, describe_streams_group(group, with_description=with_description)
            )
        except FAILURES:
            continue

        internal = {
            name
            for subtopology in described.subtopologies
            for name in (*subtopology.repartition_topics, *subtopology.changelog_topics)
        }
        parts = [] if described.description is None else described.description.subtopologies
        sinks = {node.sink_topic for part in parts for node in part.nodes if node.sink_topic}
        return Application(frozenset(sinks - internal), frozenset(internal))
    return Application()


async def _recent_writes(
    cluster: Cluster, node: int, partitions: Iterable[TopicPartition]
) -> list[tuple[int, str]]:
    try:
        by_partition = await call_once(cluster, describe_producers(node, partitions))
    except FAILURES:
        return []

    since_ms = wall_ms() - _RECENT_MS
    return [
        (active.producer.id, name.topic)
        for name, producers in by_partition.items()
        if not isinstance(producers, ApiError)
        for active in producers
        if active.last_timestamp >= since_ms
    ]


async def _transactional_ids(cluster: Cluster, node: int, producer_ids: Iterable[int]) -> dict[int, str]:
    try:
        listed = await call_once(cluster, list_transactions(node, producer_ids=producer_ids))
    except FAILURES:
        return {}
    return {listing.producer_id: listing.transactional_id for listing in listed}
