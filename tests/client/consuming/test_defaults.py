"""Tests that a default consumer skips no records, hides aborted ones and joins either kind of group."""

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import pytest
from aiokafka import AIOKafkaConsumer

from ottla.client import Admin, Consumer, Producer, TopicPartition
from ottla.client.core.admin.groups import GroupType
from ottla.metrics.sensors import MetricName
from ottla.testing import broker
from tests.client.running import run
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration


def a_member(bootstrap: str, topic: str, **settings: Any) -> Consumer:
    return Consumer(topic, bootstrap_servers=bootstrap, group_id=topic, **settings)


async def write(bootstrap: str, topic: str, value: bytes, partition: int = 0) -> None:
    async with Producer(bootstrap_servers=bootstrap) as producer:
        await producer.send(topic, value, partition=partition)


async def first_value(consumer: Consumer) -> bytes | None:
    async with consumer:
        return (await consumer.poll())[0].value


async def joined_type(bootstrap: str, topic: str, **settings: Any) -> GroupType:
    await write(bootstrap, topic, b"first")
    async with Admin(bootstrap_servers=bootstrap) as admin, a_member(bootstrap, topic, **settings) as member:
        await member.poll()
        return (await admin.describe_group(topic)).type


def test_a_new_group_starts_with_the_first_committed_record(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=bootstrap, transactional_id=topic) as producer:
            with suppress(ZeroDivisionError):
                async with producer.transaction():
                    await producer.send(topic, b"aborted")
                    raise ZeroDivisionError
        await write(bootstrap, topic, b"committed")
        assert await first_value(a_member(bootstrap, topic)) == b"committed"

    run(work)


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({}, GroupType.CONSUMER),
        ({"partition_assignment_strategy": ["range"]}, GroupType.CLASSIC),
        ({"session_timeout_ms": 45_000}, GroupType.CLASSIC),
        ({"properties": {"heartbeat.interval.ms": "3000"}}, GroupType.CLASSIC),
    ],
)
def test_the_classic_protocol_is_chosen_only_if_classic_settings_are_given(
    bootstrap: str, topic: str, settings: dict[str, Any], expected: GroupType
) -> None:
    async def work() -> None:
        assert await joined_type(bootstrap, topic, **settings) is expected

    run(work)


def test_mixing_settings_from_both_protocols_is_rejected() -> None:
    with pytest.raises(ValueError, match="group_remote_assignor can't be combined"):
        a_member("localhost:9092", "beds", group_remote_assignor="range", session_timeout_ms=10_000)


def test_a_consumer_falls_back_to_the_classic_protocol_if_brokers_do_not_offer_the_new_one(
    topic: str,
) -> None:
    async def work() -> None:
        assert await joined_type(node.bootstrap, topic) is GroupType.CLASSIC

    with broker(group_coordinator_rebalance_protocols="classic") as node:
        run(work)


@pytest.fixture
def without_upgrades() -> Iterator[str]:
    with broker(group_consumer_migration_policy="disabled") as node:
        yield node.bootstrap


def test_a_group_that_cannot_be_upgraded_stays_classic(without_upgrades: str, topic: str) -> None:
    async def work() -> None:
        async with Admin(bootstrap_servers=without_upgrades) as admin:
            await admin.create_topic(topic, 2)
        async with a_member(without_upgrades, topic, heartbeat_interval_ms=100) as old:
            await wait_until_async(lambda: old.assignment, "the first member to join")
            async with a_member(without_upgrades, topic) as new:
                await wait_until_async(lambda: new.assignment, "the second member to join")

    run(work)


@pytest.mark.parametrize("settings", [{}, {"partition_assignment_strategy": ["roundrobin"]}])
def test_a_consumer_shares_a_group_with_aiokafka(
    bootstrap: str, topic: str, settings: dict[str, Any]
) -> None:
    async def work() -> None:
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(topic, 2)
        async with (
            AIOKafkaConsumer(
                topic, bootstrap_servers=bootstrap, group_id=topic, heartbeat_interval_ms=100
            ) as old,
            a_member(bootstrap, topic, **settings) as new,
        ):
            await wait_until_async(lambda: len(new.assignment) == len(old.assignment()) == 1, "a rebalance")

    run(work)


def test_two_topics_with_equal_partition_counts_are_copartitioned_across_members(
    bootstrap: str, topic: str
) -> None:
    topics = [topic, f"{topic}.other"]

    def numbers(member: Consumer, name: str) -> set[int]:
        return {partition.partition for partition in member.assignment if partition.topic == name}

    def is_settled(first: Consumer, second: Consumer) -> bool:
        """The coordinator may learn of the second topic only after its first assignment."""
        return bool(first.assignment and second.assignment) and len(first.assignment + second.assignment) == 6

    async def work() -> None:
        async with Admin(bootstrap_servers=bootstrap) as admin:
            for name in topics:
                await admin.create_topic(name, 3)
        members = [Consumer(topics, bootstrap_servers=bootstrap, group_id=topic) for _ in range(2)]
        async with members[0], members[1]:
            await wait_until_async(lambda: is_settled(*members), "the end of the rebalance")
            for member in members:
                assert numbers(member, topics[0]) == numbers(member, topics[1])

    run(work)


@pytest.mark.parametrize("enable_auto_commit", [True, False])
def test_latest_offset_reset_skips_nothing_if_a_consumer_restarts_before_committing(
    bootstrap: str, topic: str, enable_auto_commit: bool
) -> None:
    def member() -> Consumer:
        return a_member(bootstrap, topic, auto_offset_reset="latest", enable_auto_commit=enable_auto_commit)

    async def work() -> None:
        await write(bootstrap, topic, b"before")
        async with member():
            pass
        await write(bootstrap, topic, b"after")
        assert await first_value(member()) == b"after"

    run(work)


def test_latest_offset_reset_does_not_skip_the_first_record_of_a_new_topic(
    bootstrap: str, topic: str
) -> None:
    def member() -> Consumer:
        pattern = re.compile(f"{topic}.*")
        return Consumer(pattern, bootstrap_servers=bootstrap, group_id=topic, auto_offset_reset="latest")

    async def work() -> None:
        await write(bootstrap, topic, b"before")
        async with member():
            pass
        await write(bootstrap, f"{topic}.new", b"after")
        assert await first_value(member()) == b"after"

    run(work)


@pytest.mark.parametrize("reset", ["earliest", "latest"])
def test_a_consumer_whose_position_was_deleted_warns_and_resets_to_the_earliest_offset(
    bootstrap: str, topic: str, reset: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def work() -> None:
        for value in (b"read", b"deleted", b"kept"):
            await write(bootstrap, topic, value)
        partition = TopicPartition(topic, 0)
        async with Consumer((), bootstrap_servers=bootstrap, group_id=topic) as operator:
            await operator.commit({partition: 1})
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.delete_records({partition: 2})
        async with a_member(bootstrap, topic, auto_offset_reset=reset) as member:
            assert (await member.poll())[0].value == b"kept"
            assert member.metrics()[MetricName("offset-reset-total", "consumer-fetch-manager-metrics")] == 1

    run(work)
    assert f"Offset 1 is out of range for partition {topic}-0, resetting it to 2." in caplog.text
