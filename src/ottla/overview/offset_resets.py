"""Plans new offsets for a group, and applies exactly such a plan."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, Literal, NamedTuple

from ottla.client.administering.groups import alter_offsets
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupType
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.admin.share_groups import alter_share_offsets
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.overview.brokers import Brokers, call_or_none, known_offsets
from ottla.overview.findings import NotFound
from ottla.overview.groups import GroupProgress, fetch_groups, time_of_record
from ottla.overview.phrases import join_truncated
from ottla.overview.text import Text
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.ids import TopicPartition

_READING_S: Final = 3
_STATE_STAYS: Final = Text(
    "The application's state stores are not reset, so any messages it rereads are counted twice."
)


class ResetTarget(NamedTuple):
    """The target of a reset.

    `value` is a time in ms since 1970, an offset, or a number of records to skip.
    """

    kind: Literal["earliest", "latest", "time", "offset", "shift"]
    value: int = 0


class Move(NamedTuple):
    """The change of one offset. `before` is None if the group has no committed offset."""

    partition: TopicPartition
    before: int | None
    after: int


class Plan(NamedTuple):
    """The new offsets of a group, and the start and end offsets of their partitions."""

    moves: list[Move]
    starts: dict[TopicPartition, int]
    ends: dict[TopicPartition, int]
    left_out: list[TopicPartition]
    """Partitions without a leader that responds, or without an offset to shift."""
    times_ms: dict[TopicPartition, int | None]
    """The timestamp of the first record that the group will read, where it could be read."""
    warnings: list[Text]

    @property
    def repeated(self) -> int:
        return sum(max(0, move.before - move.after) for move in self.moves if move.before is not None)

    @property
    def skipped(self) -> int:
        return sum(map(self.skipped_by, self.moves))

    def skipped_by(self, move: Move) -> int:
        """Count the stored records that the group will not read. Without a commit, count from the start."""
        return max(0, move.after - max(move.before or 0, self.starts[move.partition]))


async def input_topics(cluster: Cluster, group: GroupProgress) -> list[str]:
    """Return the topics of a group, except the internal topics of a Streams application."""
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
    """Compute the new offsets. Each lies between the start and the end of its partition.

    `topic` and `partition` limit the reset, and `topic` may be new to the group. Raises NotFound if there is
    no such partition.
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
    starts = await known_offsets(cluster, brokers, partitions, EARLIEST)
    ends = await known_offsets(cluster, brokers, partitions, LATEST)
    before = {name: at.committed for name, at in group.partitions.items() if at.committed is not None}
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
            found = await known_offsets(cluster, brokers, ends, max(0, target.value))
            wanted = {name: ends[name] if offset < 0 else offset for name, offset in found.items()}
    known = wanted.keys() & starts.keys() & ends.keys()
    moves = [
        Move(name, before.get(name), max(starts[name], min(wanted[name], ends[name])))
        for name in sorted(known)
    ]
    warnings = [_STATE_STAYS] if group.listing.type is GroupType.STREAMS else []
    if new_topics:
        warnings.append(Text("The group has no offsets for {topic} yet. Check both names.", topic=topic))
    if left_out := [name for name in partitions if name not in known]:
        warnings.append(
            Text(
                "Skipped because they have no responding leader or no offset to move: {partitions}.",
                partitions=join_truncated(left_out),
            )
        )
    times_ms = await _first_times(cluster, moves, ends)
    return Plan(moves, starts, ends, left_out=left_out, times_ms=times_ms, warnings=warnings)


async def _first_times(
    cluster: Cluster, moves: Sequence[Move], ends: dict[TopicPartition, int]
) -> dict[TopicPartition, int | None]:
    times_ms: dict[TopicPartition, int | None] = {}
    now_s = asyncio.get_running_loop().time
    deadline_s = now_s() + _READING_S
    for name, _, offset in moves:
        if offset < ends[name] and now_s() < deadline_s and (leader := cluster.view.leader(name)) is not None:
            with suppress(KafkaError):  # the preview shows the time as unknown
                times_ms[name], _ = await time_of_record(cluster, leader, name, offset, ends[name])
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
    """Set the offsets, unless they have moved since the plan. Raises ApiError, CallTimedOut, NotFound."""
    (group,) = (await fetch_groups(cluster, name, missing_ok=True)).groups
    check_is_stopped(group)
    committed = {partition: at.committed for partition, at in group.partitions.items()}
    if any(committed.get(move.partition) != move.before for move in moves):
        text = Text("The group's offsets have changed since the preview. Preview the reset again.")
        raise ApiError(ErrorCode.INVALID_REQUEST, text)
    offsets = {move.partition: move.after for move in moves}
    if group.listing.type is GroupType.SHARE:
        await cluster.call(alter_share_offsets(name, offsets))
    else:
        await alter_offsets(cluster, name, offsets)
