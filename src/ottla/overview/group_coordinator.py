"""Reads the members and offsets of all of a coordinator's groups, using batched requests."""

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
from ottla.overview.brokers import FAILURES, call_once, with_extensions
from ottla.protocol.errors import ApiError, KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.member_epochs import LEAVING_FOR_RESTART
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.list_groups_response import ListedGroup
from ottla.protocol.wire.primitives import ProtocolError

Result = TypeVar("Result")
_GROUPS_PER_REQUEST: Final = 200


class Member(NamedTuple):
    """A group member, for any type of group."""

    member_id: str
    client_id: str
    host: str
    assignment: tuple[TopicPartition, ...] = ()
    topics: tuple[str, ...] = ()
    """The topics that the member subscribes to by name. Empty if unknown."""
    instance_id: str | None = None
    target: tuple[TopicPartition, ...] | None = None
    """The partitions that the member will own after the current rebalance, or None if unknown."""
    has_stopped: bool = False
    """Whether this static member has shut down but is keeping its partitions until it restarts (KIP-848)."""

    @property
    def name(self) -> str:
        """The member's client id, or its member id if it has no client id."""
        return self.client_id or self.member_id


class Position(NamedTuple):
    """The offset of a group's first unprocessed record in a partition.

    `lag` is None if it must be computed from the log end offset.
    """

    offset: int
    lag: int | None = None


class CoordinatedGroup(NamedTuple):
    """A group as described by its coordinator.

    `members` is None if the members are unknown, or if they aren't consumers.
    """

    listing: GroupListing
    coordinator: int
    members: tuple[Member, ...] | None
    positions: Mapping[TopicPartition, Position]
    error: KafkaError | None
    is_abandoned: bool = False
    """Whether the group has had no members and no commits for a week. Apache Kafka deletes such groups."""
    abandoned_topics: frozenset[str] = frozenset()
    """Topics in which the group has offsets, but which it has not read for a week."""


@dataclass(frozen=True)
class _Api(Generic[Result]):
    """A Kafka API that accepts many groups in one request."""

    call: Callable[[str], Call[Any]]
    """Builds the call for a single group."""
    field: str
    """The name of the request field that lists the groups."""
    convert: Callable[[Any, Any], Result]
    """Builds one group's result from the result of its call and from its part of the raw response."""


async def groups_of(cluster: Cluster, node: int, name: str | None) -> list[CoordinatedGroup]:
    """Fetch a coordinator's groups, or just the named one. Raises the same errors as `call_once`."""
    request = ListGroupsRequest(include_last_rebalance=True, include_abandoned=True)
    listings, response = await call_once(cluster, with_extensions(list_groups(node), request))
    entries = {entry.group_id: entry for entry in response.groups}
    listed = [group for group in listings if name in (None, group.id)]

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

    return [
        _group(group, entries[group.id], node, members.get(group.id), positions.get(group.id, {}))
        for group in listed
    ]


def has_consumers(listing: GroupListing) -> bool:
    """Return whether the group's members consume partitions (Connect workers, for example, don't)."""
    is_classic = listing.type in (GroupType.CLASSIC, GroupType.UNKNOWN)
    return not is_classic or listing.protocol_type in ("", "consumer")


def _group(
    listing: GroupListing,
    entry: ListedGroup,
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
        is_abandoned=entry.is_abandoned,
        abandoned_topics=frozenset(entry.abandoned_topics),
    )


async def _call_for_all(
    cluster: Cluster, node: int, api: _Api[Result], groups: Sequence[str]
) -> dict[str, Result | KafkaError]:
    """Batch per-group calls into a few requests. An error in a response only affects its own group."""
    results: dict[str, Result | KafkaError] = {}
    for start in range(0, len(groups), _GROUPS_PER_REQUEST):
        first, *others = map(api.call, groups[start : start + _GROUPS_PER_REQUEST])
        for other in others:
            getattr(first.request, api.field).extend(getattr(other.request, api.field))
        merged = Call(first.name, Node(node), first.request, lambda response: response, first.version_max)

        try:
            response = await call_once(cluster, merged)
        except FAILURES as error:
            return results | dict.fromkeys(groups[start:], error)

        for part in response.groups:
            try:
                results[part.group_id] = api.convert(first.read(type(response)(groups=[part])), part)
            except RetriableError as error:
                results[part.group_id] = ApiError(error.code, error.message)
            except KafkaError as error:
                results[part.group_id] = error
            except ProtocolError:
                results[part.group_id] = KafkaError("A member has an assignment that can't be decoded.")
    return results


def _consumers(group: DescribedGroup, topics: Iterable[Iterable[str]]) -> tuple[Member, ...]:
    return tuple(
        Member(
            member.id,
            member.client_id,
            member.host,
            member.assignment,
            tuple(member_topics),
            member.instance_id,
            member.target,
            has_stopped=member.epoch == LEAVING_FOR_RESTART,
        )
        for member, member_topics in zip(group.members, topics, strict=True)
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
"""For each group type, the APIs that fetch its members and its positions."""
