"""A service that reads, transforms and writes processes each record exactly once."""

import asyncio

import pytest

from ottla.client import Consumer, ConsumerRecord, Producer, Topic, UndecodableRecord
from ottla.testing import broker
from tests.client.conftest import GroupBroker
from tests.client.running import run

pytestmark = pytest.mark.integration


def test_each_record_is_processed_exactly_once_despite_failures(groups: GroupBroker, topic: str) -> None:
    orders, results = Topic(topic, value=int), Topic(f"{topic}.results", value=int)
    servers, count = groups.bootstrap, 200

    async def serve(fails_at: list[int]) -> None:
        async with (
            Producer(bootstrap_servers=servers, transactional_id=topic) as producer,
            Consumer(
                orders,
                bootstrap_servers=servers,
                group_id=topic,
                group_protocol=groups.protocol,  # type: ignore[arg-type]
                auto_offset_reset="earliest",
                isolation_level="read_committed",
            ) as consumer,
        ):

            async def handle(record: ConsumerRecord[bytes | None, int]) -> None:
                await producer.enqueue(results, record.value * 2)
                if record.value in fails_at:
                    fails_at.remove(record.value)
                    raise LookupError
                if record.value == count - 1:
                    consumer.stop()

            await consumer.process_in_transactions(handle, producer, max_records=7, retry_delays_ms=(1,))

    async def work() -> None:
        async with Producer(bootstrap_servers=servers) as producer:
            for number in range(count):
                await producer.enqueue(orders, number)
        with pytest.raises(LookupError):
            await serve([50, 50, 50])
        await serve([120])
        async with Consumer(
            results, bootstrap_servers=servers, auto_offset_reset="earliest", isolation_level="read_committed"
        ) as consumer:
            read: list[int] = []
            while len(read) < count:
                read += [record.value for record in await consumer.poll()]
            assert read == [2 * number for number in range(count)]
            assert await consumer.poll(timeout_ms=200) == []

    run(work)


def test_transactions_in_a_slow_service_do_not_time_out(topic: str) -> None:
    async def work(servers: str) -> None:
        async with Producer(bootstrap_servers=servers) as producer:
            for _ in range(40):
                await producer.enqueue(topic, b"order")
        async with (
            Producer(
                bootstrap_servers=servers, transactional_id=topic, transaction_timeout_ms=500
            ) as producer,
            Consumer(
                topic, bootstrap_servers=servers, group_id=topic, auto_offset_reset="earliest"
            ) as consumer,
        ):
            processed = 0

            async def handle(record: ConsumerRecord[bytes | None, bytes | None]) -> None:
                nonlocal processed
                await asyncio.sleep(0.025)
                await producer.enqueue(f"{topic}.results", b"result")
                processed += 1
                if record.offset == 39:
                    consumer.stop()

            await consumer.process_in_transactions(handle, producer)
            assert processed == 40

    with broker(transaction_abort_timed_out_transaction_cleanup_interval_ms=50) as running:
        run(lambda: work(running.bootstrap))


def test_a_non_transactional_producer_is_rejected_immediately(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async def handle(record: ConsumerRecord[bytes | None, bytes | None]) -> None:
            raise AssertionError("there is no record")

        async with (
            Producer(bootstrap_servers=ottla_servers) as producer,
            Consumer(topic, bootstrap_servers=ottla_servers, group_id=topic) as consumer,
        ):
            with pytest.raises(ValueError, match="The producer requires the transactional_id setting"):
                await consumer.process_in_transactions(handle, producer)

    run(work)


def test_processing_resumes_past_an_undecodable_record_when_called_again(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        numbers, processed = Topic(topic, value=int), []
        async with (
            Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer,
            Consumer(
                numbers, bootstrap_servers=ottla_servers, group_id=topic, auto_offset_reset="earliest"
            ) as consumer,
        ):

            async def handle(record: ConsumerRecord[bytes | None, int]) -> None:
                processed.append(record.value)
                if record.value == 2:
                    consumer.stop()

            async with producer.transaction():
                await producer.enqueue(topic, "not a number")
                await producer.enqueue(numbers, 2)
            with pytest.raises(UndecodableRecord):
                await consumer.process_in_transactions(handle, producer)
            await consumer.process_in_transactions(handle, producer)
        assert processed == [2]

    run(work)


def test_a_record_that_always_fails_goes_to_the_dead_letter_topic_unchanged(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        numbers, results = Topic(topic, value=int), f"{topic}.results"
        async with (
            Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer,
            Consumer(
                numbers, bootstrap_servers=ottla_servers, group_id=topic, auto_offset_reset="earliest"
            ) as consumer,
        ):

            async def handle(record: ConsumerRecord[bytes | None, int]) -> None:
                await producer.enqueue(results, str(record.value))
                if record.value == 2:
                    raise ZeroDivisionError
                if record.value == 4:
                    consumer.stop()

            async with producer.transaction():
                for number in range(1, 4):
                    await producer.enqueue(numbers, number)
                await producer.enqueue(topic, "not a number")
                await producer.enqueue(numbers, 4)
            await consumer.process_in_transactions(
                handle, producer, retry_delays_ms=(1,), dead_letter_topic=f"{topic}.dead"
            )
        assert [record.value for record in await committed(results, 3)] == [b"1", b"3", b"4"]
        failed, undecodable = await committed(f"{topic}.dead", 2)
        assert (failed.value, undecodable.value) == ((2).to_bytes(8, "big"), b"not a number")
        assert dict(failed.headers)["__connect.errors.exception.class.name"] == b"ZeroDivisionError"

    async def committed(name: str, count: int) -> list[ConsumerRecord[bytes | None, bytes | None]]:
        async with Consumer(
            name,
            bootstrap_servers=ottla_servers,
            auto_offset_reset="earliest",
            isolation_level="read_committed",
        ) as reader:
            found: list[ConsumerRecord[bytes | None, bytes | None]] = []
            while len(found) < count:
                found += await reader.poll()
            return found

    run(work)


def test_a_service_resumes_at_the_first_unprocessed_record_after_an_error(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        processed: list[bytes | None] = []
        async with (
            Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer,
            Consumer(
                topic, bootstrap_servers=ottla_servers, group_id=topic, auto_offset_reset="earliest"
            ) as consumer,
        ):

            async def handle(record: ConsumerRecord[bytes | None, bytes | None]) -> None:
                processed.append(record.value)
                if record.value == b"2":
                    consumer.stop()

            async def fail(record: ConsumerRecord[bytes | None, bytes | None]) -> None:
                raise ZeroDivisionError

            async with producer.transaction():
                for number in range(3):
                    await producer.enqueue(topic, str(number))
            with pytest.raises(ZeroDivisionError):
                await consumer.process_in_transactions(fail, producer, retry_delays_ms=())
            await consumer.process_in_transactions(handle, producer)
        assert processed == [b"0", b"1", b"2"]

    run(work)


def test_a_service_can_be_cancelled(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async def handle(record: ConsumerRecord[bytes | None, bytes | None]) -> None:
            raise AssertionError("there is no record")

        async with (
            Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer,
            Consumer(topic, bootstrap_servers=ottla_servers, group_id=topic) as consumer,
        ):
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0.1):
                    await consumer.process_in_transactions(handle, producer)

    run(work)
