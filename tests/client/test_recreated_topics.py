"""Offsets of a deleted topic mean nothing in a new topic with the same name."""

import pytest

from ottla.client import Admin, Consumer, Producer
from tests.client.running import run
from tests.support.waiting import wait_until_async


@pytest.mark.parametrize("has_group", [False, True])
def test_a_recreated_topic_is_read_from_where_auto_offset_reset_says(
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
