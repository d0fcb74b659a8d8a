"""Reports which partitions each group's members are reading, and how far behind they are."""

import asyncio
from collections.abc import Iterable, Mapping
from math import inf
from typing import Final, NamedTuple

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupListing, GroupState, GroupType
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.admin.single_record import fetch_record_at
from ottla.client.core.cluster_view import ClusterView
from ottla.client.dead_letters.reader_entries import WaitReport
from ottla.client.runtime.ports import wall_ms
from ottla.overview.brokers import FAILURES, Brokers, call_once, fetch_leader_offsets, probe_brokers
from ottla.overview.findings import NotFound, Suggestion
from ottla.overview.group_coordinator import CoordinatedGroup, Member, Position, groups_of
from ottla.overview.text import Text
from ottla.protocol.errors import ApiError, AuthorizationFailed, KafkaError
from ottla.protocol.ids import TopicPartition

OFFSETS_TOPIC: Final = "__consumer_offsets"
LATE_MS: Final = 60_000
"""How long a record can wait before it counts as late. Streams applications only commit every 30 seconds."""
_DELAYS_S: Final = 0.5
"""Time budget for reading the timestamps of waiting records. Partitions with the largest lag come first."""
_FETCHES_MAX: Final = 5
"""The maximum number of fetches per isolation level when looking for a timestamp.

Each fetch skips transaction markers up to the end of a segment.
"""


class RecordTime(NamedTuple):
    """The next record's timestamp, or None if only transaction markers and aborted records remain."""

    written_ms: int | None
    is_final: bool
    """False if the result could still change when a new record or an abort marker is appended."""


class PartitionProgress(NamedTuple):
    """A group's progress in one partition. Unknown values are None."""

    committed: int | None
    end: int | None
    lag: int | None
    """The number of records that haven't been processed yet."""
    readers: tuple[Member, ...]
    behind_ms: int | None = None
    """The age of the first unprocessed record."""
    start: int | None = None
    """The log start offset, which is only fetched if the group hasn't reached the end."""
    may_be_marker: bool = False
    """Whether a lag of 1 might just be a transaction marker.

    This is set when we can't check, because the user isn't allowed to read the topic.
    """
    has_late_record: bool = False
    """Whether the next record is older than LATE_MS. Used instead of `behind_ms` when the user can't read the
    topic."""
    finished: int = 0
    """How many offsets a share group has finished beyond `committed`, which trails its acknowledgements."""

    @property
    def deleted(self) -> int:
        """How many offsets were deleted before the group finished them.

        This is a lower bound for a share group, because brokers don't report which offsets it has finished.
        """
        return 0 if self.committed is None else max(0, self.first - self.committed - self.finished)

    @property
    def is_late(self) -> bool:
        return self.has_late_record or (self.behind_ms or 0) >= LATE_MS

    @property
    def first(self) -> int:
        """The offset of the first unprocessed record, if the group lags."""
        return max(self.committed or 0, self.start or 0)

    def with_lag_time(self, written_ms: int | None, now_ms: int) -> "PartitionProgress":
        """Return a copy that includes the result of `fetch_record_time`.

        If only transaction markers and aborted records remain, the lag is 0.
        """
        if written_ms is None:
            return self._replace(lag=0, behind_ms=0)
        return self._replace(behind_ms=max(0, now_ms - written_ms))

    def unreadable(self) -> "PartitionProgress":
        """Return the progress to report when the user isn't allowed to read the topic."""
        return self._replace(behind_ms=None, may_be_marker=True) if self.lag == 1 else self


