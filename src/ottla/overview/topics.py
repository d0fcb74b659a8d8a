"""Fetches each topic's record counts, sizes and problems."""

import asyncio
import difflib
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ottla.client.administering.topic_descriptions import fetch_topic_descriptions
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.admin.topics import DescribedPartition, list_topics
from ottla.overview.brokers import Brokers, fetch_leader_offsets, probe_brokers
from ottla.overview.disks import Disk, fetch_disks
from ottla.overview.findings import NotFound, Suggestion
from ottla.overview.tiering.copies import RemoteCopies
from ottla.overview.tiering.tiers import Tier, fetch_tiers
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC, is_internal


class PartitionState(NamedTuple):
    """A partition's state. The offsets and size are None if the leader is missing or not responding."""

    topic_partition: TopicPartition
    described: DescribedPartition
    start: int | None
    end: int | None
    size: int | None
    """The size of the leader's local log, in bytes."""
    tier: Tier | None = None
    """The tiered storage state, or None if the partition isn't tiered or the user isn't allowed to check."""

    @property
    def remote_size(self) -> int | None:
        return self.tier.size if self.tier else None

    @property
    def records(self) -> int | None:
        """The number of offsets. Compaction and transaction markers can make the real record count lower."""
        return None if self.start is None or self.end is None else self.end - self.start

    @property
    def problem(self) -> str:
        if self.described.leader is None:
            return "offline"
        missing = len(self.described.replicas) - len(self.described.isr)
        return f"{missing} not in sync" if missing else ""


class TopicsState(NamedTuple):
    """The state of all topics, or of the one that was requested."""

    bootstrap: str
    """The broker addresses, formatted for `--bootstrap-server`."""
    partitions: dict[str, list[PartitionState]]
    is_one: bool
    kept_bytes: int | None = None
    """The one topic's entry in `DefaultWeek.kept_bytes`, if it was fetched."""


async def fetch_topics(cluster: Cluster, name: str | None, copies: RemoteCopies | None = None) -> TopicsState:
    """Fetch the state of all topics, or just one. Pass `copies` to include tiered storage.

    Raises ApiError, CallTimedOut or NotFound.
    """
    brokers = await probe_brokers(cluster)
    names = sorted(topic.name for topic in await cluster.call(list_topics()))
    if name is not None and name not in names:
        raise _not_found(name, names, cluster.address)

    described = await fetch_topic_descriptions(cluster, names if name is None else [name])
    partitions = {
        TopicPartition(topic.name, partition.partition): partition
        for topic in described
        for partition in topic.partitions
    }

    disks = await fetch_disks(cluster, brokers.responding)
    states = await fetch_partition_states(
        cluster, brokers, partitions, disks, copies if REMOTE_LOG_METADATA_TOPIC in names else None
    )
    return TopicsState(cluster.address, states, is_one=name is not None)


async def fetch_partition_states(
    cluster: Cluster,
    brokers: Brokers,
    partitions: Mapping[TopicPartition, DescribedPartition],
    disks: Iterable[Disk],
    copies: RemoteCopies | None,
) -> dict[str, list[PartitionState]]:
    """Add offsets and sizes to partitions, and group them by topic. Pass `copies` to add their tiers."""
    await cluster.refresh({name.topic for name in partitions})
    starts, ends = await asyncio.gather(
        *(fetch_leader_offsets(cluster, brokers, partitions, time) for time in (EARLIEST, LATEST))
    )
    replica_sizes: dict[tuple[int | None, TopicPartition], int] = {
        (disk.broker, name): size for disk in disks for name, size in disk.sizes.items()
    }
    sizes = {
        topic_partition: replica_sizes.get((partition.leader, topic_partition))
        for topic_partition, partition in partitions.items()
    }
    tiers = await fetch_tiers(cluster, brokers, copies, sizes) if copies else {}

    states: dict[str, list[PartitionState]] = {}
    for topic_partition, partition in sorted(partitions.items()):
        states.setdefault(topic_partition.topic, []).append(
            PartitionState(
                topic_partition,
                partition,
                starts.get(topic_partition),
                ends.get(topic_partition),
                sizes[topic_partition],
                tiers.get(topic_partition),
            )
        )
    return states


def create_command(bootstrap: str, name: str) -> tuple[str, ...]:
    """Return the `ottla` arguments for creating a topic."""
    return "topics", "create", name, bootstrap


def _not_found(name: str, names: list[str], bootstrap: str) -> NotFound:
    if is_internal(name):
        return NotFound(f"There is no topic {name}.", Suggestion("The brokers create it on first use."))
    near = difflib.get_close_matches(name, names, n=1)
    return NotFound(
        f"There is no topic {name}.",
        Suggestion(f"Did you mean {near[0]}?") if near else Suggestion("To list all:", ("topics", bootstrap)),
        Suggestion("To create it:", create_command(bootstrap, name)),
    )
