"""Consumers of a share group get each record once, also from the same partition."""

import asyncio
from typing import Any

import pytest

from ottla.client import (
    Acknowledgement,
    Admin,
    Consumer,
    ConsumerRecord,
    Producer,
    ShareConsumer,
    Topic,
    UndecodableRecord,
    blocking,
)
from ottla.client.share_consumer import AcknowledgedOffsets
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.testing import broker
from tests.client.running import run
from tests.support.nodes.features import disable_new_groups
from tests.support.waiting import wait_until_async


@pytest.fixture(params=["ottla", pytest.param("apache", marks=pytest.mark.needs("kafka"))])
def share_servers(request: pytest.FixtureRequest) -> str:
    """The address of a node on which share groups are enabled."""
    servers: str = request.getfixturevalue(f"{request.param}_servers")
    return servers


async def prepare(servers: str, topic: str, *values: int) -> Topic[bytes | None, int]:
    """Write `values`, which a share group of the same name as the topic reads from the beginning."""
    numbers = Topic(topic, value=int)
    async with Admin(bootstrap_servers=servers) as admin:
        group = ConfigResource(ConfigResourceType.GROUP, topic)
        await admin.alter_configs(group, {"share.auto.offset.reset": "earliest"}, [])
    async with Producer(bootstrap_servers=servers) as producer:
        for value in values:
            await producer.send(numbers, value)
    return numbers


@pytest.mark.integration
def test_two_consumers_share_the_records_of_one_partition(share_servers: str, topic: str) -> None:
    async def work() -> None:
        numbers = await prepare(share_servers, topic, *range(20))
        seen: list[int] = []

        async def read() -> None:
            async with ShareConsumer(
                numbers, group_id=topic, bootstrap_servers=share_servers, max_poll_records=2
            ) as consumer:
                while len(seen) < 20:
                    seen.extend(record.value for record in await consumer.poll(timeout_ms=100))
                    await asyncio.sleep(0)
                await consumer.commit()

        await asyncio.gather(read(), read())
        assert sorted(seen) == [*range(20)]

    run(work)


def test_a_record_is_delivered_again_after_an_exception(share_servers: str, topic: str) -> None:
    async def work() -> None:
        numbers = await prepare(share_servers, topic, 1, 2)

        def consumer() -> ShareConsumer[bytes | None, int]:
            return ShareConsumer(numbers, group_id=topic, bootstrap_servers=share_servers)

        async def fail() -> None:
            async with consumer() as first:
                async for record in first:
                    if record.value == 2:
                        raise ZeroDivisionError

        with pytest.raises(ZeroDivisionError):
            await fail()
        async with consumer() as second:
            record = await anext(second)
            assert (record.value, record.delivery_count) == (2, 2)

    run(work)


@pytest.mark.integration
def test_released_records_are_redelivered_and_rejected_ones_are_not(share_servers: str, topic: str) -> None:
    async def work() -> None:
        numbers = await prepare(share_servers, topic, 1, 2, 3)
        async with ShareConsumer(numbers, group_id=topic, bootstrap_servers=share_servers) as consumer:
            seen: list[int] = []
            while len(seen) < 4:
                for record in await consumer.poll():
                    seen.append(record.value)
                    if record.value == 1:
                        consumer.acknowledge(record, Acknowledgement.REJECT)
                    elif record.value == 2 and record.delivery_count == 1:
                        consumer.acknowledge(record, Acknowledgement.RELEASE)
            assert sorted(seen) == [1, 2, 2, 3]
            assert await consumer.poll(timeout_ms=700) == []

    run(work)


def test_a_renewed_record_is_returned_again_until_it_is_accepted(share_servers: str, topic: str) -> None:
    async def work() -> None:
        numbers = await prepare(share_servers, topic, 1, 2)
        async with ShareConsumer(numbers, group_id=topic, bootstrap_servers=share_servers) as consumer:
            outcomes: list[AcknowledgedOffsets] = []
            consumer.on_acknowledged = outcomes.extend
            first, second = await consumer.poll()
            consumer.acknowledge(first, Acknowledgement.RENEW)
            assert [record.value for record in await consumer.poll()] == [1]
            await consumer.commit()
            partition = TopicPartition(topic, 0)
            assert outcomes == [(partition, [0, 1], None), (partition, [0], None)]
            assert (second.value, await consumer.poll(timeout_ms=700)) == (2, [])

    run(work)


def test_an_unknown_acknowledgement_type_is_rejected(share_servers: str, topic: str) -> None:
    async def work() -> None:
        numbers = await prepare(share_servers, topic, 1)
        async with ShareConsumer(numbers, group_id=topic, bootstrap_servers=share_servers) as consumer:
            record = await anext(consumer)
            kind: Any = "REJECT"
            with pytest.raises(ValueError, match="'REJECT' is not a valid Acknowledgement"):
                consumer.acknowledge(record, kind)
            consumer.acknowledge(record)

    run(work)


