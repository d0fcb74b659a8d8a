"""A replayed dead letter reaches one member of the group that failed, and no other consumer."""

import asyncio
from collections import Counter
from contextlib import AsyncExitStack
from random import Random
from typing import Any

import pytest

from ottla.client import Acknowledgement, Admin, Consumer, ConsumerRecord, Producer, ShareConsumer
from ottla.client.core.dead_letter import CONNECT, DeadLetter, letter_headers
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from tests.client.consuming.shares.test_share_consumer import prepare
from tests.client.running import run
from tests.overview.letters import operating
from tests.support.waiting import wait_until_async


@pytest.mark.parametrize("kind", ["group", "transactions", "share-group"])
@pytest.mark.integration
def test_only_one_member_of_the_failing_group_receives_a_replay(
    ottla_servers: str, topic: str, kind: str
) -> None:
    random = Random(kind)
    failures = {number: random.randrange(3) for number in range(8)}
    attempts = Counter[int]()
    bystander: list[int] = []
    options: dict[str, Any] = {"retry_delays_ms": (), "dead_letter_topic": f"{topic}.dead"}
    shared: dict[str, Any] = {"bootstrap_servers": ottla_servers, "fetch_max_wait_ms": 20}
    quick: dict[str, Any] = shared | {"auto_offset_reset": "earliest", "heartbeat_interval_ms": 50}

    async def handle(record: ConsumerRecord[Any, int]) -> None:
        attempts[record.value] += 1
        if attempts[record.value] <= failures[record.value]:
            raise LookupError

    async def work() -> None:
        numbers = await prepare(ottla_servers, topic, *failures)
        other = Consumer(numbers, group_id=f"{topic}-other", **quick)
        members: list[Any] = [
            ShareConsumer(numbers, group_id=topic, **shared)
            if kind == "share-group"
            else Consumer(numbers, group_id=topic, **quick)
            for _ in range(2)
        ]

        async def serve(member: Any) -> None:
            if kind != "transactions":
                await member.process(handle, **options)
                return
            async with Producer(
                bootstrap_servers=ottla_servers, transactional_id=str(id(member))
            ) as producer:
                await member.process_in_transactions(handle, producer, max_records=1, **options)

        async with AsyncExitStack() as stack, asyncio.TaskGroup() as tasks:
            operator = await stack.enter_async_context(operating(ottla_servers, f"{topic}.dead"))
            for consumer in (other, *members):
                await stack.enter_async_context(consumer)
            tasks.create_task(other.process(lambda record: bystander.append(record.value), **options))
            for member in members:
                tasks.create_task(serve(member))
            for attempt in (1, 2):
                expected = [attempt] * sum(count >= attempt for count in failures.values())
                letters = await operator.until(
                    lambda found, expected=expected: [letter.attempts for letter in found] == expected  # type: ignore[misc]
                )
                assert (await operator.replay_all()).accepted == len(letters)
            await operator.until_open(0)
            await wait_until_async(lambda: len(bystander) >= len(attempts) == len(failures))
            for consumer in (other, *members):
                consumer.stop()

    run(work)
    assert attempts == {number: count + 1 for number, count in failures.items()}
    assert sorted(bystander) == list(failures)


def test_a_share_consumer_receives_a_replay_from_the_broker_side_dead_letter_queue(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        queue = f"dlq.{topic}"
        numbers = await prepare(ottla_servers, topic, 7)
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.create_topic(queue, configs={"errors.deadletterqueue.group.enable": "true"})
            group = ConfigResource(ConfigResourceType.GROUP, topic)
            await admin.alter_configs(group, {"errors.deadletterqueue.topic.name": queue}, [])
        async with operating(ottla_servers, queue) as operator:
            async with ShareConsumer(
                numbers, group_id=topic, bootstrap_servers=ottla_servers, fetch_max_wait_ms=20
            ) as consumer:
                for _ in range(2):
                    consumer.acknowledge(await anext(consumer), Acknowledgement.REJECT)
                    await consumer.commit()
                    [letter] = await operator.until_open(1)
                    await operator.replay_all()
                consumer.acknowledge(record := await anext(consumer))
            await operator.until_open(0)
        assert (letter.reader, record.value) == (f"share-group:{topic}", 7)
        assert "did not accept" in str(letter.obstacle)

    run(work)


@pytest.mark.parametrize("accepts", [False, True])
def test_a_consumer_with_stored_offsets_receives_replays_only_if_it_opts_in(
    ottla_servers: str, topic: str, *, accepts: bool
) -> None:
    async def handle(record: ConsumerRecord[Any, int]) -> None:
        if not record.is_replay:
            raise LookupError

    async def work() -> None:
        numbers = await prepare(ottla_servers, topic, 7)
        consumer = Consumer(
            numbers, group_id=topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest"
        )
        consumer.stored_offsets = lambda _: {}
        dead = f"{topic}.dead"
        async with operating(ottla_servers, dead) as operator, consumer, asyncio.TaskGroup() as tasks:
            tasks.create_task(
                consumer.process(handle, retry_delays_ms=(), dead_letter_topic=dead, accepts_replays=accepts)
            )
            await operator.until_open(1)
            await operator.replay_all()
            await operator.until_open(0 if accepts else 1)
            consumer.stop()

    run(work)


def test_record_headers_cannot_redirect_a_replay() -> None:
    common: dict[str, Any] = {"attempts": 1, "now_ms": 1, "timestamp_ms": 1}
    forged = letter_headers(None, CONNECT, {"topic": "other"}, reader="group:other", **common)
    headers = letter_headers(forged, CONNECT, {"topic": "beds"}, reader=None, **common)
    letter = DeadLetter(ConsumerRecord("dead", 0, 0, 1, None, b"1", tuple(headers)))
    assert (letter.reader, letter.origin.topic, letter.has_content) == ("", "beds", True)
    assert letter.original_record().headers == tuple(forged)
