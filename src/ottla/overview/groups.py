"""Finds out which partitions the members of groups read, and how far behind they are."""

import asyncio
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ottla.client.cluster import Cluster
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.admin.groups import GroupListing, GroupType, NotAConsumerGroup
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.admin.record_times import record_time
from ottla.client.core.admin.share_groups import describe_share_group, fetch_share_offsets
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.client.core.cluster_view import NO_LEADER
from ottla.client.groups import all_groups, described_group
from ottla.client.offsets import find_offsets
from ottla.client.ports import wall_ms
from ottla.overview.findings import NotFound, Suggestion
from ottla.protocol.errors import ErrorCode, KafkaError
from ottla.protocol.ids import TopicPartition


class Reader(NamedTuple):
    """A member that reads a partition."""

    member_id: str
    client_id: str
    host: str


class Progress(NamedTuple):
    """Progress of a group in a partition. Numbers are None if unknown."""

    committed: int | None
    end: int | None
    lag: int | None
    """Number of records that are not processed yet."""
    readers: tuple[Reader, ...]
    behind_ms: int | None = None
    """The age of the first record that is not processed yet."""


class Membership(NamedTuple):
    """The members of a group, and the readers of each partition."""

    members: tuple[str, ...]
    readers: Mapping[TopicPartition, tuple[Reader, ...]]


class Position(NamedTuple):
    """Offset of the first unprocessed record. `lag` is None if it follows from the end of the log."""

    offset: int
    lag: int | None = None


class GroupProgress(NamedTuple):
    """A group. `members` is None if it has no partitions, like that of Connect workers."""

    listing: GroupListing
    members: tuple[str, ...] | None
    partitions: Mapping[TopicPartition, Progress]
    unowned: int = 0
    """Number of partitions that no member reads, although members read other partitions of their topic."""

    @property
    def lag(self) -> int | None:
        known = [each.lag for each in self.partitions.values() if each.lag is not None]
        return sum(known) if known else None


class GroupsState(NamedTuple):
    """All groups, or the requested one."""

    groups: list[GroupProgress]
    is_one: bool
    now_ms: int


async def fetch_groups(cluster: Cluster, name: str | None) -> GroupsState:
    """Get the state of all groups, or of one. Raises ApiError, CallTimedOut, NotFound."""
    listed = sorted(await all_groups(cluster))
    wanted = [each for each in listed if name in (None, each.id)]
    if name is not None and not wanted:
        raise NotFound(f"There is no group {name}.", Suggestion("To list all:", ("groups", cluster.address)))
    groups = [await _fetch_group(cluster, each) for each in wanted]
    now_ms = wall_ms()
    if name is not None:
        groups = [await _with_delays(cluster, each, now_ms) for each in groups]
    return GroupsState(groups, name is not None, now_ms)


async def _fetch_group(cluster: Cluster, listing: GroupListing) -> GroupProgress:
    fetch_members = {GroupType.STREAMS: _streams_members, GroupType.SHARE: _share_members}
    try:
        members, readers = await fetch_members.get(listing.type, _consumers)(cluster, listing.id)
    except NotAConsumerGroup:
        return GroupProgress(listing, None, {})
    positions = await _positions(cluster, listing)
    view = await cluster.refresh({name.topic for name in (*positions, *readers)})
    read = {
        TopicPartition(topic, number)
        for topic in {name.topic for name in readers}
        for number in view.partitions_of(topic)
    }
    unowned = read - readers.keys()
    names = positions.keys() | readers.keys() | unowned
    ends = await _offsets(cluster, names, LATEST)
    starts = await _offsets(cluster, unowned - positions.keys(), EARLIEST)
    partitions = {
        name: _progress(positions.get(name), ends.get(name), readers.get(name, ())) for name in sorted(names)
    }
    for name in starts.keys() & ends.keys():
        partitions[name] = partitions[name]._replace(lag=ends[name] - starts[name])
    return GroupProgress(listing, members, partitions, len(unowned))


def _progress(position: Position | None, end: int | None, readers: tuple[Reader, ...]) -> Progress:
    if position is None:
        return Progress(None, end, None, readers)
    lag = position.lag
    if lag is None and end is not None:
        lag = max(0, end - position.offset)
    return Progress(position.offset, end, lag, readers)


async def _positions(cluster: Cluster, listing: GroupListing) -> dict[TopicPartition, Position]:
    if listing.type is GroupType.SHARE:
        started = await cluster.call(fetch_share_offsets(listing.id))
        return {
            name: Position(each.start_offset, each.lag) for name, each in started.items() if each is not None
        }
    committed = await cluster.call(fetch_offsets(listing.id, None))
    return {name: Position(each.offset) for name, each in committed.items()}


async def _consumers(cluster: Cluster, group: str) -> Membership:
    members = (await described_group(cluster, group)).members
    readers = {
        name: (Reader(each.id, each.client_id, each.host),) for each in members for name in each.assignment
    }
    return Membership(tuple(each.id for each in members), readers)


async def _share_members(cluster: Cluster, group: str) -> Membership:
    """Several members can read a partition."""
    members = (await cluster.call(describe_share_group(group))).members
    readers = dict[TopicPartition, tuple[Reader, ...]]()
    for member in members:
        for name in member.assignment:
            readers[name] = (*readers.get(name, ()), Reader(member.id, member.client_id, member.host))
    return Membership(tuple(each.id for each in members), readers)


async def _streams_members(cluster: Cluster, group: str) -> Membership:
    """A member reads the source topics of its active tasks."""
    described = await cluster.call(describe_streams_group(group))
    sources = {each.id: [*each.source_topics, *each.repartition_topics] for each in described.subtopologies}
    readers = {
        TopicPartition(topic, number): (Reader(member.id, member.client_id, member.host),)
        for member in described.members
        for subtopology, numbers in member.tasks.active.items()
        for topic in sources.get(subtopology, ())
        for number in numbers
    }
    return Membership(tuple(each.id for each in described.members), readers)


async def _offsets(
    cluster: Cluster, partitions: Iterable[TopicPartition], timestamp: int
) -> dict[TopicPartition, int]:
    led = {partition: timestamp for partition in partitions if cluster.view.leader(partition) != NO_LEADER}
    found = (await find_offsets(cluster, led)).results if led else {}
    return {
        topic_partition: each.offset
        for topic_partition, each in found.items()
        if each.error is ErrorCode.NONE
    }


async def _with_delays(cluster: Cluster, group: GroupProgress, now_ms: int) -> GroupProgress:
    """Add how long the first record of each partition has waited."""
    delays = await asyncio.gather(
        *(_delay_ms(cluster, name, each, now_ms) for name, each in group.partitions.items())
    )
    partitions = {
        name: each._replace(behind_ms=delay_ms)
        for (name, each), delay_ms in zip(group.partitions.items(), delays, strict=True)
    }
    return group._replace(partitions=partitions)


async def _delay_ms(
    cluster: Cluster, partition: TopicPartition, progress: Progress, now_ms: int
) -> int | None:
    if not progress.lag or progress.end is None:
        return progress.lag
    first = progress.end - progress.lag  # in a share group, earlier records than this can be open
    try:
        written_ms = await cluster.call(record_time(cluster.view.leader(partition), partition, first))
    except KafkaError:  # such as OFFSET_OUT_OF_RANGE, or a topic that the user may not read
        return None
    return None if written_ms is None else max(0, now_ms - written_ms)
