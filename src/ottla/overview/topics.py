"""The state of topics: records, sizes and problems."""

import difflib
from typing import NamedTuple

from ottla.client.cluster import Cluster
from ottla.client.core.admin.log_dirs import describe_log_dirs
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.admin.topics import DescribedPartition, list_topics
from ottla.client.offsets import find_offsets
from ottla.client.topic_descriptions import described_topics
from ottla.overview.findings import NotFound, Suggestion
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition


class PartitionState(NamedTuple):
    """A partition. Offsets and size are None if there is no leader or if it does not respond."""

    topic_partition: TopicPartition
    described: DescribedPartition
    start: int | None
    end: int | None
    size: int | None
    """Size of the leader's log in bytes."""

    @property
    def records(self) -> int | None:
        """Number of offsets, which may be higher than that of records after compaction or transactions."""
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


async def fetch_topics(cluster: Cluster, name: str | None) -> TopicsState:
    """Get the state of all topics, or of one. Raises ApiError, CallTimedOut, NotFound."""
    names = sorted(topic.name for topic in await cluster.call(list_topics()))
    if name is not None and name not in names:
        raise _not_found(name, names, cluster.address)
    described = await described_topics(cluster, names if name is None else [name])
    partitions = {
        TopicPartition(topic.name, each.partition): each for topic in described for each in topic.partitions
    }
    starts, ends = [await _offsets(cluster, partitions, time) for time in (EARLIEST, LATEST)]
    sizes = await _sizes(cluster, partitions)
    found: dict[str, list[PartitionState]] = {each: [] for each in names if name in (None, each)}
    for at, each in sorted(partitions.items()):
        found[at.topic].append(PartitionState(at, each, starts.get(at), ends.get(at), sizes.get(at)))
    return TopicsState(cluster.address, found, is_one=name is not None)


def create_command(bootstrap: str, name: str) -> tuple[str, ...]:
    """Return the arguments of the `ottla` command that creates a topic."""
    return "topics", "--bootstrap-server", bootstrap, "--create", "--topic", name


def _not_found(name: str, names: list[str], bootstrap: str) -> NotFound:
    near = difflib.get_close_matches(name, names, n=1)
    return NotFound(
        f"There is no topic {name}.",
        Suggestion(f"Did you mean {near[0]}?") if near else Suggestion("To list all:", ("topics", bootstrap)),
        Suggestion("To create it:", create_command(bootstrap, name)),
    )


async def _offsets(
    cluster: Cluster, partitions: dict[TopicPartition, DescribedPartition], time: int
) -> dict[TopicPartition, int]:
    led = {name: time for name, each in partitions.items() if each.leader is not None}
    found = (await find_offsets(cluster, led)).results if led else {}
    return {name: each.offset for name, each in found.items() if each.error is ErrorCode.NONE}


async def _sizes(
    cluster: Cluster, partitions: dict[TopicPartition, DescribedPartition]
) -> dict[TopicPartition, int]:
    led: dict[int, list[TopicPartition]] = {}
    for name, each in partitions.items():
        if each.leader is not None:
            led.setdefault(each.leader, []).append(name)
    described = await cluster.call_all(describe_log_dirs(*each) for each in led.items())
    return {
        name: replica.size
        for directories in described
        for directory in directories
        for name, replica in directory.replicas.items()
        if not replica.is_future
    }
