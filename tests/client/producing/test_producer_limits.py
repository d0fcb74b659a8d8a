"""Tests for the producer at the boundaries of its size limits and timeouts."""

import asyncio
from contextlib import ExitStack

import pytest

from ottla.client import Admin, ApiError, ErrorCode, Producer, Topic
from ottla.client.core.producer.batch import record_size
from ottla.client.schemas import JsonSchema, SchemaRegistry
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.protocol.wire.messages.produce_request import ProduceRequest
from ottla.testing import broker
from tests.client.connecting.hostile_broker import hostile_broker
from tests.client.running import run
from tests.client.schemas.schema_registry import schema_registry

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("edge", [64, 8_192, 16_384, 65_536])
def test_records_of_every_size_near_a_boundary_are_written(ottla_servers: str, topic: str, edge: int) -> None:
    async def work() -> None:
        sizes = range(max(0, edge - 100), edge + 2)
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for size in sizes:
                await producer.enqueue(topic, bytes(size))
                await producer.enqueue(topic, bytes(size), key=b"", headers=[("ward", None)])
            assert (await producer.send(topic, bytes(edge))).offset == 2 * len(sizes)

    run(work)


@pytest.mark.parametrize("limit", [1_000, 70_000])
@pytest.mark.parametrize("setting", ["max_request_size", "buffer_memory"])
def test_only_records_above_the_size_limit_are_rejected(
    ottla_servers: str, topic: str, setting: str, limit: int
) -> None:
    async def work() -> None:
        sizes, refused = range(limit - 100, limit - 80), {}
        async with Producer(bootstrap_servers=ottla_servers, **{setting: limit}) as producer:  # type: ignore[arg-type]
            for size in sizes:
                await producer.enqueue(topic, b"small")
                try:
                    await producer.enqueue(topic, bytes(size))
                except ApiError as error:
                    refused[size] = error.code
        too_large = [size for size in sizes if HEADER_SIZE + record_size(None, bytes(size), ()) > limit]
        assert refused == dict.fromkeys(too_large, ErrorCode.MESSAGE_TOO_LARGE)

    run(work)


def test_a_newly_added_partition_accepts_records(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=bootstrap) as producer:
            await producer.send(topic, "1")
            async with Admin(bootstrap_servers=bootstrap) as admin:
                await admin.create_partitions({topic: 2})
            assert (await producer.send(topic, "2", partition=1)).partition == 1

    run(work)


def test_concurrent_sends_are_written_in_call_order(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers, buffer_memory=200_000) as producer:
            for start in (0, 90):  # the topic is new, then known
                values = [bytes(30_000 if number % 3 else 10) for number in range(90)]
                written = await asyncio.gather(*(producer.send(topic, value) for value in values))
                assert [each.offset for each in written] == list(range(start, start + 90))

    run(work)


@pytest.mark.parametrize("timeout_ms", [0, 1, 300])
def test_a_record_expires_on_time_while_the_broker_is_down(topic: str, timeout_ms: int) -> None:
    async def work() -> None:
        with ExitStack() as running:
            servers = running.enter_context(broker()).bootstrap
            async with Producer(bootstrap_servers=servers, delivery_timeout_ms=timeout_ms) as producer:
                await producer.partitions_for(topic)
                await asyncio.to_thread(running.close)
                for _ in range(2):
                    with pytest.raises(ApiError):
                        await asyncio.wait_for(producer.send(topic, "1"), 20)

    run(work)


def test_a_record_expires_on_time_while_its_request_is_unanswered() -> None:
    async def work() -> None:
        async with (
            hostile_broker({ProduceRequest: b""}) as servers,
            Producer(bootstrap_servers=servers, delivery_timeout_ms=100, acks=1) as producer,
        ):
            for _ in range(2):
                with pytest.raises(ApiError, match="Expiring 1 record"):
                    await asyncio.wait_for(producer.send("t", "1"), 20)

    run(work)


def test_flush_returns_while_another_task_keeps_writing(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        delivered: list[object] = []
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.enqueue(topic, "first", on_delivery=delivered.append)
            flushing = asyncio.create_task(producer.flush())
            async with asyncio.timeout(20):
                while not flushing.done():
                    await producer.enqueue(topic, "later")
                    await asyncio.sleep(0)
            assert delivered

    run(work)


def test_concurrent_sends_keep_their_order_while_a_schema_is_registered(
    ottla_servers: str, topic: str
) -> None:
    async def work(url: str) -> None:
        numbers = Topic(topic, value=JsonSchema(SchemaRegistry(url), int))
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            written = await asyncio.gather(*(producer.send(numbers, number) for number in range(50)))
        assert [each.offset for each in written] == list(range(50))

    with schema_registry() as url:
        run(lambda: work(url))


def test_a_send_does_not_overtake_sends_that_waited_for_schema_registration(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        numbers = Topic(topic, value=JsonSchema(SchemaRegistry(f"mock://{topic}"), int))
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(topic, b"the producer now knows the partitions")
            waiting = [asyncio.create_task(producer.enqueue(numbers, number)) for number in range(50)]
            await waiting[0]
            last = await producer.send(numbers, 50)
            await asyncio.gather(*waiting)
        assert last.offset == 51

    run(work)
