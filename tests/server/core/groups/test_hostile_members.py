"""A small request can't make the coordinator do a disproportionate amount of work or writing."""

import asyncio
from typing import Any

import pytest

from ottla.java.hash_order import partition_for_key
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import LeaderEpoch, TopicPartition
from ottla.protocol.streams_topic_plan import plan_topics
from ottla.protocol.streams_topology import CopartitionGroup, Subtopology, Topology
from ottla.server.core.groups.consumer_protocol import encode_assignment
from ottla.server.core.groups.share.heartbeat import ShareHeartbeat
from ottla.server.core.groups.types.classic import Protocol
from ottla.server.core.state_machine.decision import CommandRefused
from tests.server.core.groups import applications, consumers
from tests.server.core.groups.applications import internal, subtopology
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import a_stable_group, commits, joins, subscription, syncs
from tests.server.core.groups.offsets_partition import CoordinatorHost, in_virtual_time

_TOO_LARGE = CommandRefused(ErrorCode.UNKNOWN_SERVER_ERROR)
_MANY = 300


@pytest.mark.parametrize(
    "large",
    [
        consumers.join("m", *(f"topic-{number}" for number in range(_MANY))),
        applications.join("m", Topology(0, (subtopology("0" * 3_000, "t"),))),
        consumers.join("m" * 1_000, rack_id="r" * 1_000),
    ],
    ids=["subscription", "topology", "key and value"],
)
def test_an_oversized_record_leaves_no_state_and_does_not_affect_other_groups(large: Any) -> None:
    async def story(host: CoordinatorHost) -> None:
        partition = host.partition(partition_for_key("g", 4), max_message_bytes=2_000)
        host.groups.elect(partition, LeaderEpoch(0))
        await asyncio.sleep(0.1)
        refused = host.groups.submit("g", large)
        other = host.groups.submit("g", commits(5, group="simple"))
        assert await host.result_of(refused) == _TOO_LARGE
        assert await host.result_of(other) == (ErrorCode.NONE,)
        assert partition.log.log_end_offset == 1

    in_virtual_time(story)


def test_a_commit_cannot_repeat_a_long_group_id_in_thousands_of_records() -> None:
    commit = commits(group="g" * 32_000)
    response = Coordinator().ask(commit._replace(offsets=commit.offsets * 1_000))
    assert isinstance(response, CommandRefused)
    assert response.error is ErrorCode.UNKNOWN_SERVER_ERROR


def test_the_subscription_limit_also_applies_to_classic_members_of_a_consumer_group() -> None:
    coordinator = Coordinator(image=consumers.with_topics(t=1))
    coordinator.ask(consumers.join("new"))
    protocols = (Protocol("range", subscription(*map(str, range(11_000)))),)
    assert coordinator.ask(joins("old", protocols=protocols)).error is ErrorCode.INCONSISTENT_GROUP_PROTOCOL


def test_a_group_whose_leader_assigned_thousands_of_fake_partitions_is_not_upgraded() -> None:
    coordinator = Coordinator(image=consumers.with_topics(t=1))
    generation = a_stable_group(coordinator, "old")
    coordinator.ask(joins("old"))
    invented = encode_assignment([TopicPartition("t", index) for index in range(11_000)], subscription("t"))
    assert coordinator.ask(syncs("old", generation + 1, {"old": invented})).error is ErrorCode.NONE
    response = coordinator.ask(consumers.join("new"))
    assert isinstance(response, CommandRefused)
    assert response.error is ErrorCode.GROUP_ID_NOT_FOUND


def _link(number: int) -> Subtopology:
    source, sink = internal(f"r{number}"), f"r{number + 1}"
    return subtopology(str(number), repartition_source_topics=(source,), repartition_sink_topics=(sink,))


@pytest.mark.parametrize(
    "subtopologies",
    [
        (subtopology("first", "t", repartition_sink_topics=("r0",)), *map(_link, range(_MANY))),
        (subtopology("0", *["t"] * _MANY, repartition_sink_topics=("r",) * _MANY),),
    ],
    ids=["chain", "many sources and sinks"],
)
def test_the_work_for_a_topology_is_proportional_to_its_size(subtopologies: tuple[Subtopology, ...]) -> None:
    lookups: list[str] = []

    def existing(name: str) -> int | None:
        lookups.append(name)
        return 1 if name == "t" else None

    plan_topics(Topology(0, subtopologies), existing)
    assert len(lookups) < 10 * _MANY


def test_a_topology_is_rejected_if_too_many_subtopologies_read_the_same_topic() -> None:
    readers = tuple(subtopology(str(number), "t") for number in range(_MANY))
    with pytest.raises(ApiError, match="read the same topics"):
        plan_topics(Topology(0, readers), {"t": 50}.get)


def test_a_copartition_group_needs_a_topic() -> None:
    empty = subtopology("0", "t", copartition_groups=(CopartitionGroup((), (), ()),))
    with pytest.raises(ApiError, match="has no topics"):
        plan_topics(Topology(0, (empty,)), {"t": 1}.get)


def _shares(member_id: str, *topics: str) -> ShareHeartbeat:
    return ShareHeartbeat("g", member_id, 0, None, frozenset(topics), "client", "/127.0.0.1")


@pytest.mark.parametrize("join", [consumers.join, _shares])
def test_members_cannot_accumulate_unlimited_nonexistent_topic_names(join: Any) -> None:
    coordinator, names = Coordinator(), list(map(str, range(6_000)))
    assert not isinstance(coordinator.ask(join("a", *names[:3_000])), CommandRefused)
    response = coordinator.ask(join("b", *names[3_000:]))
    assert isinstance(response, CommandRefused)
    assert response.error is ErrorCode.INVALID_REQUEST
    assert not isinstance(coordinator.ask(join("c", *names[:3_000])), CommandRefused)