def test_records_before_an_undecodable_one_are_delivered(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        numbers = await prepare(ottla_servers, topic, 1)
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(topic, "not a number")
            await producer.send(numbers, 3)
        async with ShareConsumer(numbers, group_id=topic, bootstrap_servers=ottla_servers) as consumer:
            assert [record.value for record in await consumer.poll()] == [1]
            with pytest.raises(UndecodableRecord):
                await consumer.poll()
            assert [record.value for record in await consumer.poll()] == [3]

    run(work)


def test_the_blocking_consumer_receives_a_released_record_again(share_servers: str, topic: str) -> None:
    numbers = asyncio.run(prepare(share_servers, topic, 1))
    with blocking.ShareConsumer(numbers, group_id=topic, bootstrap_servers=share_servers) as consumer:
        outcomes: list[AcknowledgedOffsets] = []
        consumer.on_acknowledged = outcomes.extend
        consumer.acknowledge(next(consumer), Acknowledgement.RELEASE)
        consumer.commit()
        assert outcomes == [(TopicPartition(topic, 0), [0], None)]
        assert [record.delivery_count for record in consumer.poll(timeout_ms=60_000)] == [2]


def test_an_exception_in_the_blocking_consumer_releases_only_the_current_record(
    ottla_servers: str, topic: str
) -> None:
    numbers = asyncio.run(prepare(ottla_servers, topic, 1, 0))
    first, second = (
        blocking.ShareConsumer(numbers, group_id=topic, bootstrap_servers=ottla_servers) for _ in range(2)
    )
    with pytest.raises(ZeroDivisionError), first:
        sum(1 / record.value for record in first)
    with second:
        assert [record.value for record in second.poll(timeout_ms=60_000)] == [0]


def test_the_error_for_disabled_share_groups_explains_how_to_enable_them() -> None:
    async def work(servers: str) -> None:
        async with ShareConsumer("scans", group_id="radiology", bootstrap_servers=servers) as consumer:
            with pytest.raises(ApiError, match=r"upgrade --feature share\.version=1"):
                await consumer.poll()

    with broker() as node:
        disable_new_groups(int(node.bootstrap.rpartition(":")[2]))
        run(lambda: work(node.bootstrap))


def test_leaving_the_with_block_does_not_accept_the_last_record(ottla_servers: str, topic: str) -> None:
    numbers = asyncio.run(prepare(ottla_servers, topic, 1))
    for delivery_count in (1, 2):
        with blocking.ShareConsumer(numbers, group_id=topic, bootstrap_servers=ottla_servers) as consumer:
            assert [record.delivery_count for record in consumer.poll(timeout_ms=10_000)] == [delivery_count]


def test_process_accepts_handled_records_and_rejects_dead_letters(share_servers: str, topic: str) -> None:
    async def work() -> None:
        numbers = await prepare(share_servers, topic, 1, 0, 2)
        seen: list[int] = []

        async def handle(record: ConsumerRecord[Any, int]) -> None:
            seen.append(record.value)
            if record.value == 1 and record.delivery_count == 1:
                consumer.acknowledge(record, Acknowledgement.RELEASE)
            if len(seen) == 5:
                consumer.stop()
            if not record.value:
                raise ZeroDivisionError

        settings: dict[str, Any] = {"group_id": topic, "bootstrap_servers": share_servers}
        async with ShareConsumer(numbers, **settings) as consumer:
            await consumer.process(
                handle, concurrency=3, retry_delays_ms=(1,), dead_letter_topic=f"{topic}.dead"
            )
        assert sorted(seen) == [0, 0, 1, 1, 2]
        await prepare(share_servers, topic, 3)
        async with ShareConsumer(numbers, **settings) as consumer:
            assert [record.value for record in await consumer.poll()] == [3]
        dead = Topic(f"{topic}.dead", value=int)
        async with Consumer(dead, bootstrap_servers=share_servers, auto_offset_reset="earliest") as letters:
            assert [record.value for record in await letters.poll()] == [0]

    run(work)


@pytest.mark.integration
def test_process_sends_acknowledgements_while_a_later_record_is_slow(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        numbers = await prepare(ottla_servers, topic, 1, 2)
        outcomes: list[AcknowledgedOffsets] = []

        async def handle(record: ConsumerRecord[Any, int]) -> None:
            if record.value == 2:
                await wait_until_async(lambda: outcomes)
                consumer.stop()

        async with ShareConsumer(numbers, group_id=topic, bootstrap_servers=ottla_servers) as consumer:
            consumer.on_acknowledged = outcomes.extend
            await consumer.process(handle, dead_letter_topic=f"{topic}.failed")
            assert outcomes[0] == (TopicPartition(topic, 0), [0], None)

    run(work)


def test_a_new_group_gets_the_records_that_arrive_while_its_only_worker_restarts(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        async with (
            Producer(bootstrap_servers=ottla_servers) as producer,
            Admin(bootstrap_servers=ottla_servers) as admin,
        ):
            group = ConfigResource(ConfigResourceType.GROUP, topic)
            await admin.alter_configs(group, {"share.auto.offset.reset": "latest"}, [])
            await producer.send(topic, "before the group")

            async def has_started() -> bool:
                await first.poll(timeout_ms=20)
                return bool(first.assignment) and any((await admin.fetch_share_group_offsets(topic)).values())

            async with ShareConsumer(topic, bootstrap_servers=ottla_servers, group_id=topic) as first:
                await wait_until_async(has_started, timeout_s=20)
            await producer.send(topic, "meanwhile")
        async with ShareConsumer(topic, bootstrap_servers=ottla_servers, group_id=topic) as second:
            assert [record.value for record in await second.poll()] == [b"meanwhile"]

    run(work)
