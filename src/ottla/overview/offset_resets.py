"""Plans an offset reset for a group, and then applies exactly what was planned."""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final, Literal, NamedTuple

from ottla.client.administering.groups import alter_offsets
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import CommittedOffset, fetch_offsets
from ottla.client.core.admin.groups import GroupType
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.admin.share_groups import alter_share_offsets
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.client.core.offset_gaps import skip_to
from ottla.overview.brokers import Brokers, call_or_none, fetch_leader_offsets
from ottla.overview.findings import NotFound
from ottla.overview.groups import GroupProgress, fetch_groups, fetch_record_time
from ottla.overview.phrases import join_truncated
from ottla.overview.text import Text
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.ids import TopicPartition

_READING_S: Final = 3
_STATE_STAYS: Final = Text(
    "The application's state stores are not reset, so any messages it rereads are counted twice."
)


class ResetTarget(NamedTuple):
    """Where to move a group's offsets.

    Depending on `kind`, `value` is a timestamp in milliseconds, an offset, or the number of records to skip.
    """

    kind: Literal["earliest", "latest", "time", "offset", "shift"]
    value: int = 0


class Move(NamedTuple):
    """A change to one partition's offset. `before` is None if the group hasn't committed one."""

    partition: TopicPartition
    before: int | None
    after: int


class Plan(NamedTuple):
    """A planned offset reset, including the start and end offsets of the affected partitions."""

    moves: list[Move]
    starts: dict[TopicPartition, int]
    ends: dict[TopicPartition, int]
    deleted: dict[TopicPartition, int]
    """How many offsets were deleted before the group read them. Every move skips those."""
    left_out: list[TopicPartition]
    """Partitions that are skipped because their leader isn't responding, or because there is no offset to
    shift."""
    times_ms: dict[TopicPartition, int | None]
    """The timestamp of the first record that the group will read in each partition, if available."""
    warnings: list[Text]

    @property
    def repeated(self) -> int:
        return sum(max(0, move.before - move.after) for move in self.moves if move.before is not None)

    @property
    def skipped(self) -> int:
        return sum(map(self.skipped_by, self.moves))

    def skipped_by(self, move: Move) -> int:
        """Count the records that a move skips, including deleted ones.

        If there is no committed offset, the count begins at the log start offset.
        """
        existing = max(0, move.after - max(move.before or 0, self.starts[move.partition]))
        return existing + self.deleted.get(move.partition, 0)


async def input_topics(cluster: Cluster, group: GroupProgress) -> list[str]:
    """Return the topics that a group reads, excluding a Streams application's internal topics."""
    described = None
    if group.listing.type is GroupType.STREAMS:
        described = await call_or_none(cluster, describe_streams_group(group.listing.id))
    internal = (
        {topic for subtopology in described.subtopologies for topic in subtopology.repartition_topics}
        if described
        else set()
    )
    return [topic for topic in group.topics if topic not in internal]


