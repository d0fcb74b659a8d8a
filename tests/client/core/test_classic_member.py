"""Tests for a classic consumer group member."""

import pytest

from ottla.client.core.consumer.assignors.sticky_user_data import with_owned
from ottla.client.core.consumer.membership_events import (
    Assigned,
    AssignmentDue,
    CoordinatorLost,
    Lost,
    Revoked,
)
from ottla.client.core.consumer.protocol import Subscription, decode_assignment, decode_subscription
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest
from ottla.protocol.wire.messages.join_group_response import JoinGroupResponse
from ottla.protocol.wire.messages.leave_group_request import LeaveGroupRequest
from ottla.protocol.wire.messages.sync_group_request import SyncGroupRequest
from tests.client.core.a_member import T0, T1, T2, AMember


def subscription_of(member: AMember) -> Subscription:
    return decode_subscription(member.asks(JoinGroupRequest).protocols[0].metadata)


def test_a_member_rejoins_with_its_new_member_id() -> None:
    member = AMember()
    assert member.asks(JoinGroupRequest).member_id == ""
    assert member.refused(JoinGroupRequest, ErrorCode.MEMBER_ID_REQUIRED, member_id="me") == []
    assert member.asks(JoinGroupRequest).member_id == "me"


def test_a_follower_sends_no_assignment_and_receives_its_partitions() -> None:
    member = AMember()
    assert member.joined(generation=3) == []
    request = member.asks(SyncGroupRequest)
    assert (request.generation_id, request.member_id, request.assignments) == (3, "me", [])
    assert member.synced(T1, T0) == [Assigned((T0, T1))]
    assert member.core.is_stable
    assert member.core.owned == (T0, T1)


def test_a_leader_computes_the_assignment_before_it_syncs() -> None:
    member = AMember("roundrobin")
    events = member.joined(leader="me", other=Subscription(("t", "u")))
    assert events == [AssignmentDue(("t", "u"))]
    assert member.core.next_request(member.now_ms) is None
    assert member.core.next_deadline() is None
    member.core.assign({"t": 2, "u": 1})
    request = member.asks(SyncGroupRequest)
    given_out = {each.member_id: decode_assignment(each.assignment) for each in request.assignments}
    assert [str(name) for name in given_out["me"]] == ["t-0"]
    assert [str(name) for name in given_out["other"]] == ["t-1", "u-0"]


def test_a_stable_member_sends_heartbeats() -> None:
    member = AMember().stable(T0)
    assert member.core.next_request(member.now_ms) is None
    assert member.core.next_deadline() == member.now_ms + 3_000
    assert member.beat() == []
    assert member.core.next_deadline() == member.now_ms + 3_000


def test_an_eager_member_revokes_all_partitions_before_it_rejoins() -> None:
    member = AMember().stable(T0, T1)
    assert member.beat(ErrorCode.REBALANCE_IN_PROGRESS) == [Revoked((T0, T1))]
    assert subscription_of(member).owned == ()
    member.joined(generation=2)
    assert member.synced(T1) == [Assigned((T1,))]


def test_a_cooperative_member_keeps_its_partitions_during_a_rebalance() -> None:
    member = AMember("cooperative-sticky").stable(T0, T1)
    assert member.beat(ErrorCode.REBALANCE_IN_PROGRESS) == []
    assert subscription_of(member).owned == (T0, T1)
    assert subscription_of(member).generation == 1
    member.joined(generation=2)
    assert member.synced(T0, T1, T2) == [Assigned((T2,))]


def test_a_cooperative_member_revokes_moved_partitions_and_rejoins() -> None:
    member = AMember("cooperative-sticky").stable(T0, T1)
    member.beat(ErrorCode.REBALANCE_IN_PROGRESS)
    member.joined(generation=2)
    assert member.synced(T0) == [Revoked((T1,)), Assigned(())]
    assert subscription_of(member).owned == (T0,)


def test_a_member_is_eager_if_any_assignor_is_not_cooperative() -> None:
    member = AMember("range", "cooperative-sticky").stable(T0)
    assert member.beat(ErrorCode.REBALANCE_IN_PROGRESS) == [Revoked((T0,))]


