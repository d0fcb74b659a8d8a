"""No handler, listener or deserializer can stop a consumer, or the other clients of its process."""

import asyncio
import signal
import sys
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from typing import Any

import pytest

from ottla.client import (
    Consumer,
    ConsumerRecord,
    RebalanceListener,
    Topic,
    TopicPartition,
    blocking,
)
from ottla.testing import broker
from tests.client.conftest import GroupBroker
from tests.client.consuming.test_handled_records import committed, member_settings, write
from tests.client.running import run
from tests.support.panic import PanicException
from tests.support.waiting import wait_until_async

Record = ConsumerRecord[Any, Any]


def cancel(record: Record) -> None:
    raise asyncio.CancelledError


def panic(_record: Record) -> None:
    raise PanicException


FAULTS = [
    pytest.param(lambda record: sys.exit(3), SystemExit, id="exit"),
    pytest.param(lambda record: next(iter(())), RuntimeError, id="StopIteration"),
    pytest.param(cancel, RuntimeError, id="CancelledError"),
    pytest.param(panic, RuntimeError, id="panic"),
]


@pytest.mark.parametrize(("fault", "error"), FAULTS)
@pytest.mark.parametrize("in_transactions", [False, True])
def test_a_blocking_consumer_propagates_a_handler_exception(
    ottla_servers: str,
    topic: str,
    fault: Callable[[Record], None],
    error: type[BaseException],
    *,
    in_transactions: bool,
) -> None:
    asyncio.run(write(ottla_servers, topic, 1))
    with blocking.Consumer(topic, **member_settings(ottla_servers, topic)) as consumer:
        if in_transactions:
            producer = blocking.Producer(bootstrap_servers=ottla_servers, transactional_id=topic)
            with producer, pytest.raises(error):
                consumer.process_in_transactions(fault, producer, retry_delays_ms=())
        else:
            with pytest.raises(error):
                consumer.process(fault, retry_delays_ms=())
        assert next(consumer).offset == 0


@pytest.mark.parametrize(("fault", "error"), FAULTS)
def test_process_raises_a_coroutine_exception_in_the_calling_task(
    ottla_servers: str, topic: str, fault: Callable[[Record], None], error: type[BaseException]
) -> None:
    async def handle(record: Record) -> None:
        fault(record)

    async def work() -> None:
        await write(ottla_servers, topic, 1)
        async with Consumer(topic, **member_settings(ottla_servers, topic)) as consumer:
            with pytest.raises(error):
                await consumer.process(handle, retry_delays_ms=())
        assert await committed(ottla_servers, topic) == 0

    run(work)


def test_process_leaves_signal_handling_to_the_application(ottla_servers: str, topic: str) -> None:
    before, during = signal.getsignal(signal.SIGTERM), list[object]()

    async def work() -> None:
        async def handle(record: Record) -> None:
            during.append(signal.getsignal(signal.SIGTERM))
            consumer.stop()

        await write(ottla_servers, topic, 1)
        async with Consumer(topic, **member_settings(ottla_servers, topic)) as consumer:
            await consumer.process(handle)

    run(work)
    assert during == [before]


@pytest.mark.parametrize("policy", ["latest", "none"])
def test_a_listener_chooses_where_to_start(groups: GroupBroker, topic: str, policy: str) -> None:
    async def work() -> None:
        class Seeking(RebalanceListener):
            async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
                for partition in partitions:
                    assert consumer.position(partition) == (9 if policy == "latest" else None)
                    await consumer.end_offsets([partition])
                    consumer.seek(partition, 7)

        await write(groups.bootstrap, topic, 9)
        settings = member_settings(groups.bootstrap, topic)
        chosen: dict[str, Any] = {"auto_offset_reset": policy, "group_protocol": groups.protocol}
        consumer = Consumer(topic, **settings | chosen)
        consumer.rebalance_listener = Seeking()
        async with consumer:
            assert [record.offset for record in await consumer.poll()] == [7, 8]

    run(work)


@pytest.mark.integration
def test_a_listener_may_run_longer_than_the_session_timeout(topic: str) -> None:
    generations: list[int] = []

    async def work() -> None:
        class Slow(RebalanceListener):
            async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
                generations.append(consumer.group_metadata.generation)
                await asyncio.sleep(1.5)  # the application's work

        await write(node.bootstrap, topic, 1)
        consumer = Consumer(topic, session_timeout_ms=1_000, **member_settings(node.bootstrap, topic))
        consumer.rebalance_listener = Slow()
        async with consumer:
            await consumer.poll(timeout_ms=10_000)
            await consumer.commit()
        assert await committed(node.bootstrap, topic) == 1

    with broker(group_min_session_timeout_ms=100) as node:
        run(work)
    assert len(generations) == 1


