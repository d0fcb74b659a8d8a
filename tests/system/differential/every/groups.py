"""Group membership and group administration requests."""

from ottla.protocol.wire.messages.consumer_group_describe_request import ConsumerGroupDescribeRequest
from ottla.protocol.wire.messages.consumer_group_heartbeat_request import ConsumerGroupHeartbeatRequest
from ottla.protocol.wire.messages.delete_groups_request import DeleteGroupsRequest
from ottla.protocol.wire.messages.describe_groups_request import DescribeGroupsRequest
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.leave_group_request import LeaveGroupRequest, MemberIdentity
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.offset_delete_request import (
    OffsetDeleteRequest,
    OffsetDeleteRequestPartition,
    OffsetDeleteRequestTopic,
)
from ottla.protocol.wire.messages.offset_fetch_request import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopic,
    OffsetFetchRequestTopics,
)
from ottla.protocol.wire.messages.streams_group_describe_request import StreamsGroupDescribeRequest
from ottla.protocol.wire.messages.streams_group_heartbeat_request import StreamsGroupHeartbeatRequest
from ottla.protocol.wire.messages.streams_group_topology_description_update_request import (
    StreamsGroupTopologyDescriptionUpdateRequest,
)
from ottla.protocol.wire.messages.sync_group_request import SyncGroupRequest
from tests.system.differential.every.resources import TOPIC, Examples, Resources, commit, join


def consumer_group_describe(resources: Resources) -> Examples:
    group = resources.unique_name("described.consumers")
    resources.send_until_accepted("consumer_group_heartbeat", 0, _assigned(group, "a", 0, [TOPIC]))
    resources.commit("simple")
    return Examples(
        *(ConsumerGroupDescribeRequest(group_ids=names) for names in ([group], ["absent"], ["simple", ""]))
    )


def consumer_group_heartbeat(resources: Resources) -> Examples:
    group = resources.unique_name("assigned")
    return Examples(_assigned(group, "a", 0, [TOPIC]), _assigned(group, "a", 2), _assigned(group, "ghost", 2))


def streams_group_describe(resources: Resources) -> Examples:
    return Examples(
        *(StreamsGroupDescribeRequest(group_ids=names) for names in (["absent"], [], ["simple", ""]))
    )


def streams_group_heartbeat(resources: Resources) -> Examples:
    """Return incomplete heartbeats. `test_streams_groups.py` has those of real applications."""
    return Examples(
        *(
            StreamsGroupHeartbeatRequest(group_id="g", member_id="a", member_epoch=epoch)
            for epoch in (0, 1, -3)
        )
    )


def streams_group_topology_description_update(resources: Resources) -> Examples:
    return Examples(
        *(
            StreamsGroupTopologyDescriptionUpdateRequest(group_id=group, member_id="a")
            for group in ("g", "absent", "")
        )
    )


def _assigned(
    group: str, member: str, epoch: int, topics: list[str] | None = None
) -> ConsumerGroupHeartbeatRequest:
    return ConsumerGroupHeartbeatRequest(
        group_id=group,
        member_id=member,
        member_epoch=epoch,
        rebalance_timeout_ms=60_000,
        subscribed_topic_names=topics,
        topic_partitions=[],
    )


def delete_groups(resources: Resources) -> Examples:
    group = resources.unique_name("deleted")
    resources.commit(group)
    return Examples(*(DeleteGroupsRequest(groups_names=names) for names in ([group], [], ["absent", ""])))


def describe_groups(resources: Resources) -> Examples:
    group = resources.unique_name("described")
    resources.member_of(group)
    return Examples(*(DescribeGroupsRequest(groups=names) for names in ([group], ["absent"], [""])))


def find_coordinator(resources: Resources) -> Examples:
    def of(key: str, type_: int = 0) -> FindCoordinatorRequest:
        return FindCoordinatorRequest(key=key, key_type=type_, coordinator_keys=[key])

    return Examples(of("g"), of(""), of("g", 9))


def heartbeat(resources: Resources) -> Examples:
    group = resources.unique_name("beating")
    member = resources.member_of(group)

    def of(generation: int, member_id: str) -> HeartbeatRequest:
        return HeartbeatRequest(group_id=group, generation_id=generation, member_id=member_id)

    return Examples(of(1, member), of(2, member), of(1, "ghost"))


def join_group(resources: Resources) -> Examples:
    """Return JoinGroup requests. From version 4, dynamic members first receive a member id."""
    group = resources.unique_name("joined")
    return Examples(join(group, instance="i"), join(resources.unique_name("asked")), join(group, "ghost"))


def leave_group(resources: Resources) -> Examples:
    group = resources.unique_name("left")

    def of(member: str, name: str = group) -> LeaveGroupRequest:
        identity = MemberIdentity(member_id=member)
        return LeaveGroupRequest(group_id=name, member_id=member, members=[identity])

    return Examples(of(resources.member_of(group)), of("ghost"), of("ghost", ""))


def list_groups(resources: Resources) -> Examples:
    """Return ListGroups requests. Versions before 4 have no filter and return all groups."""
    return Examples(*(ListGroupsRequest(states_filter=states) for states in (["Stable"], [], ["none"])))


def offset_commit(resources: Resources) -> Examples:
    group = resources.unique_name("committed")
    return Examples(
        commit(group, TOPIC, resources.topic_id),
        commit(group, TOPIC, resources.topic_id, 9),
        commit("", TOPIC, resources.topic_id),
    )


def offset_delete(resources: Resources) -> Examples:
    resources.commit("pruned")

    def of(group: str, index: int = 0) -> OffsetDeleteRequest:
        partitions = [OffsetDeleteRequestPartition(partition_index=index)]
        return OffsetDeleteRequest(
            group_id=group, topics=[OffsetDeleteRequestTopic(name=TOPIC, partitions=partitions)]
        )

    return Examples(of("pruned"), of("pruned", 9), of("absent"))


def offset_fetch(resources: Resources) -> Examples:
    resources.commit("fetched")

    def of(group: str, index: int = 0) -> OffsetFetchRequest:
        topics = [
            OffsetFetchRequestTopics(name=TOPIC, topic_id=resources.topic_id, partition_indexes=[index])
        ]
        return OffsetFetchRequest(
            group_id=group,
            topics=[OffsetFetchRequestTopic(name=TOPIC, partition_indexes=[index])],
            groups=[OffsetFetchRequestGroup(group_id=group, topics=topics)],
        )

    return Examples(of("fetched"), of("fetched", 9), of(""))


def sync_group(resources: Resources) -> Examples:
    group = resources.unique_name("synced")
    member = resources.member_of(group)

    def of(generation: int, member_id: str) -> SyncGroupRequest:
        return SyncGroupRequest(
            group_id=group,
            generation_id=generation,
            member_id=member_id,
            protocol_type="consumer",
            protocol_name="range",
        )

    return Examples(of(1, member), of(2, member), of(1, "ghost"))
