"""Reads the members and offsets of all groups of one coordinator, with few requests."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final, Generic, NamedTuple, TypeVar

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.admin.groups import (
    DescribedGroup,
    GroupListing,
    GroupState,
    GroupType,
    describe_classic_group,
    describe_consumer_group,
    list_groups,
)
from ottla.client.core.admin.share_groups import (
    DescribedShareGroup,
    describe_share_group,
    fetch_share_offsets,
)
from ottla.client.core.admin.streams_groups import DescribedStreamsGroup, Tasks, describe_streams_group
from ottla.client.core.call import Call, Node, RetriableError
from ottla.client.core.consumer.protocol import decode_subscription
from ottla.overview.brokers import FAILURES, call_once
from ottla.protocol.errors import ApiError, KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.member_epochs import LEAVING_FOR_RESTART
from ottla.protocol.wire.primitives import ProtocolError

Result = TypeVar("Result")
_GROUPS_PER_REQUEST: Final = 200


class Member(NamedTuple):
    """A member of a group of any kind."""

    member_id: str
    client_id: str
    host: str
    assignment: tuple[TopicPartition, ...] = ()
    topics: tuple[str, ...] = ()
    """The topics that the member subscribes to by name. Empty if unknown."""
    instance_id: str | None = None
    target: tuple[TopicPartition, ...] | None = None
    """Partitions that the member will have after the current rebalance, or None if unknown."""
    has_stopped: bool = False
    """Whether this static member has shut down, and keeps its partitions for a restart (KIP-848)."""

    @property
    def name(self) -> str:
        """The member's client id, or its member id if it has no client id."""
        return self.client_id or self.member_id


class Position(NamedTuple):
    """Offset of the first unprocessed record.

    `lag` is None if it must be computed from the log end offset.
    """

    offset: int
    lag: int | None = None


class CoordinatedGroup(NamedTuple):
    """A coordinator's description of a group. `members` is None if they are unknown or not consumers."""

    listing: GroupListing
    coordinator: int
    members: tuple[Member, ...] | None
    positions: Mapping[TopicPartition, Position]
    error: KafkaError | None


@dataclass(frozen=True)
class _Api(Generic[Result]):
    """A Kafka API that accepts many groups in one request."""

    call: Callable[[str], Call[Any]]
    """Returns the call for one group."""
    field: str
    """The field of the request that lists the groups."""
    convert: Callable[[Any, Any], Result]
    """Takes the result of the call for one group, and the group's part of the response."""


async def groups_of(cluster: Cluster, node: int, name: str | None) -> list[CoordinatedGroup]:
    """Get all groups of a coordinator, or the one with this name. Raises what `call_once` raises."""
    listed = [group for group in await call_once(cluster, list_groups(node)) if name in (None, group.id)]
    members: dict[str, tuple[Member, ...] | KafkaError] = {}
    positions: dict[str, dict[TopicPartition, Position] | KafkaError] = {}
    for kind, (members_api, positions_api) in _APIS.items():
        groups = [group for group in listed if group.type is kind and has_consumers(group)]
        members |= {group.id: () for group in groups}
        active = [group.id for group in groups if group.state is not GroupState.EMPTY]
        described = await _call_for_all(cluster, node, members_api, active)
        members |= described
        fetched = await _call_for_all(cluster, node, positions_api, [group.id for group in groups])
        positions |= fetched
    return [_group(group, node, members.get(group.id), positions.get(group.id, {})) for group in listed]


def has_consumers(listing: GroupListing) -> bool:
    """Return whether the members read partitions, unlike Connect workers."""
    is_classic = listing.type in (GroupType.CLASSIC, GroupType.UNKNOWN)
    return not is_classic or listing.protocol_type in ("", "consumer")


def _group(
    listing: GroupListing,
    node: int,
    members: tuple[Member, ...] | KafkaError | None,
    positions: dict[TopicPartition, Position] | KafkaError,
) -> CoordinatedGroup:
    return CoordinatedGroup(
        listing,
        coordinator=node,
        members=None if isinstance(members, KafkaError) else members,
        positions={} if isinstance(positions, KafkaError) else positions,
        error=next((result for result in (members, positions) if isinstance(result, KafkaError)), None),
    )


