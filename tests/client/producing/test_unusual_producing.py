"""Tests that unusual producer usage raises a clear error and loses no records."""

import asyncio
from typing import Any

import pytest

from ottla.client import Admin, ApiError, ErrorCode, Producer, RecordMetadata
from tests.client.running import run


def test_a_producer_can_be_closed_twice(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(topic, "1")
            await producer.close()

    run(work)


def test_a_producer_can_be_started_by_several_tasks(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        producer = Producer(bootstrap_servers=ottla_servers)
        await asyncio.gather(producer.start(), producer.start())
        assert (await producer.send(topic, "1")).offset == 0
        await producer.close()

    run(work)


def test_a_closed_producer_rejects_records(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(topic, "1")
        for use in (producer.send(topic, "2"), producer.enqueue(topic, "2"), producer.start()):
            with pytest.raises(RuntimeError, match="The producer is closed"):
                await use

    run(work)


def test_a_record_that_is_sent_during_close_is_written(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(topic, "1")
            sending = asyncio.create_task(producer.send(topic, "2"))
            await asyncio.sleep(0)
        assert (await sending).offset == 1

    run(work)


def test_a_producer_belongs_to_one_event_loop(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(topic, "1")
            with pytest.raises(RuntimeError, match="was started in another event loop"):
                await asyncio.to_thread(asyncio.run, producer.send(topic, "2"))

    run(work)


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ({"topic": b"t"}, "topic must be a string or a Topic, not bytes"),
        ({"value": 5}, "A key or value must be bytes, a string or None, not int"),
        ({"partition": "0"}, "partition must be a partition number, not '0'"),
        ({"timestamp_ms": 0.5}, "timestamp_ms must be a whole number of milliseconds, not 0.5"),
        ({"timestamp_ms": 2**63}, "timestamp_ms must be in milliseconds since 1970"),
    ],
)
def test_an_argument_of_the_wrong_type_is_rejected_without_affecting_other_records(
    ottla_servers: str, topic: str, arguments: dict[str, Any], reason: str
) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.enqueue(topic, "1")
            with pytest.raises((TypeError, ValueError), match=reason):
                await producer.enqueue(**{"topic": topic, "value": "2", **arguments})
            assert (await producer.send(topic, "3")).offset == 1

    run(work)


def test_a_failing_callback_is_logged_and_other_records_still_complete(
    ottla_servers: str, topic: str, caplog: pytest.LogCaptureFixture
) -> None:
    def fail(result: RecordMetadata | ApiError) -> None:
        raise ZeroDivisionError

    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.enqueue(topic, "1", on_delivery=fail)
            assert (await producer.send(topic, "2")).offset == 1

    run(work)
    assert "The on_delivery callback failed" in caplog.text


def test_a_thousand_tasks_share_a_small_buffer(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers, buffer_memory=100_000) as producer:
            await asyncio.gather(*(producer.enqueue(topic, bytes(5_000)) for _ in range(1_000)))
            assert (await producer.send(topic, "last")).offset == 1_000

    run(work)


def test_cancelled_calls_do_not_lose_other_records(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for steps in range(30):
                sending = asyncio.create_task(producer.send(topic, "cancelled"))
                for _ in range(steps):
                    await asyncio.sleep(0)
                sending.cancel()
                await asyncio.gather(sending, return_exceptions=True)
            offset = (await producer.send(topic, "1")).offset
            assert (await producer.send(topic, "2")).offset == offset + 1

    run(work)


def test_an_oversized_record_fails_without_affecting_others(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.create_topic(topic, configs={"max.message.bytes": "2000"})
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for _ in range(50):
                await producer.enqueue(topic, bytes(500))
            with pytest.raises(ApiError) as refused:
                await producer.send(topic, bytes(5_000))
            assert refused.value.code is ErrorCode.MESSAGE_TOO_LARGE
            assert (await producer.send(topic, "next")).offset == 50

    run(work)


def test_a_custom_partition_hash_replaces_the_default_key_hash(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.create_topic(topic, 3)
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.enqueue_all((topic, hash_, b"ana", None, 1, ()) for hash_ in (2, 5, 8, 0))
            await producer.flush()
            assert [(await producer.send(topic, partition=each)).offset for each in range(3)] == [1, 0, 3]

    run(work)
