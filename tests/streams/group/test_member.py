"""Tests for how a member of an application's group follows the coordinator."""

import pytest

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.streams_group_heartbeat_request import Topology
from ottla.protocol.wire.messages.streams_group_heartbeat_response import (
    StreamsGroupHeartbeatResponse,
    TaskIds,
)
from ottla.protocol.wire.messages.streams_group_topology_description_update_request import TopologyDescription
from ottla.streams.group.member import MemberDescription, StreamsMember
from ottla.streams.group.tasks import NO_TASKS, TaskId, Tasks, write_tasks

DESCRIPTION = MemberDescription("words", "me", "here", Topology(), TopologyDescription(), 60_000)
FIRST, SECOND = TaskId(0, 0), TaskId(0, 1)


def joined(*tasks: TaskId) -> StreamsMember:
    """Return a member in epoch 1 that runs these tasks."""
    member = StreamsMember(
        MemberDescription("words", "me", "here", Topology(), TopologyDescription(), 60_000)
    )
    respond(member, *tasks)
    member.confirm(Tasks(frozenset(tasks)))
    respond(member)
    return member


def respond(member: StreamsMember, *tasks: TaskId, epoch: int = 1) -> None:
    """Respond to a heartbeat, and assign these tasks if there are any."""
    response = StreamsGroupHeartbeatResponse(member_epoch=epoch, heartbeat_interval_ms=5_000)
    if tasks:
        partitions = [task.partition for task in tasks]
        response.active_tasks = [TaskIds(subtopology_id="0", partitions=partitions)]
    assert member.handle_response(member.owned, response)


def test_only_the_first_heartbeat_includes_the_topology() -> None:
    member = StreamsMember(
        MemberDescription("words", "me", "here", Topology(), TopologyDescription(), 60_000)
    )
    assert member.heartbeat().topology is not None
    respond(member)
    assert member.heartbeat().topology is None


def test_a_member_confirms_when_it_has_stopped_a_task() -> None:
    member = joined(FIRST, SECOND)
    respond(member, FIRST, epoch=2)
    assert member.heartbeat().active_tasks is not None, "the tasks are reported even if they are unchanged"
    assert member.confirm(Tasks(frozenset([FIRST])))
    assert member.heartbeat().active_tasks == write_tasks([FIRST])


def test_a_fenced_member_stops_all_tasks_and_rejoins() -> None:
    member = joined(FIRST)
    fenced = StreamsGroupHeartbeatResponse(error_code=ErrorCode.FENCED_MEMBER_EPOCH)
    assert member.handle_response(member.owned, fenced)
    assert member.assigned == NO_TASKS
    member.confirm(Tasks(frozenset([FIRST])))
    assert member.must_stop
    assert member.confirm(NO_TASKS)
    assert not member.must_stop
    assert (member.heartbeat().member_epoch, member.heartbeat().active_tasks) == (0, [])


def test_heartbeats_are_frequent_while_tasks_move() -> None:
    member = joined(FIRST)
    intervals = []
    for _ in range(8):
        respond(member)
        intervals.append(member.interval_ms)
    assert intervals == [200, 400, 800, 1600, 3200, 5000, 5000, 5000]
    respond(member, FIRST, SECOND, epoch=2)
    assert member.interval_ms == 100


def test_heartbeats_stay_frequent_while_a_member_has_a_standby_task() -> None:
    member = joined(FIRST)
    member.confirm(Tasks(frozenset([FIRST]), standby=frozenset([SECOND])))
    for _ in range(8):
        respond(member)
    assert member.interval_ms == 250


def test_a_rejected_topology_raises_an_error_with_the_coordinator_message() -> None:
    member = joined()
    refused = StreamsGroupHeartbeatResponse(
        error_code=ErrorCode.STREAMS_INVALID_TOPOLOGY, error_message="There are loops."
    )
    with pytest.raises(ApiError, match="There are loops"):
        member.handle_response(member.owned, refused)
