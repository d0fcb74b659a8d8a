"""Finds and deletes the groups that have been unused for a week.

Connectors and Streams applications keep their groups however long they are stopped, because their output or
state is only consistent with these offsets. Nothing marks such a group for certain, so any sign of it counts.

Unlike `status`, this must finish with tens of thousands of groups on a busy broker. It therefore reads no
members and no lag, and uses the client's own timeouts and retries.
"""

from base64 import b64decode
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupListing, GroupType, list_groups
from ottla.client.core.call import Call, Node
from ottla.client.core.dead_letter import SINK_GROUP_PREFIX
from ottla.overview.brokers import with_extensions
from ottla.overview.group_coordinator import has_consumers
from ottla.overview.topic_names import is_streams_topic
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.delete_groups_request import DeleteGroupsRequest
from ottla.protocol.wire.messages.delete_groups_response import DeleteGroupsResponse
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.offset_fetch_request import OffsetFetchRequest, OffsetFetchRequestGroup
from ottla.protocol.wire.messages.offset_fetch_response import OffsetFetchResponse

_GROUPS_PER_REQUEST: Final = 200
_STREAMS_METADATA_VERSIONS: Final = (1, 2, 0x7F)
"""The first byte of the metadata that a Streams task commits, in Java or in Ottla."""
_STREAMS_METADATA_BYTES_MIN: Final = 9
_GONE: Final = (ErrorCode.NONE, ErrorCode.GROUP_ID_NOT_FOUND)


class AbandonedGroups(NamedTuple):
    """The groups that have had no members and no commits for a week."""

    deletable: Mapping[str, int]
    """The groups that can be deleted, mapped to their coordinators."""
    kept: list[str]
    """The groups that may belong to a connector or a Streams application."""


async def find_abandoned_groups(cluster: Cluster) -> AbandonedGroups:
    """Ask every broker for its abandoned groups. Raises KafkaError if a broker can't list them."""
    view = await cluster.refresh(None)
    applications = _possible_application_ids(view.topics)
    deletable: dict[str, int] = {}
    abandoned: set[str] = set()

    for node in sorted(view.nodes):
        call = with_extensions(list_groups(node), ListGroupsRequest(include_abandoned=True))
        listings, response = await cluster.call(call)
        names = {group.group_id for group in response.groups if group.is_abandoned}
        abandoned |= names

        groups = [group for group in listings if group.id in names and _is_plain(group, applications)]
        deletable |= {group.id: node for group in groups if group.type is GroupType.SHARE}
        for batch in _batches([group.id for group in groups if group.type is not GroupType.SHARE]):
            deletable |= dict.fromkeys(await cluster.call(_filter_by_offsets(node, batch)), node)

    return AbandonedGroups(deletable, sorted(abandoned.difference(deletable)))


async def delete_abandoned_groups(cluster: Cluster, names: Collection[str]) -> dict[str, str]:
    """Delete these groups, and return the reason for each one that was not deleted. Raises KafkaError."""
    # The user can take any time to confirm, and a group may have run in the meantime.
    deletable = (await find_abandoned_groups(cluster)).deletable
    failures = {name: "It is no longer abandoned." for name in names if name not in deletable}

    for node in sorted(set(deletable.values())):
        for batch in _batches([name for name in names if deletable.get(name) == node]):
            request = DeleteGroupsRequest(groups_names=list(batch))
            failures |= await cluster.call(Call("deleteConsumerGroups", Node(node), request, _read_failures))
    return failures


def _read_failures(response: DeleteGroupsResponse) -> dict[str, str]:
    return {
        result.group_id: ErrorCode(result.error_code).text
        for result in response.results
        if result.error_code not in _GONE
    }


def _is_plain(group: GroupListing, applications: Collection[str]) -> bool:
    is_connect = not has_consumers(group) or group.id.startswith(SINK_GROUP_PREFIX)
    return not (is_connect or group.type is GroupType.STREAMS or group.id in applications)


def _possible_application_ids(topics: Iterable[str]) -> set[str]:
    """Return each prefix of a Streams topic's name that could be its application's id."""
    return {
        topic[:index]
        for topic in topics
        if is_streams_topic(topic)
        for index, character in enumerate(topic)
        if character == "-"
    }


def _filter_by_offsets(node: int, groups: Sequence[str]) -> Call[list[str]]:
    """Return the groups whose offsets prove that they aren't Streams applications with a classic group."""

    def read(response: OffsetFetchResponse) -> list[str]:
        # Brokers delete an empty group that has no offsets, so a group without topics has hidden ones.
        return [
            group.group_id
            for group in response.groups
            if group.topics
            and not any(
                _is_from_streams(part.metadata) for topic in group.topics for part in topic.partitions
            )
        ]

    request = OffsetFetchRequest(
        groups=[OffsetFetchRequestGroup(group_id=name, topics=None) for name in groups]
    )
    return Call("listConsumerGroupOffsets", Node(node), request, read)


def _is_from_streams(metadata: str | None) -> bool:
    with suppress(ValueError):
        data = b64decode(metadata or "", validate=True)
        return len(data) >= _STREAMS_METADATA_BYTES_MIN and data[0] in _STREAMS_METADATA_VERSIONS
    return False


def _batches(groups: Sequence[str]) -> Iterator[Sequence[str]]:
    for start in range(0, len(groups), _GROUPS_PER_REQUEST):
        yield groups[start : start + _GROUPS_PER_REQUEST]
