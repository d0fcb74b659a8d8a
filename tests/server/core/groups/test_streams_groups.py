"""Tests for streams groups, in which the coordinator assigns Kafka Streams tasks (KIP-1071)."""

from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.protocol.errors import ErrorCode
from ottla.protocol.member_epochs import LEAVING_FOR_RESTART
from ottla.protocol.streams_topic_plan import StreamsStatusCode
from ottla.server.core.groups.classic.responses import Joined
from ottla.server.core.groups.config import GroupSetting
from ottla.server.core.groups.delete_group import DeleteGroup
from ottla.server.core.groups.offsets.delete import DeleteOffsets
from ottla.server.core.groups.tasks.task import Tasks
from ottla.server.core.groups.types.classic import ClassicGroup
from tests.server.core.groups.applications import (
    COUNT,
    Application,
    heartbeat,
    join,
    override,
    streams_group,
    tasks,
    with_changelog,
)
from tests.server.core.groups.consumers import with_topics
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import a_member, commits, fetches, joins


@pytest.fixture
def coordinator() -> Coordinator:
    return with_changelog()


@pytest.fixture
def application(coordinator: Coordinator) -> Application:
    return Application(coordinator)


def configure(coordinator: Coordinator, **values: Any) -> None:
    streams = replace(coordinator.config.group_streams, **values)
    coordinator.config = replace(coordinator.config, group_streams=streams)


def statuses(response: Any) -> list[StreamsStatusCode]:
    return [problem.status for problem in response.problems]


def test_a_new_group_waits_for_more_members_before_it_assigns_tasks(coordinator: Coordinator) -> None:
    first = coordinator.ask(join("a"))
    assert (first.tasks, statuses(first)) == (Tasks(), [StreamsStatusCode.ASSIGNMENT_DELAYED])
    coordinator.ask(join("b"))
    coordinator.advance(3_000)
    assert coordinator.ask(heartbeat("a", 1)).tasks == Tasks(tasks(0, 2))


def test_a_task_moves_only_after_its_member_has_stopped_it(application: Application) -> None:
    application.join("a")
    assert application.settle() == {"a": Tasks(tasks(0, 1, 2, 3))}
    application.join("b")
    settled = application.settle()
    assert sorted(len(each.active) for each in settled.values()) == [2, 2]


def test_tasks_are_reassigned_when_their_member_leaves(application: Application) -> None:
    for member_id in ("a", "b"):
        application.join(member_id)
    application.settle()
    application.leave("a")
    assert application.settle() == {"b": Tasks(tasks(0, 1, 2, 3))}


def test_standby_tasks_are_placed_on_other_processes(
    coordinator: Coordinator, application: Application
) -> None:
    override(coordinator, "num.standby.replicas", 1)
    for member_id, process_id in (("a", "one"), ("b", "one"), ("c", "two")):
        application.join(member_id, process_id=process_id)
    settled = application.settle()
    one, two = settled["a"].active | settled["b"].active, settled["c"].active
    assert (settled["a"].standby | settled["b"].standby, settled["c"].standby) == (two, one)


def test_a_config_change_adds_standby_tasks_to_a_stable_group(
    coordinator: Coordinator, application: Application
) -> None:
    for member_id in ("a", "b"):
        application.join(member_id, process_id=member_id)
    application.settle()
    override(coordinator, "num.standby.replicas", 1)
    settled = application.settle()
    assert (settled["a"].standby, settled["b"].standby) == (settled["b"].active, settled["a"].active)


@given(steps=st.lists(st.tuples(st.sampled_from("abcde"), st.sampled_from("xyz")), max_size=12))
def test_each_task_has_one_owner_after_any_sequence_of_joins_and_leaves(steps: list[tuple[str, str]]) -> None:
    coordinator = with_changelog()
    override(coordinator, "num.standby.replicas", 1)
    application = Application(coordinator)
    for member_id, process_id in steps:
        if member_id in application.epochs:
            application.leave(member_id)
        else:
            application.join(member_id, process_id=process_id)
    if application.epochs:
        settled = application.settle()
        assert frozenset().union(*(each.active for each in settled.values())) == tasks(0, 1, 2, 3)


def test_missing_internal_topics_are_reported_and_used_once_they_exist() -> None:
    coordinator = Coordinator(image=with_topics(t=2))
    override(coordinator, "assignment.interval.ms", 0)
    response = coordinator.ask(join("a"))
    assert [(topic.name, topic.partitions) for topic in response.missing_topics] == [("changelog", 2)]
    assert StreamsStatusCode.MISSING_INTERNAL_TOPICS in statuses(response)
    assert streams_group(coordinator).state_name == "NotReady"
    coordinator.image = with_topics(coordinator.image, changelog=2)
    coordinator.advance(3_000)
    assert coordinator.ask(heartbeat("a", 1)).tasks == Tasks(tasks(0, 1))


