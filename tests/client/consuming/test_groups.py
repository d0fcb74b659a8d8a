"""Consumers of `ottla.client` share partitions in groups of both kinds."""

import asyncio
from typing import Any
from unittest.mock import ANY

import pytest

from ottla.client import Admin, ApiError, Consumer, ErrorCode, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.topics import create_topic
from tests.client.conftest import GroupBroker
from tests.client.running import run

pytestmark = pytest.mark.integration


def group_member(groups: GroupBroker, topic: str, **settings: Any) -> Consumer:
    return Consumer(
        topic,
        bootstrap_servers=groups.bootstrap,
        group_id=f"readers of {topic}",
        group_protocol=groups.protocol,  # type: ignore[arg-type]
        auto_offset_reset="earliest",
        heartbeat_interval_ms=100,
        **settings,
    )


def test_the_next_consumer_in_a_group_resumes_after_the_last_processed_record(
    groups: GroupBroker, topic: str
) -> None:
    async def fail_at(value: bytes) -> None:
        async with group_member(groups, topic) as consumer:
            async for record in consumer:
                if record.value == value:
                    raise ZeroDivisionError

    async def work() -> None:
        async with Producer(bootstrap_servers=groups.bootstrap) as producer:
            for number in range(5):
                await producer.enqueue(topic, b"%d" % number)
        with pytest.raises(ZeroDivisionError):
            await fail_at(b"2")
        async with group_member(groups, topic) as consumer:
            assert (await anext(aiter(consumer))).value == b"2"
            await consumer.commit()
        async with group_member(groups, topic) as consumer:
            assert (await anext(aiter(consumer))).value == b"3"

    run(work)


def test_a_member_takes_over_partitions_when_another_leaves(groups: GroupBroker, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=groups.bootstrap) as producer:
            await producer.send(topic, b"first")
        async with group_member(groups, topic) as first:
            assert (await anext(aiter(first))).value == b"first"
            async with group_member(groups, topic) as second:
                waiting = asyncio.ensure_future(anext(aiter(second)))
                await first.commit()
                await first.close()
                async with Producer(bootstrap_servers=groups.bootstrap) as producer:
                    await producer.send(topic, b"second")
                assert (await waiting).value == b"second"

    run(work)


def test_two_members_share_the_partitions(groups: GroupBroker, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=groups.bootstrap) as producer:
            await cluster_of(producer).call(create_topic(topic, 4, 1))
        async with group_member(groups, topic) as first, group_member(groups, topic) as second:
            while {len(first.assignment), len(second.assignment)} != {2}:
                await asyncio.gather(first.poll(timeout_ms=50), second.poll(timeout_ms=50))
            assert len({*first.assignment, *second.assignment}) == 4

    run(work)


def test_a_partition_moves_only_after_its_record_was_processed(groups: GroupBroker, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=groups.bootstrap) as producer:
            await cluster_of(producer).call(create_topic(topic, 2, 1))
            await producer.send(topic, b"a", partition=0)
            await producer.send(topic, b"b", partition=1)
        async with group_member(groups, topic) as first:
            seen = [(await anext(aiter(first))).value]
            async with group_member(groups, topic) as second:
                assert await second.poll(timeout_ms=1_500) == []
                assert len(first.assignment) == 2
                while len(seen) < 2:
                    polled = await asyncio.gather(first.poll(timeout_ms=50), second.poll(timeout_ms=50))
                    seen += [record.value for records in polled for record in records]
        assert {*seen} == {b"a", b"b"}

    run(work)


def test_a_static_member_can_read_other_topics_after_a_restart(groups: GroupBroker, topic: str) -> None:
    async def work() -> None:
        for name in (topic, f"{topic}.new"):
            async with Producer(bootstrap_servers=groups.bootstrap) as producer:
                await producer.send(name, name)
            async with Consumer(
                name,
                bootstrap_servers=groups.bootstrap,
                group_id=topic,
                group_instance_id="one",
                group_protocol=groups.protocol,  # type: ignore[arg-type]
                auto_offset_reset="earliest",
            ) as consumer:
                assert (await anext(aiter(consumer))).value == name.encode()

    run(work)


@pytest.mark.parametrize(
    ("assignor", "expected"),
    [
        ("range", [[0, 1], [2, 3]]),
        ("roundrobin", [[0, 2], [1, 3]]),
        ("sticky", ANY),
        ("cooperative-sticky", ANY),
    ],
)
def test_a_classic_group_uses_the_chosen_assignor(
    ottla_servers: str, topic: str, assignor: str, expected: list[list[int]]
) -> None:
    def member() -> Consumer:
        return group_member(
            GroupBroker(ottla_servers, "classic"), topic, partition_assignment_strategy=[assignor]
        )

    async def work() -> None:
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.create_topic(topic, 4)
            async with member() as first, member() as second:
                while {len(first.assignment), len(second.assignment)} != {2}:
                    await asyncio.gather(first.poll(timeout_ms=50), second.poll(timeout_ms=50))
                assert len({*first.assignment, *second.assignment}) == 4
                assigned = [sorted(index for _, index in each.assignment) for each in (first, second)]
                assert sorted(assigned) == expected
                assert (await admin.describe_group(f"readers of {topic}")).assignor == assignor

    run(work)


@pytest.mark.parametrize("assignor", ["uniform", "range"])
def test_the_coordinator_uses_the_chosen_remote_assignor(bootstrap: str, topic: str, assignor: str) -> None:
    async def work() -> None:
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(topic)
            async with group_member(
                GroupBroker(bootstrap, "consumer"), topic, group_remote_assignor=assignor
            ) as consumer:
                while not consumer.assignment:
                    await consumer.poll(timeout_ms=50)
                assert (await admin.describe_group(f"readers of {topic}")).assignor == assignor

    run(work)


def test_an_unknown_remote_assignor_is_rejected(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        async with group_member(
            GroupBroker(bootstrap, "consumer"), topic, group_remote_assignor="fair"
        ) as consumer:
            await consumer.poll()

    with pytest.raises(ApiError) as refused:
        run(work)
    assert refused.value.code is ErrorCode.UNSUPPORTED_ASSIGNOR


def test_a_restarted_static_member_replaces_its_killed_process_immediately(
    groups: GroupBroker, topic: str
) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=groups.bootstrap) as producer:
            await producer.send(topic, "72")
        for _ in range(2):
            async with group_member(groups, topic, group_instance_id="one") as consumer:
                assert await consumer.poll(timeout_ms=30_000)
                await consumer.close(leave=False)

    run(work)
