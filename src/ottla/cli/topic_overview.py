"""The overview of topics: records, sizes and problems."""

import difflib
from typing import Any, NamedTuple

from ottla.cli.kafka.topics.describe import described_topics
from ottla.cli.shared.overview.command import NotFound
from ottla.cli.shared.overview.table import Colour, Paint, size_text, table
from ottla.client.cluster import Cluster
from ottla.client.core.admin.log_dirs import describe_log_dirs
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.admin.topics import DescribedPartition, list_topics
from ottla.client.offsets import find_offsets
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.server.node.ottla_command import ottla_command


class PartitionState(NamedTuple):
    """A partition. Offsets and size are None if there is no leader or if it does not respond."""

    name: TopicPartition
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
    """All topics, or the one in the command line."""

    bootstrap: str
    """Addresses of brokers, as `--bootstrap-server` takes them."""
    partitions: dict[str, list[PartitionState]]
    is_one: bool


async def fetch_state(cluster: Cluster, name: str | None) -> TopicsState:
    """Get the state of all topics, or of one. Raises ApiError, CallTimedOut, NotFound."""
    names = sorted(topic.name for topic in await cluster.call(list_topics()))
    if name is not None and name not in names:
        raise NotFound(_not_found_text(name, names, cluster.address))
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


def _not_found_text(name: str, names: list[str], bootstrap: str) -> str:
    near = difflib.get_close_matches(name, names, n=1)
    hint = f"Did you mean {near[0]}?" if near else f"To list all: {ottla_command('topics', bootstrap)}"
    return f"There is no topic {name}. {hint}\nTo create it: {_create_command(bootstrap, name)}"


def _create_command(bootstrap: str, name: str) -> str:
    return ottla_command("topics", "--bootstrap-server", bootstrap, "--create", "--topic", name)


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


def screen(state: TopicsState, paint: Paint) -> list[str]:
    if not state.partitions:
        return [f"There are no topics yet. To create one: {_create_command(state.bootstrap, 'NAME')}"]
    return _one(state, paint) if state.is_one else _all(state, paint)


def _all(state: TopicsState, paint: Paint) -> list[str]:
    rows = [
        (
            name,
            len(partitions),
            max(len(each.described.replicas) for each in partitions),
            _sum([each.records for each in partitions]),
            _size(_sum([each.size for each in partitions])),
            paint(_problems_text(partitions), Colour.RED),
        )
        for name, partitions in state.partitions.items()
    ]
    return table(("TOPIC", "PARTITIONS", "REPLICAS", "RECORDS", "SIZE", ""), rows)


def _problems_text(partitions: list[PartitionState]) -> str:
    texts = [f"{each.name.partition}: {each.problem}" for each in partitions if each.problem]
    return ", ".join(texts[:3]) + (f" and {len(texts) - 3} more" if len(texts) > 3 else "")


def _one(state: TopicsState, paint: Paint) -> list[str]:
    [partitions] = state.partitions.values()
    rows = [
        (
            each.name.partition,
            "none" if each.described.leader is None else each.described.leader,
            _ids(each.described.replicas),
            _ids(each.described.isr),
            _shown(each.start),
            _shown(each.end),
            _size(each.size),
            paint(each.problem, Colour.RED),
        )
        for each in partitions
    ]
    return table(("PARTITION", "LEADER", "REPLICAS", "ISR", "START OFFSET", "END OFFSET", "SIZE", ""), rows)


def as_json(state: TopicsState) -> Any:
    return {
        name: [
            {
                "partition": each.name.partition,
                "leader": each.described.leader,
                "replicas": each.described.replicas,
                "isr": each.described.isr,
                "startOffset": each.start,
                "endOffset": each.end,
                "size": each.size,
            }
            for each in partitions
        ]
        for name, partitions in state.partitions.items()
    }


def _sum(amounts: list[int | None]) -> int | None:
    known = [amount for amount in amounts if amount is not None]
    return sum(known) if known else None


def _size(size: int | None) -> str:
    return "?" if size is None else size_text(size)


def _shown(offset: int | None) -> str:
    return "?" if offset is None else str(offset)


def _ids(brokers: tuple[int, ...]) -> str:
    return ",".join(map(str, brokers))
