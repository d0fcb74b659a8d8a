"""A record belongs to the transaction that was open when the application wrote it, and to no other."""

import asyncio
from contextlib import suppress

import pytest

from ottla.client import Admin, ApiError, Consumer, ConsumerRecord, Producer, blocking
from tests.client.running import run

Record = ConsumerRecord[bytes | None, bytes | None]


def committed(servers: str, topic: str) -> list[bytes | None]:
    """Return the committed values of a topic with one partition."""
    with blocking.Producer(bootstrap_servers=servers) as producer:
        producer.send(topic, b"end")
    with blocking.Consumer(
        topic,
        bootstrap_servers=servers,
        auto_offset_reset="earliest",
        isolation_level="read_committed",
        fetch_max_wait_ms=20,
    ) as consumer:
        return list(iter(lambda: next(consumer).value, b"end"))


def test_records_from_a_block_that_raises_do_not_join_the_next_transaction(
    bootstrap: str, topic: str
) -> None:
    bills, payments = f"{topic}.bills", f"{topic}.payments"
    with blocking.Producer(bootstrap_servers=bootstrap, transactional_id=topic) as producer:
        with suppress(ZeroDivisionError), producer.transaction():
            producer.enqueue(bills, "aborted")
            producer.enqueue(payments, "aborted")
            raise ZeroDivisionError
        with producer.transaction():
            producer.enqueue(bills, "X-ray")
            producer.enqueue(payments, "X-ray")
    assert committed(bootstrap, bills) == committed(bootstrap, payments) == [b"X-ray"]


def test_a_send_that_outlives_its_transaction_is_rejected(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=bootstrap, transactional_id=topic) as producer:
            with suppress(ApiError):
                async with producer.transaction():
                    late = asyncio.create_task(producer.send(topic, "aborted"))
                    await asyncio.gather(late, producer.send(f"{topic}.large", bytes(2_000_000)))
            async with producer.transaction():
                await producer.send(topic, "committed")
                with pytest.raises(ApiError, match="transaction"):
                    await late

    run(work)
    assert committed(bootstrap, topic) == [b"committed"]


def test_a_transaction_with_a_rejected_record_is_not_committed(ottla_servers: str, topic: str) -> None:
    with blocking.Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer:
        producer.begin_transaction()
        producer.send(topic, "aborted")
        with pytest.raises(ApiError, match="larger than"):
            producer.send(topic, bytes(2_000_000))
        with pytest.raises(ApiError, match="must be aborted"):
            producer.commit_transaction()
        producer.abort_transaction()
    assert committed(ottla_servers, topic) == []


def test_records_outside_a_transaction_are_rejected(ottla_servers: str, topic: str) -> None:
    with blocking.Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer:
        for _ in range(2):  # before and after a transaction
            for write in (producer.send, producer.enqueue):
                with pytest.raises(ApiError, match="outside a transaction"):
                    write(topic, "outside")
            with producer.transaction():
                producer.send(topic, "inside")
    assert committed(ottla_servers, topic) == [b"inside"] * 2


@pytest.mark.parametrize("has_block", [True, False])
def test_a_producer_resolves_a_cancelled_commit_and_keeps_working(
    ottla_servers: str, topic: str, has_block: bool
) -> None:
    expected: list[bytes | None] = []

    async def write(producer: Producer, value: bytes, steps: int) -> None:
        """Cancel the commit after this number of event-loop iterations."""
        written = asyncio.Event()

        async def transact() -> None:
            if has_block:
                async with producer.transaction():
                    await producer.send(topic, value)
                    await producer.enqueue(topic, value)
                    written.set()
            else:
                producer.begin_transaction()
                await producer.send(topic, value)
                written.set()
                await producer.commit_transaction()

        task = asyncio.create_task(transact())
        task.add_done_callback(lambda _: written.set())
        await written.wait()
        for _ in range(steps):
            await asyncio.sleep(0)
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task

    async def work() -> None:
        async with Producer(
            bootstrap_servers=ottla_servers, transactional_id=topic, retry_backoff_ms=5
        ) as producer:
            for steps in (0, 1, 2, 4, 8, 16, 32, 64, 128, 256):
                await write(producer, b"%d" % steps, steps)
                with suppress(ApiError):
                    await producer.commit_transaction()
                    expected.extend([b"%d" % steps] * (1 + has_block))

    run(work)
    assert committed(ottla_servers, topic) == expected


def test_a_transaction_block_still_commits_if_it_is_cancelled_too_late(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer:
            with suppress(TimeoutError):
                async with asyncio.timeout(None) as timeout, producer.transaction():
                    await producer.send(topic, "1")
                    timeout.reschedule(0)
            assert timeout.expired()
            async with producer.transaction():
                await producer.send(topic, "2")

    run(work)
    assert committed(ottla_servers, topic) == [b"1", b"2"]


def a_member(servers: str, topic: str) -> Consumer[bytes | None, bytes | None]:
    return Consumer(
        topic,
        bootstrap_servers=servers,
        group_id=topic,
        group_protocol="consumer",
        auto_offset_reset="earliest",
        fetch_max_wait_ms=20,
    )


@pytest.mark.parametrize("polls_before", [False, True])
def test_a_service_processes_only_committed_input(ottla_servers: str, topic: str, polls_before: bool) -> None:
    async def work() -> None:
        handled: list[bytes | None] = []
        async with Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer:
            for value in ("first", "aborted", "last"):
                producer.begin_transaction()
                await producer.send(topic, value)
                await (producer.abort_transaction() if value == "aborted" else producer.commit_transaction())
            async with a_member(ottla_servers, topic) as consumer:

                async def handle(record: Record) -> None:
                    handled.append(record.value)
                    if record.value == b"last":
                        consumer.stop()

                if polls_before:  # the aborted record is then fetched already
                    handled += [record.value for record in await consumer.poll(max_records=1)]
                await consumer.process_in_transactions(handle, producer)
        assert handled == [b"first", b"last"]

    run(work)


def test_an_input_record_fails_if_the_broker_rejects_its_output(ottla_servers: str, topic: str) -> None:
    results, dead = f"{topic}.results", f"{topic}.dead"

    async def work() -> None:
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.create_topic(results, configs={"max.message.bytes": "1000"})
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for number in range(5):
                await producer.enqueue(topic, b"%d" % number)
        async with (
            Producer(bootstrap_servers=ottla_servers, transactional_id=topic, retry_backoff_ms=5) as producer,
            a_member(ottla_servers, topic) as consumer,
        ):

            async def handle(record: Record) -> None:
                await producer.enqueue(results, bytes(2_000) if record.value == b"3" else record.value)

            async def stop_after_last_result() -> None:
                async with Consumer(
                    results,
                    bootstrap_servers=ottla_servers,
                    auto_offset_reset="earliest",
                    isolation_level="read_committed",
                    fetch_max_wait_ms=20,
                ) as reader:
                    async for result in reader:
                        if result.value == b"4":
                            break
                consumer.stop()

            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(stop_after_last_result())
                await consumer.process_in_transactions(
                    handle, producer, retry_delays_ms=(1,), dead_letter_topic=dead
                )

    run(work)
    assert committed(ottla_servers, results) == [b"0", b"1", b"2", b"4"]
    assert committed(ottla_servers, dead) == [b"3"]