async def _call_for_all(
    cluster: Cluster, node: int, api: _Api[Result], groups: Sequence[str]
) -> dict[str, Result | KafkaError]:
    """Merge the calls for single groups into few requests. An error in a response concerns only its group."""
    found: dict[str, Result | KafkaError] = {}
    for start in range(0, len(groups), _GROUPS_PER_REQUEST):
        first, *others = map(api.call, groups[start : start + _GROUPS_PER_REQUEST])
        for other in others:
            getattr(first.request, api.field).extend(getattr(other.request, api.field))
        merged = Call(first.name, Node(node), first.request, lambda response: response, first.version_max)
        try:
            response = await call_once(cluster, merged)
        except FAILURES as error:
            return found | dict.fromkeys(groups[start:], error)
        for part in response.groups:
            try:
                found[part.group_id] = api.convert(first.read(type(response)(groups=[part])), part)
            except RetriableError as error:
                found[part.group_id] = ApiError(error.code, error.message)
            except KafkaError as error:
                found[part.group_id] = error
            except ProtocolError:
                found[part.group_id] = KafkaError("A member has an assignment that can't be decoded.")
    return found


def _consumers(group: DescribedGroup, topics: Iterable[Iterable[str]]) -> tuple[Member, ...]:
    return tuple(
        Member(
            member.id,
            member.client_id,
            member.host,
            member.assignment,
            tuple(its),
            member.instance_id,
            member.target,
            has_stopped=member.epoch == LEAVING_FOR_RESTART,
        )
        for member, its in zip(group.members, topics, strict=True)
    )


def _classic_members(group: DescribedGroup, part: Any) -> tuple[Member, ...]:
    return _consumers(group, (_subscribed(member.member_metadata) for member in part.members))


def _subscribed(metadata: bytes) -> tuple[str, ...]:
    with suppress(ProtocolError):  # the metadata is empty during a rebalance
        return decode_subscription(metadata).topics
    return ()


def _consumer_members(group: DescribedGroup, part: Any) -> tuple[Member, ...]:
    return _consumers(group, (member.subscribed_topic_names for member in part.members))


def _share_members(group: DescribedShareGroup, part: Any) -> tuple[Member, ...]:
    return tuple(
        Member(
            member.id,
            member.client_id,
            member.host,
            tuple(member.assignment),
            tuple(raw.subscribed_topic_names),
        )
        for member, raw in zip(group.members, part.members, strict=True)
    )


def _streams_members(group: DescribedStreamsGroup, part: Any) -> tuple[Member, ...]:
    """Return the members of a Streams group. Each member reads the source topics of its active tasks."""
    sources = {
        subtopology.id: [*subtopology.source_topics, *subtopology.repartition_topics]
        for subtopology in group.subtopologies
    }
    topics = tuple(
        sorted({topic for subtopology in group.subtopologies for topic in subtopology.source_topics})
    )

    def partitions(tasks: Tasks) -> tuple[TopicPartition, ...]:
        return tuple(
            TopicPartition(topic, number)
            for subtopology, numbers in tasks.items()
            for topic in sources.get(subtopology, ())
            for number in numbers
        )

    return tuple(
        Member(
            member.id,
            member.client_id,
            member.host,
            assignment=partitions(member.tasks.active),
            topics=topics,
            target=partitions(member.target.active),
            has_stopped=member.epoch == LEAVING_FOR_RESTART,
        )
        for member in group.members
    )


def _committed(offsets: Mapping[TopicPartition, Any], part: Any) -> dict[TopicPartition, Position]:
    return {name: Position(commit.offset) for name, commit in offsets.items()}


def _started(offsets: Mapping[TopicPartition, Any], part: Any) -> dict[TopicPartition, Position]:
    return {
        name: Position(position.start_offset, position.lag)
        for name, position in offsets.items()
        if position is not None
    }


_OFFSETS: Final = _Api(fetch_offsets, "groups", _committed)
_CLASSIC: Final = _Api(describe_classic_group, "groups", _classic_members)
_APIS: Final = {
    GroupType.UNKNOWN: (_CLASSIC, _OFFSETS),
    GroupType.CLASSIC: (_CLASSIC, _OFFSETS),
    GroupType.CONSUMER: (_Api(describe_consumer_group, "group_ids", _consumer_members), _OFFSETS),
    GroupType.STREAMS: (_Api(describe_streams_group, "group_ids", _streams_members), _OFFSETS),
    GroupType.SHARE: (
        _Api(describe_share_group, "group_ids", _share_members),
        _Api(fetch_share_offsets, "groups", _started),
    ),
}
"""The APIs for the members and for the positions of each kind of group."""