async def plan_reset(
    cluster: Cluster,
    brokers: Brokers,
    group: GroupProgress,
    *,
    target: ResetTarget,
    topic: str | None,
    partition: int | None,
) -> Plan:
    """Compute the new offsets, clamping each one to its partition's start and end.

    `topic` and `partition` narrow the reset, and `topic` may be one that the group hasn't read before. Raises
    NotFound if no partition matches.
    """
    new_topics = [] if topic is None or topic in group.topics else [topic]
    partitions = [
        TopicPartition(name, number)
        for name in new_topics or await input_topics(cluster, group)
        for number in cluster.view.partitions_of(name)
        if topic in (None, name) and partition in (None, number)
    ]
    if not partitions:
        raise NotFound(Text("The group has no such partition."))

    starts = await fetch_leader_offsets(cluster, brokers, partitions, EARLIEST)
    ends = await fetch_leader_offsets(cluster, brokers, partitions, LATEST)
    before = {
        name: progress.committed
        for name, progress in group.partitions.items()
        if progress.committed is not None
    }
    match target.kind:
        case "earliest":
            wanted = starts
        case "latest":
            wanted = ends
        case "offset":
            wanted = dict.fromkeys(partitions, target.value)
        case "shift":
            wanted = {name: offset + target.value for name, offset in before.items()}
        case "time":
            at_time = await fetch_leader_offsets(cluster, brokers, ends, max(0, target.value))
            wanted = {name: ends[name] if offset < 0 else offset for name, offset in at_time.items()}

    resettable = wanted.keys() & starts.keys() & ends.keys()
    moves = [
        Move(name, before.get(name), max(starts[name], min(wanted[name], ends[name])))
        for name in sorted(resettable)
    ]
    deleted = {name: group.partitions[name].deleted for name in resettable & before.keys()}
    if group.listing.type is GroupType.SHARE and target == ResetTarget("shift", 0):
        # Even a reset to the same offset would deliver the most recently finished jobs again.
        moves = [move for move in moves if deleted[move.partition]]

    warnings = list(_warnings(group, moves, sum(deleted.values())))
    if new_topics:
        warnings.append(Text("The group has no offsets for {topic} yet. Check both names.", topic=topic))
    if left_out := [name for name in partitions if name not in resettable]:
        warnings.append(
            Text(
                "Skipped because they have no responding leader or no offset to move: {partitions}.",
                partitions=join_truncated(left_out),
            )
        )

    times_ms = await _first_times(cluster, moves, ends)
    return Plan(moves, starts, ends, deleted, left_out=left_out, times_ms=times_ms, warnings=warnings)


def _warnings(group: GroupProgress, moves: Sequence[Move], deleted_count: int) -> Iterator[Text]:
    may_reread = any(move.before is None or move.after < move.before for move in moves)
    if group.listing.type is GroupType.STREAMS and may_reread:
        yield _STATE_STAYS
    if deleted_count:
        yield Text(
            "{n} of the skipped offsets was deleted before the group read it.|"
            "{n} of the skipped offsets were deleted before the group read them.",
            n=deleted_count,
        )


async def _first_times(
    cluster: Cluster, moves: Sequence[Move], ends: dict[TopicPartition, int]
) -> dict[TopicPartition, int | None]:
    times_ms: dict[TopicPartition, int | None] = {}
    now_s = asyncio.get_running_loop().time
    deadline_s = now_s() + _READING_S
    for name, _, offset in moves:
        if offset < ends[name] and now_s() < deadline_s and (leader := cluster.view.leader(name)) is not None:
            with suppress(KafkaError):  # the preview will show the time as unknown
                times_ms[name], _ = await fetch_record_time(cluster, leader, name, offset, ends[name])
    return times_ms


def check_is_stopped(group: GroupProgress) -> None:
    """Raise ApiError unless the group is known to have no members."""
    if group.error is not None:
        raise ApiError(
            ErrorCode.INVALID_REQUEST, Text("The coordinator responded: {error}", error=group.error)
        )
    if group.members != ():
        raise ApiError(ErrorCode.NON_EMPTY_GROUP, Text("The group has members. Stop them first."))


async def apply_reset(cluster: Cluster, name: str, moves: Sequence[Move]) -> None:
    """Apply the planned moves, unless the group's offsets have changed in the meantime.

    Raises ApiError, CallTimedOut or NotFound.
    """
    (group,) = (await fetch_groups(cluster, name, missing_ok=True)).groups
    check_is_stopped(group)

    committed = {partition: progress.committed for partition, progress in group.partitions.items()}
    if any(committed.get(move.partition) != move.before for move in moves):
        text = Text("The group's offsets have changed since the preview. Preview the reset again.")
        raise ApiError(ErrorCode.INVALID_REQUEST, text)

    offsets = {move.partition: move.after for move in moves}
    if group.listing.type is GroupType.SHARE:
        await cluster.call(alter_share_offsets(name, offsets))
        return

    # A rewind drops the metadata: with its old stream time, an application would treat all records as late.
    wanted = {partition: CommittedOffset(offset) for partition, offset in offsets.items()}
    for partition, commit in (await cluster.call(fetch_offsets(name, list(offsets)))).items():
        if commit.offset <= offsets[partition]:
            wanted[partition] = skip_to(offsets[partition], commit)
    await alter_offsets(cluster, name, wanted)