def test_a_listener_that_exceeds_the_poll_interval_loses_its_partitions(
    ottla_servers: str, topic: str
) -> None:
    calls: list[str] = []

    async def work() -> None:
        class Slow(RebalanceListener):
            async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
                calls.append("assigned")
                if len(calls) == 1:
                    await wait_until_async(lambda: consumer.group_metadata.generation == 0)

            async def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> None:
                calls.append("lost")

        await write(ottla_servers, topic, 1)
        consumer = Consumer(topic, max_poll_interval_ms=500, **member_settings(ottla_servers, topic))
        consumer.rebalance_listener = Slow()
        async with consumer:
            await consumer.poll()
            assert calls[:3] == ["assigned", "lost", "assigned"]

    run(work)


def test_the_next_poll_raises_a_listener_error_and_later_polls_continue(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        class Polling(RebalanceListener):
            async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
                await consumer.poll()

        await write(ottla_servers, topic, 1)
        consumer = Consumer(topic, **member_settings(ottla_servers, topic))
        consumer.rebalance_listener = Polling()
        async with consumer:
            with pytest.raises(RuntimeError, match="listener can't read"):
                await consumer.poll()
            assert len(await consumer.poll()) == 1

    run(work)


def test_a_blocking_listener_runs_in_the_polling_thread(ottla_servers: str, topic: str) -> None:
    threads: list[threading.Thread] = []

    class Listener(blocking.RebalanceListener):
        def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
            threads.append(threading.current_thread())
            consumer.seek(partitions[0], 3)

        def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
            threads.append(threading.current_thread())
            consumer.commit()

    asyncio.run(write(ottla_servers, topic, 9))
    consumer = blocking.Consumer(topic, enable_auto_commit=False, **member_settings(ottla_servers, topic))
    consumer.rebalance_listener = Listener()
    with consumer:
        assert [next(consumer).offset, next(consumer).offset] == [3, 4]
    assert threads == [threading.current_thread()] * 2
    assert asyncio.run(committed(ottla_servers, topic)) == 4  # the last record is not handled


def test_sys_exit_in_a_blocking_listener_propagates_to_the_caller(ottla_servers: str, topic: str) -> None:
    class Exiting(blocking.RebalanceListener):
        def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
            sys.exit(3)

    asyncio.run(write(ottla_servers, topic, 1))
    consumer = blocking.Consumer(topic, **member_settings(ottla_servers, topic))
    consumer.rebalance_listener = Exiting()
    with consumer, pytest.raises(SystemExit):
        next(consumer)


def test_a_blocking_consumer_deserializes_in_the_polling_thread(ottla_servers: str, topic: str) -> None:
    class ThreadNames:
        def serialize(self, data: str) -> bytes:
            return data.encode()

        def deserialize(self, data: bytes | None) -> str:
            return threading.current_thread().name

    asyncio.run(write(ottla_servers, topic, 2))
    names = Topic(topic, value=ThreadNames())
    with blocking.Consumer(names, **member_settings(ottla_servers, topic)) as consumer:
        assert next(consumer).value == consumer.poll()[0].value == threading.current_thread().name


def test_leaving_the_with_block_does_not_commit_the_last_record(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, 5)
        async with Consumer(topic, **member_settings(ottla_servers, topic)) as consumer:
            async for record in consumer:
                if record.offset == 2:
                    break
        assert await committed(ottla_servers, topic) == 2

    run(work)
    with blocking.Consumer(topic, **member_settings(ottla_servers, topic)) as reader:
        assert [next(reader).offset, next(reader).offset] == [2, 3]
    assert asyncio.run(committed(ottla_servers, topic)) == 3


def yielding(record: Record) -> Iterator[Record]:
    yield record


async def yielding_later(record: Record) -> AsyncIterator[Record]:
    yield record


@pytest.mark.parametrize("handler", [yielding, yielding_later])
def test_a_generator_handler_is_rejected_because_it_would_never_run(
    ottla_servers: str, topic: str, handler: Any
) -> None:
    with blocking.Consumer(topic, bootstrap_servers=ottla_servers) as consumer:
        consumer.stop()
        with pytest.raises(TypeError, match="yield"):
            consumer.process(handler)


@pytest.mark.parametrize("handler", [yielding, yielding_later])
def test_a_wrapped_generator_handler_does_not_mark_records_as_handled(
    ottla_servers: str, topic: str, handler: Any
) -> None:
    def wrapper(record: object) -> Any:
        consumer.stop()
        return handler(record)

    with blocking.Producer(bootstrap_servers=ottla_servers) as producer:
        producer.send(topic, b"0")
    with blocking.Consumer(topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest") as consumer:
        with pytest.raises(TypeError, match="yield"):
            consumer.process(wrapper, dead_letter_topic=f"{topic}.failed")
        assert next(consumer).offset == 0
