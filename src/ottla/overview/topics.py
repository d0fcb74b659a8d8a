"""The state of topics: records, sizes and problems."""

import asyncio
import difflib
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ottla.client.administering.topic_descriptions import described_topics
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.admin.topics import DescribedPartition, list_topics
from ottla.overview.brokers import Brokers, known_offsets, probe_brokers
from ottla.overview.disks import Disk, fetch_disks
from ottla.overview.findings import NotFound, Suggestion
from ottla.overview.tiering.copies import RemoteCopies
from ottla.overview.tiering.tiers import Tier, fetch_tiers
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC, is_internal


class PartitionState(NamedTuple):
    """A partition. Offsets and size are None if there is no leader or if it does not respond."""

    topic_partition: TopicPartition
    described: DescribedPartition
    start: int | None
    end: int | None
    size: int | None
    """Size of the leader's local log in bytes."""
    tier: Tier | None = None
    """None if the partition is not tiered, or the user may not see that."""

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
    """All topics, or the requested one."""

    bootstrap: str
    """Addresses of brokers, as `--bootstrap-server` takes them."""
    partitions: dict[str, list[PartitionState]]
    is_one: bool


async def fetch_topics(cluster: Cluster, name: str | None, copies: RemoteCopies | None = None) -> TopicsState:
    """Get the state of all topics, or of one, and with `copies` also of their tiers.

    Raises ApiError, CallTimedOut, NotFound.
    """
    brokers = await probe_brokers(cluster)
    names = sorted(topic.name for topic in await cluster.call(list_topics()))
    if name is not None and name not in names:
        raise _not_found(name, names, cluster.address)
    described = await described_topics(cluster, names if name is None else [name])
    partitions = {
        TopicPartition(topic.name, partition.partition): partition
        for topic in described
        for partition in topic.partitions
    }
    disks = await fetch_disks(cluster, brokers.responding)
    found = await by_topic(
        cluster, brokers, partitions, disks, copies if REMOTE_LOG_METADATA_TOPIC in names else None
    )
    return TopicsState(cluster.address, found, is_one=name is not None)


async def by_topic(
    cluster: Cluster,
    brokers: Brokers,
    partitions: Mapping[TopicPartition, DescribedPartition],
    disks: Iterable[Disk],
    copies: RemoteCopies | None,
) -> dict[str, list[PartitionState]]:
    """Add offsets and sizes to partitions, and sort them. With `copies`, also add their tiers."""
    await cluster.refresh({name.topic for name in partitions})
    starts, ends = await asyncio.gather(
        *(known_offsets(cluster, brokers, partitions, time) for time in (EARLIEST, LATEST))
    )
    of_replicas: dict[tuple[int | None, TopicPartition], int] = {
        (disk.broker, name): size for disk in disks for name, size in disk.sizes.items()
    }
    sizes = {at: of_replicas.get((partition.leader, at)) for at, partition in partitions.items()}
    tiers = await fetch_tiers(cluster, brokers, copies, sizes) if copies else {}
    found: dict[str, list[PartitionState]] = {}
    for at, partition in sorted(partitions.items()):
        found.setdefault(at.topic, []).append(
            PartitionState(at, partition, starts.get(at), ends.get(at), sizes[at], tiers.get(at))
        )
    return found


def create_command(bootstrap: str, name: str) -> tuple[str, ...]:
    """Return the arguments of the `ottla` command that creates a topic."""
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
