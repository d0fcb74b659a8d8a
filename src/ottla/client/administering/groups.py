"""Admin operations on groups that involve several nodes or several attempts."""

from collections.abc import Iterable, Mapping, Sequence

from ottla.client.configuring.arguments import check_offsets
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.every_node import call_every_node
from ottla.client.core.admin import committed_offsets
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.admin.groups import (
    DescribedGroup,
    GroupListing,
    GroupState,
    GroupType,
    describe_classic_group,
    describe_consumer_group,
    list_groups,
)
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.primitives import UnsupportedVersion


class NodesUnknown(KafkaError):
    """The cluster's nodes could not be listed."""


async def list_all_groups(
    cluster: Cluster,
    states: Iterable[GroupState] = (),
    types: Iterable[GroupType] = (),
    timeout_ms: int | None = None,
) -> list[GroupListing]:
    """List the groups on all nodes. Empty filters match all groups.

    Raises ApiError, CallTimedOut or NodesUnknown.

    Java: `Admin.listGroups`.
    """
    states = tuple(states)
    types = tuple(types)

    try:
        await cluster.refresh([], name="findAllBrokers")
    except CallTimedOut as error:
        raise NodesUnknown("Failed to find brokers to send ListGroups") from error

    listed = await call_every_node(cluster, lambda node: list_groups(node, states, types), timeout_ms)
    return [group for node_groups in listed for group in node_groups]


async def fetch_group_description(
    cluster: Cluster, group: str, timeout_ms: int | None = None
) -> DescribedGroup:
    """Describe a consumer group (classic or new protocol). Raises ApiError or NotAConsumerGroup.

    Java: `Admin.describeConsumerGroups`.

    Example:
        ```
        for member in (await admin.describe_group("ward")).members:
            print(member.client_id, member.assignment)
        ```
    """
    message = None
    try:
        return await cluster.call(describe_consumer_group(group), timeout_ms)
    except UnsupportedVersion:
        pass
    except ApiError as error:
        if error.code not in (ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNSUPPORTED_VERSION):
            raise
        # Keep this message, because it is more detailed than the one that DescribeGroups returns.
        message = error.message

    try:
        return await cluster.call(describe_classic_group(group), timeout_ms)
    except ApiError as error:
        if error.code is ErrorCode.GROUP_ID_NOT_FOUND and message is not None:
            raise ApiError(error.code, message) from None
        raise


async def alter_offsets(
    cluster: Cluster, group: str, offsets: Mapping[TopicPartition, int | CommittedOffset]
) -> None:
    """Set the offset of the next record that a group reads in each partition.

    Java: `Admin.alterConsumerGroupOffsets`.

    Raises:
        GroupNotEmpty: The group has members.

    Example:
        ```
        await admin.alter_group_offsets("ward", {TopicPartition("vitals", 0): 42})
        ```
    """
    check_offsets(offsets)

    wanted = {
        partition: CommittedOffset(offset) if isinstance(offset, int) else offset
        for partition, offset in offsets.items()
    }

    codes = await cluster.call(committed_offsets.commit_offsets(group, wanted))
    if ErrorCode.UNKNOWN_MEMBER_ID in codes.values():
        raise ApiError(ErrorCode.NON_EMPTY_GROUP, f"The group {group} still has members. Stop them first.")
    _raise_first_error(codes)


async def delete_offsets(cluster: Cluster, group: str, partitions: Sequence[TopicPartition]) -> None:
    """Delete a group's committed offsets.

    Java: `Admin.deleteConsumerGroupOffsets`.

    Raises:
        GroupNotEmpty: A group member is still reading one of the topics.
    """
    codes = await cluster.call(committed_offsets.delete_offsets(group, partitions))
    _raise_first_error(codes)


def _raise_first_error(codes: Mapping[TopicPartition, ErrorCode]) -> None:
    for partition, code in codes.items():
        if code is not ErrorCode.NONE:
            raise ApiError(code, f"{partition}: {code.text}")