class GroupProgress(NamedTuple):
    """A group's members and its progress in each partition.

    `members` holds the member ids. It is None after an error, and for Connect groups.
    """

    listing: GroupListing
    members: tuple[str, ...] | None
    partitions: Mapping[TopicPartition, PartitionProgress]
    unowned: int = 0
    """The number of unassigned partitions in topics that the group is otherwise reading."""
    member_details: tuple[Member, ...] = ()
    coordinator: int = -1
    error: str | None = None
    """Why the members or the offsets are unknown."""
    reader: str | None = None
    """The name that operator requests are addressed to, if the group accepts them. `Readers.attach_to`
    fills in this field and `waits`."""
    waits: tuple[WaitReport, ...] = ()
    is_forbidden: bool = False
    """Whether `error` was caused by a missing permission."""
    is_unanswered: bool = False
    """Whether `error` is a timeout, or another transient failure of the coordinator."""
    is_abandoned: bool = False
    abandoned_topics: frozenset[str] = frozenset()
    """See `CoordinatedGroup` for this field and the previous one."""

    @property
    def is_stalled(self) -> bool:
        return any(report.record.stalls_partition for report in self.waits)

    @property
    def has_lost_jobs(self) -> bool:
        """Whether this is a share group whose unfinished records were deleted.

        A topic doesn't count if the group's members now work on other topics.
        """
        if self.listing.type is not GroupType.SHARE:
            return False
        read = {name.topic for member in self.member_details for name in member.assignment}
        return any(at.deleted and (name.topic in read or not read) for name, at in self.partitions.items())

    @property
    def lag(self) -> int | None:
        known = [progress.lag for progress in self.partitions.values() if progress.lag is not None]
        return sum(known) if known else None

    @property
    def behind_ms(self) -> int | None:
        known = [
            progress.behind_ms for progress in self.partitions.values() if progress.behind_ms is not None
        ]
        return max(known, default=None)

    @property
    def topics(self) -> list[str]:
        return sorted({name.topic for name in self.partitions})


class GroupsState(NamedTuple):
    """The state of all groups, or of the one that was requested."""

    groups: list[GroupProgress]
    is_one: bool
    now_ms: int
    gap: Text | None = None
    """Why the list of groups may be incomplete."""
    brokers: Brokers = Brokers(frozenset(), frozenset())


async def fetch_groups(cluster: Cluster, name: str | None, *, missing_ok: bool = False) -> GroupsState:
    """Fetch the state of all groups, or just one. Raises ApiError, CallTimedOut or NotFound.

    The number of requests grows with the number of brokers, but barely with the number of groups. With
    `missing_ok`, a group that doesn't exist is returned with no members or offsets.
    """
    brokers = await probe_brokers(cluster)
    nodes = sorted(brokers.responding)
    answers = await asyncio.gather(*(_groups_or_none(cluster, node, name) for node in nodes))
    failed = brokers.silent | {node for node, answer in zip(nodes, answers, strict=True) if answer is None}
    by_id = {group.listing.id: group for answer in answers for group in answer or ()}
    coordinated = [by_id[id_] for id_ in sorted(by_id)]

    view = await cluster.refresh({OFFSETS_TOPIC}.union(*map(_topics, coordinated)))
    gap = _gap(view, failed, unanswered=sum(_is_transient(group.error) for group in coordinated))
    if name is not None and not coordinated:
        if gap is not None or not missing_ok:
            raise _not_found(name, gap, cluster.address)
        return GroupsState([dead_group(name)], is_one=True, now_ms=wall_ms(), brokers=brokers)

    groups = await _with_offsets(cluster, brokers, [_within_topics(view, group) for group in coordinated])
    now_ms = wall_ms()
    if name is not None:
        groups = [await with_lag_times(cluster, brokers, group, now_ms) for group in groups]
    return GroupsState(groups, name is not None, now_ms, gap, brokers)


def dead_group(name: str) -> GroupProgress:
    """Describe a group that doesn't exist, which Kafka reports as being in the Dead state."""
    return GroupProgress(GroupListing(name, "", GroupType.UNKNOWN, GroupState.DEAD), (), {})


async def _groups_or_none(cluster: Cluster, node: int, name: str | None) -> list[CoordinatedGroup] | None:
    try:
        return await groups_of(cluster, node, name)
    except FAILURES:
        return None