def test_a_sticky_member_reports_its_previous_partitions() -> None:
    member = AMember("sticky").stable(T0, T1)
    member.beat(ErrorCode.REBALANCE_IN_PROGRESS)
    told = with_owned(subscription_of(member))
    assert (told.owned, told.generation) == ((T0, T1), 1)


@pytest.mark.parametrize(
    ("code", "id_"), [(ErrorCode.UNKNOWN_MEMBER_ID, ""), (ErrorCode.ILLEGAL_GENERATION, "me")]
)
def test_an_evicted_member_loses_its_partitions(code: ErrorCode, id_: str) -> None:
    member = AMember().stable(T0)
    assert member.beat(code) == [Lost((T0,))]
    assert member.asks(JoinGroupRequest).member_id == id_
    assert subscription_of(member).generation == -1


@pytest.mark.parametrize(
    "code",
    [ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS],
)
def test_a_member_stays_in_the_group_when_the_coordinator_moves(code: ErrorCode) -> None:
    member = AMember().stable(T0)
    assert member.beat(code) == [CoordinatorLost()]
    assert member.core.owned == (T0,)
    assert member.core.next_request(member.now_ms) is None
    member.now_ms += 3_000
    member.asks(HeartbeatRequest)


def test_a_member_rejoins_after_a_disconnection_during_the_sync() -> None:
    member = AMember()
    member.joined()
    assert member.core.handle_disconnect(member.now_ms) == [CoordinatorLost()]
    member.now_ms += member.settings.retry_backoff_ms
    member.asks(JoinGroupRequest)


def test_a_member_rejoins_if_its_sync_is_too_late() -> None:
    member = AMember()
    member.joined()
    assert member.refused(SyncGroupRequest, ErrorCode.REBALANCE_IN_PROGRESS) == []
    assert member.asks(JoinGroupRequest).member_id == "me"


def test_fatal_errors_are_raised() -> None:
    with pytest.raises(ApiError) as raised:
        AMember().refused(JoinGroupRequest, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    assert raised.value.code is ErrorCode.INCONSISTENT_GROUP_PROTOCOL


def test_a_member_rejoins_when_its_topics_change() -> None:
    member = AMember().stable(T0)
    assert member.core.subscribe(["t"]) == []
    assert member.core.subscribe(["u", "t"]) == [Revoked((T0,))]
    assert subscription_of(member).topics == ("t", "u")


def test_the_leader_rejoins_when_a_topic_has_new_partitions() -> None:
    member = AMember()
    member.joined(leader="me")
    member.core.assign({"t": 2})
    member.synced(T0, T1)
    assert member.core.partitions_changed({"t": 2, "elsewhere": 9}) == []
    assert member.core.partitions_changed({"t": 3}) == [Revoked((T0, T1))]
    member.asks(JoinGroupRequest)


def test_a_follower_does_not_rejoin_because_of_new_partitions() -> None:
    assert AMember().stable(T0).core.partitions_changed({"t": 3}) == []


def test_a_member_sends_a_leave_request() -> None:
    request = AMember().stable(T0).core.leave()
    assert isinstance(request, LeaveGroupRequest)
    assert [each.member_id for each in request.members] == ["me"]


def test_static_members_and_members_without_an_id_send_no_leave_request() -> None:
    assert AMember().core.leave() is None
    assert AMember(instance="i").stable(T0).core.leave() is None


def test_a_returning_static_leader_may_skip_the_assignment() -> None:
    member = AMember(instance="i")
    request = member.asks(JoinGroupRequest)
    response = JoinGroupResponse(
        generation_id=4, protocol_name="range", leader="me", member_id="me", skip_assignment=True
    )
    assert member.core.handle_response(request, response, member.now_ms) == []
    assert member.asks(SyncGroupRequest).assignments == []


def test_a_static_member_rejoins_if_its_old_assignment_covers_other_topics() -> None:
    member = AMember(instance="i")
    member.joined()
    assert member.synced(TopicPartition("old", 0)) == []
    member.now_ms += member.settings.retry_backoff_ms
    member.asks(JoinGroupRequest)