def test_a_member_with_an_older_topology_receives_a_stale_topology_status(coordinator: Coordinator) -> None:
    coordinator.ask(join("a", COUNT._replace(epoch=1)))
    assert StreamsStatusCode.STALE_TOPOLOGY in statuses(coordinator.ask(join("b")))


def test_a_member_can_shut_down_the_whole_application(
    coordinator: Coordinator, application: Application
) -> None:
    application.join("a")
    application.join("b")
    application.leave("a", stops_application=True)
    assert StreamsStatusCode.SHUTDOWN_APPLICATION in statuses(
        coordinator.ask(heartbeat("b", application.epochs["b"]))
    )


def test_members_receive_the_interactive_query_endpoints(
    coordinator: Coordinator, application: Application
) -> None:
    application.join("a", endpoint=("host", 7))
    application.settle()
    [endpoint] = coordinator.ask(heartbeat("a", application.epochs["a"])).endpoints
    assert endpoint == ("host", 7, (("t", (0, 1, 2, 3)),), ())


def test_a_restarted_static_member_regains_its_tasks(application: Application) -> None:
    application.join("a", instance_id="i")
    before = application.settle()["a"]
    application.leave("a", LEAVING_FOR_RESTART, instance_id="i")
    application.join("b", instance_id="i", process_id="process-a")
    assert application.settle() == {"b": before}


def test_a_group_survives_a_coordinator_change(coordinator: Coordinator, application: Application) -> None:
    application.join("a", client_tags=(("zone", "z"),), endpoint=("host", 7))
    application.join("b")
    application.settle()
    assert streams_group(coordinator.reload()) == streams_group(coordinator)


def test_members_can_commit_offsets_for_their_tasks(
    coordinator: Coordinator, application: Application
) -> None:
    application.join("a")
    application.settle()
    epoch = application.epochs["a"]
    commit = commits(7, topic="t", member_id="a", generation=epoch, version=9)
    assert coordinator.ask(commit) == (ErrorCode.NONE,)
    stale = commits(8, topic="t", member_id="a", generation=epoch - 1, version=9)
    assert coordinator.ask(stale).error is ErrorCode.STALE_MEMBER_EPOCH
    assert coordinator.ask(fetches())[0].offset == 7


def test_offsets_of_application_source_topics_cannot_be_deleted(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    response = coordinator.ask(DeleteOffsets("g", (("t", 0), ("old", 0))))
    assert response == (ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC, ErrorCode.NONE)


def test_a_group_can_be_deleted_when_it_is_empty(coordinator: Coordinator, application: Application) -> None:
    application.join("a")
    assert coordinator.ask(DeleteGroup("g")) is ErrorCode.NON_EMPTY_GROUP
    application.leave("a")
    assert coordinator.ask(DeleteGroup("g")) is ErrorCode.NONE
    assert "g" not in coordinator.state.groups


def test_a_group_config_overrides_the_broker_settings(coordinator: Coordinator) -> None:
    override(coordinator, "heartbeat.interval.ms", 7_000)
    override(coordinator, "task.offset.interval.ms", 17_000)
    override(coordinator, "acceptable.recovery.lag", 5)
    response = coordinator.ask(join("a"))
    found = (response.interval_ms, response.task_offset_interval_ms, response.acceptable_recovery_lag)
    assert found == (7_000, 17_000, 5)


def test_a_member_without_heartbeats_is_removed(coordinator: Coordinator) -> None:
    override(coordinator, "session.timeout.ms", 50_000)
    coordinator.ask(join("a"))
    coordinator.advance(49_999)
    assert not streams_group(coordinator).is_empty
    coordinator.advance(1)
    assert streams_group(coordinator).is_empty


def test_tasks_are_assigned_once_per_interval(coordinator: Coordinator, application: Application) -> None:
    override(coordinator, "assignment.interval.ms", 15_000)
    application.join("a")
    application.settle()
    assert StreamsStatusCode.ASSIGNMENT_DELAYED in statuses(coordinator.ask(join("b")))
    coordinator.advance(15_000)
    assert coordinator.ask(join("b")).problems == ()


def test_a_full_group_accepts_only_existing_members(coordinator: Coordinator) -> None:
    configure(coordinator, max_size=1)
    coordinator.ask(join("a"))
    assert coordinator.ask(join("b")).error is ErrorCode.GROUP_MAX_SIZE_REACHED


def test_tasks_are_assigned_immediately_if_there_is_no_initial_delay(coordinator: Coordinator) -> None:
    configure(
        coordinator, initial_rebalance_delay_ms=GroupSetting("streams.initial.rebalance.delay.ms", 0, 0, 0)
    )
    assert coordinator.ask(join("a")).tasks == Tasks(tasks(0, 1, 2, 3))


def test_a_classic_group_can_replace_an_empty_streams_group(
    coordinator: Coordinator, application: Application
) -> None:
    application.join("a")
    assert coordinator.ask(joins()) == Joined(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    application.leave("a")
    a_member(coordinator, "b")
    coordinator.advance(3_000)
    assert isinstance(coordinator.group(), ClassicGroup)
