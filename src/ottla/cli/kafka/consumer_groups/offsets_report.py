"""Formats the table of a group's committed offsets and lag."""

from collections.abc import Iterable
from dataclasses import dataclass

from ottla.cli.java.exceptions import runtime_failure
from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import CommittedOffset, fetch_offsets
from ottla.client.core.admin.groups import DescribedGroup
from ottla.client.core.admin.offsets import LATEST
from ottla.client.core.cluster_view import NO_LEADER
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_MISSING = "-"
_WIDTH_MIN = 15


@dataclass(frozen=True, slots=True)
class _Row:
    partition: TopicPartition
    committed: CommittedOffset | None
    end: int | None
    consumer: str
    host: str
    client: str

    def cells(self, group: str, *, verbose: bool) -> tuple[str, ...]:
        offset = None if self.committed is None else self.committed.offset
        lag = None if offset is None or self.end is None else self.end - offset
        epoch = None if self.committed is None else self.committed.leader_epoch
        return (
            group,
            self.partition.topic,
            str(self.partition.partition),
            *([_or_dash(None if epoch == -1 else epoch)] if verbose else []),
            _or_dash(offset),
            _or_dash(self.end),
            _or_dash(lag),
            self.consumer,
            self.host,
            self.client,
        )


async def offsets_report(
    cluster: Cluster, group: DescribedGroup, timeout_ms: int, *, verbose: bool
) -> tuple[int, str]:
    """Return the row count and the formatted table."""
    try:
        committed = await cluster.call(fetch_offsets(group.id, None), timeout_ms)
        rows = await _rows(cluster, group, committed, timeout_ms)
    except (ApiError, CallTimedOut) as error:
        raise runtime_failure(error) from error

    titles = ["GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG"]
    titles += ["CONSUMER-ID", "HOST", "CLIENT-ID"]
    if verbose:
        titles.insert(3, "LEADER-EPOCH")
    table = [tuple(titles), *(row.cells(group.id, verbose=verbose) for row in rows)]

    widths = [_width(cells[column] for cells in table[1:]) for column in range(len(titles))]
    widths[2] = 10
    lines = ["\n" + " ".join(_padded(cells, widths)) for cells in table]
    return len(rows), "".join(lines) + "\n"


async def _rows(
    cluster: Cluster,
    group: DescribedGroup,
    committed: dict[TopicPartition, CommittedOffset],
    timeout_ms: int,
) -> list[_Row]:
    assigned = {name for member in group.members for name in member.assignment}
    ends = await _log_ends(cluster, {*assigned, *committed}, timeout_ms)

    rows = []
    for member in sorted(group.members, key=lambda member: -len(member.assignment)):
        for name in sorted(set(member.assignment)):
            holder = (member.id, member.host, member.client_id)
            rows.append(_Row(name, committed.get(name), ends.get(name), *holder))

    unassigned = sorted(set(committed) - assigned)
    return rows + [
        _Row(name, committed[name], ends.get(name), _MISSING, _MISSING, _MISSING) for name in unassigned
    ]


async def _log_ends(
    cluster: Cluster, partitions: set[TopicPartition], timeout_ms: int
) -> dict[TopicPartition, int]:
    """Return each partition's log end offset, skipping partitions that have no leader.

    Raises:
        ApiError: If a topic doesn't exist.
    """
    if not partitions:
        return {}

    topics = {topic_partition.topic for topic_partition in partitions}
    view = await cluster.refresh(topics)
    for topic in topics:
        if topic in view.topics and view.topics[topic].error:
            raise ApiError(ErrorCode(view.topics[topic].error))

    led = {
        topic_partition: LATEST for topic_partition in partitions if view.leader(topic_partition) != NO_LEADER
    }
    results = (await find_offsets(cluster, led, timeout_ms=timeout_ms)).complete()
    return {topic_partition: result.offset for topic_partition, result in results.items()}


def _width(cells: Iterable[str]) -> int:
    return max(_WIDTH_MIN, *(len(cell) for cell in cells), 0)


def _padded(cells: tuple[str, ...], widths: list[int]) -> list[str]:
    """Pad all cells except the last one."""
    return [f"{cell:{width}}" for cell, width in zip(cells[:-1], widths, strict=False)] + [cells[-1]]


def _or_dash(value: int | None) -> str:
    return _MISSING if value is None else str(value)
