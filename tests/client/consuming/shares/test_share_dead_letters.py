"""`ShareConsumer.process` only runs if something keeps the records that reach the delivery limit."""

import asyncio
from typing import Any

import pytest

from ottla.client import Admin, ConsumerRecord, ShareConsumer, blocking
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.testing import broker
from tests.client.consuming.shares.test_share_acknowledgements import a_worker
from tests.client.consuming.shares.test_share_consumer import prepare
from tests.client.running import run

pytestmark = pytest.mark.integration


async def add_broker_queue(servers: str, group: str) -> None:
    queue = f"dlq.{group}"
    async with Admin(bootstrap_servers=servers) as admin:
        await admin.create_topic(queue, configs={"errors.deadletterqueue.group.enable": True})
        resource = ConfigResource(ConfigResourceType.GROUP, group)
        await admin.alter_configs(resource, {"errors.deadletterqueue.topic.name": queue})


def test_process_without_any_dead_letter_queue_is_rejected_before_it_uses_a_delivery(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        async with await a_worker(ottla_servers, topic, 7) as consumer:
            with pytest.raises(ValueError, match=f'dead_letter_topic="{topic}.failed"'):
                await asyncio.wait_for(consumer.process(print), 10)
            assert [(record.value, record.delivery_count) for record in await consumer.poll()] == [(7, 1)]

    run(work)


def test_with_the_brokers_queue_a_failed_record_is_released_and_its_error_raised(
    ottla_servers: str, topic: str
) -> None:
    def handle(record: ConsumerRecord[Any, int]) -> None:
        if not record.value:
            raise ZeroDivisionError

    numbers = asyncio.run(prepare(ottla_servers, topic, 1, 0))
    asyncio.run(add_broker_queue(ottla_servers, topic))
    with blocking.ShareConsumer(numbers, group_id=topic, bootstrap_servers=ottla_servers) as consumer:
        with pytest.raises(ZeroDivisionError):
            consumer.process(handle, retry_delays_ms=())
        assert [(record.value, record.delivery_count) for record in consumer.poll()] == [(0, 2)]


def test_an_outage_is_not_mistaken_for_a_missing_queue(topic: str) -> None:
    async def work() -> None:
        numbers = await prepare(kafka.bootstrap, topic, 1)
        await add_broker_queue(kafka.bootstrap, topic)
        async with ShareConsumer(
            numbers, group_id=topic, bootstrap_servers=kafka.bootstrap, default_api_timeout_ms=200
        ) as consumer:
            with kafka.outage():
                processing = asyncio.create_task(consumer.process(lambda _: consumer.stop()))
                done, _ = await asyncio.wait([processing], timeout=1)
                assert not done
            await processing

    with broker() as kafka:
        run(work)
