"""Tests that a deleted topic's offsets are not applied to a new topic with the same name."""

import re
from contextlib import suppress

import pytest

from ottla.client import Admin, ApiError, Consumer, Producer, TopicPartition
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.call import ANYONE
from ottla.protocol.wire.messages.offset_commit_request import OffsetCommitRequest
from tests.client.consuming.test_handled_records import committed, member_settings, write
from tests.client.running import run
from tests.support.waiting import wait_until_async


@pytest.mark.parametrize("has_group", [False, True])
def test_a_recreated_topic_is_read_according_to_auto_offset_reset(
    ottla_servers: str, topic: str, *, has_group: bool
) -> None:
    async def create(admin: Admin, values: list[bytes]) -> None:
        await admin.create_topic(topic)
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for value in values:
                await producer.enqueue(topic, value)

    async def read(consumer: Consumer, values: list[bytes]) -> None:
        found: list[bytes | None] = []

        async def has_last() -> bool:
            found.extend(record.value for record in await consumer.poll(timeout_ms=10))
            return values[-1] in found

        await wait_until_async(has_last, timeout_s=20)
        assert found == values

    async def work() -> None:
        old, new = [b"old %d" % at for at in range(10)], [b"new %d" % at for at in range(15)]
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await create(admin, old)
            async with Consumer(
                topic,
                bootstrap_servers=ottla_servers,
                group_id=topic if has_group else None,
                auto_offset_reset="earliest",
                allow_auto_create_topics=False,
                fetch_max_wait_ms=50,
            ) as consumer:
                await read(consumer, old)
                await admin.delete_topics([topic])
                await create(admin, new)
                await read(consumer, new)

    run(work)


def test_a_groupless_pattern_subscription_drops_a_deleted_topic(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, 1)
        pattern = re.compile(re.escape(topic))
        async with (
            Admin(bootstrap_servers=ottla_servers) as admin,
            Consumer(
                pattern, bootstrap_servers=ottla_servers, auto_offset_reset="earliest", fetch_max_wait_ms=50
            ) as consumer,
        ):

            async def has_forgotten() -> bool:
                await consumer.poll(timeout_ms=10)
                return not consumer.assignment

            await anext(aiter(consumer))
            await admin.delete_topics([topic])
            await wait_until_async(has_forgotten, timeout_s=20)

    run(work)


def test_an_offset_from_a_deleted_topic_is_not_committed_to_the_recreated_topic(
    bootstrap: str, topic: str
) -> None:
    async def work() -> None:
        await write(bootstrap, topic, 9)
        partition = TopicPartition(topic, 0)
        async with (
            Admin(bootstrap_servers=bootstrap) as admin,
            Consumer((), enable_auto_commit=False, **member_settings(bootstrap, topic)) as consumer,
        ):
            channel = await cluster_of(consumer).channel(ANYONE)
            if channel.connection.version_of(OffsetCommitRequest) < 10:
                pytest.skip("This broker commits only by topic name.")
            consumer.assign([partition])
            await consumer.poll()
            consumer.pause([partition])  # so that no fetch notices the new topic
            await admin.delete_topics([topic])
            await admin.create_topic(topic)
            await write(bootstrap, topic, 1)
            with suppress(ApiError):
                await consumer.commit()
            assert await committed(bootstrap, topic) == 0

    run(work)