def _topics(group: CoordinatedGroup) -> set[str]:
    members = group.members or ()
    named = {topic for member in members for topic in member.topics}
    return named | {
        name.topic for names in (group.positions, *(m.assignment for m in members)) for name in names
    }


def _within_topics(view: ClusterView, group: CoordinatedGroup) -> CoordinatedGroup:
    """Remove partitions that do not exist from the assignments.

    A Streams application has one task for each partition of its largest topic, even if its other topics have
    fewer partitions.
    """
    if group.listing.type is not GroupType.STREAMS or not group.members:
        return group
    widths = {topic: len(view.partitions_of(topic)) or inf for topic in _topics(group)}

    def existing(names: Iterable[TopicPartition]) -> tuple[TopicPartition, ...]:
        return tuple(name for name in names if name.partition < widths.get(name.topic, inf))

    members = tuple(
        member._replace(
            assignment=existing(member.assignment), target=member.target and existing(member.target)
        )
        for member in group.members
    )
    return group._replace(members=members)


def _is_transient(error: KafkaError | None) -> bool:
    return isinstance(error, CallTimedOut) or (isinstance(error, ApiError) and error.code.retriable)


def _gap(view: ClusterView, failed: frozenset[int], *, unanswered: int) -> Text | None:
    if failed:
        return Text(
            "Broker {ids} can't list its groups right now.|Brokers {ids} can't list their groups right now.",
            ids=", ".join(map(str, sorted(failed))),
            n=len(failed),
        )

    shards = [TopicPartition(OFFSETS_TOPIC, number) for number in view.partitions_of(OFFSETS_TOPIC)]
    if any(view.leader(shard) not in view.nodes for shard in shards):
        return Text("Some groups have no coordinator: partitions of __consumer_offsets are offline.")
    if unanswered:
        return Text(
            "The coordinator did not describe {n} group in time.|"
            "The coordinators did not describe {n} groups in time.",
            n=unanswered,
        )
    return None


def _not_found(name: str, gap: Text | None, bootstrap: str) -> NotFound:
    if gap is not None:
        return NotFound(
            Text("The group {name} was not found. {gap}", name=name, gap=gap),
            Suggestion(Text("To see what is wrong:"), ("status", bootstrap)),
        )
    return NotFound(
        Text("There is no group {name}, or you don't have permission to see it.", name=name),
        Suggestion(Text("To list all:"), ("groups", bootstrap)),
    )


async def _with_offsets(
    cluster: Cluster, brokers: Brokers, groups: list[CoordinatedGroup]
) -> list[GroupProgress]:
    readers = [_readers(cluster.view, group) for group in groups]
    offsets = [
        (name, group.positions[name].offset if name in group.positions else 0)
        for group, group_readers in zip(groups, readers, strict=True)
        for name in (*group.positions, *group_readers)
    ]

    ends = await fetch_leader_offsets(cluster, brokers, (name for name, _ in offsets), LATEST)
    behind = (name for name, offset in offsets if offset < ends.get(name, 0))
    starts = await fetch_leader_offsets(cluster, brokers, behind, EARLIEST)
    return [
        _group(group, group_readers, starts, ends)
        for group, group_readers in zip(groups, readers, strict=True)
    ]


def _readers(view: ClusterView, group: CoordinatedGroup) -> dict[TopicPartition, tuple[Member, ...]]:
    """Return the members that read each partition of the group's topics.

    In a share group, a partition can have several readers.
    """
    readers: dict[TopicPartition, tuple[Member, ...]] = {}
    for member in group.members or ():
        for name in member.assignment:
            readers[name] = (*readers.get(name, ()), member)
    for topic in {name.topic for name in readers}:
        for number in view.partitions_of(topic):
            readers.setdefault(TopicPartition(topic, number), ())
    return readers


def _group(
    group: CoordinatedGroup,
    readers: Mapping[TopicPartition, tuple[Member, ...]],
    starts: Mapping[TopicPartition, int],
    ends: Mapping[TopicPartition, int],
) -> GroupProgress:
    partitions = {
        name: _progress(group.positions.get(name), starts.get(name), ends.get(name), readers.get(name, ()))
        for name in sorted(group.positions.keys() | readers.keys())
    }
    return GroupProgress(
        group.listing,
        members=None if group.members is None else tuple(member.member_id for member in group.members),
        partitions=partitions,
        unowned=sum(not members for members in readers.values()),
        member_details=group.members or (),
        coordinator=group.coordinator,
        error=None if group.error is None else str(group.error),
        is_forbidden=isinstance(group.error, AuthorizationFailed),
        is_unanswered=_is_transient(group.error),
        is_abandoned=group.is_abandoned,
        abandoned_topics=group.abandoned_topics,
    )


def _progress(
    position: Position | None, start: int | None, end: int | None, readers: tuple[Member, ...]
) -> PartitionProgress:
    """Compute a group's progress in one partition. Deleted records don't count as lag."""
    if position is None:
        is_known = not readers and (start is not None or end == 0)
        lag = max(0, end - (start or 0)) if is_known and end is not None else None
        return PartitionProgress(None, end, lag, readers, start=start)
    if end is None:
        return PartitionProgress(position.offset, end, position.lag, readers, start=start)

    finished = 0 if position.lag is None else max(0, end - position.offset - position.lag)
    lag = max(0, end - max(position.offset + finished, start or 0))
    return PartitionProgress(position.offset, end, lag, readers, start=start, finished=finished)


async def with_lag_times(
    cluster: Cluster, brokers: Brokers, group: GroupProgress, now_ms: int
) -> GroupProgress:
    """Add the age of each partition's first unprocessed record, giving up after half a second."""
    partitions = dict(group.partitions)
    loop = asyncio.get_running_loop()
    deadline_s = loop.time() + _DELAYS_S

    for name, progress in sorted(partitions.items(), key=lambda pair: -(pair[1].lag or 0)):
        leader = cluster.view.leader(name)
        can_read = leader in brokers.responding and loop.time() < deadline_s
        if progress.lag == 0:
            partitions[name] = progress._replace(behind_ms=0)
        elif progress.lag and progress.behind_ms is None and progress.end is not None and can_read:
            try:
                written_ms, _ = await fetch_record_time(cluster, leader, name, progress.first, progress.end)
            except AuthorizationFailed:
                recent = (await fetch_leader_offsets(cluster, brokers, [name], now_ms - LATE_MS)).get(name)
                # Add 1 to allow for a transaction marker.
                is_late = recent is not None and (recent < 0 or recent > progress.first + 1)
                partitions[name] = progress.unreadable()._replace(has_late_record=is_late)
            except KafkaError:  # the age stays unknown
                continue
            else:
                partitions[name] = progress.with_lag_time(written_ms, now_ms)
    return group._replace(partitions=partitions)


async def fetch_record_time(
    cluster: Cluster, leader: int, partition: TopicPartition, offset: int, end: int
) -> RecordTime:
    """Return the time of the first non-aborted record between `offset` and `end`. Raises KafkaError.

    A `read_committed` fetch can stop at an open transaction, or partway through a long aborted one. In that
    case, the time of the first record is returned, whether or not that record was committed.
    """
    for read_committed in (True, False):
        for _ in range(_FETCHES_MAX):
            call = fetch_record_at(leader, partition, offset, read_committed=read_committed)
            record, next_offset = await call_once(cluster, call)
            if record is not None:
                return RecordTime(record.timestamp, is_final=read_committed)
            if next_offset >= end:
                return RecordTime(None, is_final=False)
            if next_offset == offset:
                break
            offset = next_offset
    raise KafkaError(f"No record of {partition} was found before offset {offset}.")
