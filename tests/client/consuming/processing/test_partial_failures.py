"""Tests that hung calls and failed writes appear in the health check and block as little as possible."""

import asyncio
import contextvars
import threading
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import pytest

from ottla.client import (
    Admin,
    ApiError,
    Consumer,
    Producer,
    RebalanceListener,
    Topic,
    TopicPartition,
    blocking,
)
from ottla.testing import broker
from tests.client.consuming.processing.test_processing import Record, a_consumer, write
from tests.client.producing.test_transaction_states import committed
from tests.client.running import run
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration

PULSES = Topic("pulses", key=str, value=int)
MEMBER: dict[str, Any] = {"bootstrap_servers": SERVERS, "group_id": "ward", "auto_offset_reset": "earliest"}


def test_a_hung_thread_blocks_only_its_key_and_fails_the_liveness_check(
    ottla_servers: str, topic: str
) -> None:
    released = threading.Event()
    handled = []

    def handle(record: Record) -> None:
        if record.value == b"hangs":
            released.wait()
        handled.append(record.value)

    async def work() -> None:
        await write(ottla_servers, topic, b"hangs", b"behind", key=b"ana")
        async with a_consumer(ottla_servers, topic) as consumer, asyncio.TaskGroup() as tasks:
            tasks.create_task(consumer.process(handle, concurrency=2, handler_timeout_ms=300))
            try:
                await wait_until_async(lambda: not consumer.health.is_alive)
                await write(ottla_servers, topic, b"other", key=b"luis")
                await wait_until_async(lambda: handled == [b"other"])
            finally:
                released.set()
            await wait_until_async(lambda: b"behind" in handled and consumer.health.is_ready)
            consumer.stop()

    run(work)


def test_a_rejected_blocking_producer_write_fails_the_record_that_enqueued_it(
    ottla_servers: str, topic: str
) -> None:
    def forward(record: Record) -> None:
        producer.enqueue(f"{topic}.results", bytes(1_500_000))

    run(lambda: write(ottla_servers, topic, b"1"))
    with (
        blocking.Producer(bootstrap_servers=ottla_servers, max_request_size=2_000_000) as producer,
        blocking.Consumer(topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest") as consumer,
        pytest.raises(ApiError, match="An enqueued record was not written"),
    ):
        consumer.process(forward, retry_delays_ms=())


def test_a_handler_that_enqueues_preserves_partition_order(ottla_servers: str, topic: str) -> None:
    offsets = []

    async def work() -> None:
        async def forward(record: Record) -> None:
            offsets.append(record.offset)
            await producer.enqueue(f"{topic}.results", record.value)
            if len(offsets) == 60:
                consumer.stop()

        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for number in range(60):
                await producer.enqueue(topic, b"", key=str(number**2 % 7))
            await producer.flush()
            async with a_consumer(ottla_servers, topic) as consumer:
                await consumer.process(forward)

    run(work)
    assert offsets == list(range(60))


def test_closing_with_a_timeout_fails_the_unwritten_records() -> None:
    async def work() -> None:
        with broker() as running:
            producer = Producer(bootstrap_servers=running.bootstrap)
            await producer.start()
            await producer.send("pulses", b"72")
        await producer.enqueue("pulses", b"73")
        with pytest.raises(ApiError, match="closed before the record was written"):
            await producer.close(timeout_ms=50)

    run(work)


def test_a_loop_that_stops_reading_records_is_stalled() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await node.send(PULSES, ana=72, luis=80)
        async with Consumer(PULSES, stall_timeout_ms=5_000, **MEMBER) as consumer:
            await consumer.poll(max_records=1)
            await asyncio.sleep(6)
            assert str(consumer.health).startswith("stalled: pulses-0 has been blocked at offset 0")
            await consumer.poll(max_records=1)
            await consumer.poll(timeout_ms=7_000)
            assert consumer.health.is_ready

    with_a_node(check)


def test_transactions_finish_under_a_rate_limit_and_repeat_a_call_at_most_once() -> None:
    async def check(node: SimulatedNode) -> None:
        calls_by_second = Counter[int]()
        successes = Counter[int]()

        async def handle(record: Any) -> None:
            calls_by_second[second := int(asyncio.get_running_loop().time())] += 1
            if calls_by_second[second] > 10:
                raise ConnectionError
            successes[record.value] += 1
            await producer.enqueue(Topic("results", value=int), record.value)

        await node.create(PULSES.name, "results")
        await node.send(PULSES, **{str(number): number for number in range(60)})
        async with (
            Consumer(PULSES, **MEMBER) as consumer,
            Producer(bootstrap_servers=SERVERS, transactional_id="ward") as producer,
            asyncio.TaskGroup() as tasks,
        ):
            tasks.create_task(consumer.process_in_transactions(handle, producer))
            await asyncio.sleep(30)
            consumer.stop()
        assert [value for _, value in await node.read(Topic("results", value=int))] == list(range(60))
        assert max(successes.values()) <= 2

    with_a_node(check)


@pytest.mark.parametrize(
    ("cause", "group_id"), [("stored_offsets", "ward"), ("stored_offsets", None), ("listener", "ward")]
)
def test_a_consumer_is_not_ready_while_a_call_for_its_new_partitions_hangs(
    cause: str, group_id: str | None
) -> None:
    released = asyncio.Event()

    async def load(partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        await released.wait()
        return {}

    class Hanging(RebalanceListener):
        async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
            await released.wait()

    async def check(node: SimulatedNode) -> None:
        async with Producer(bootstrap_servers=SERVERS) as producer:
            await producer.send(PULSES, 72, key="ana")
        settings: dict[str, Any] = MEMBER | {"group_id": group_id}
        consumer = Consumer(PULSES, **settings)
        if cause == "listener":
            consumer.rebalance_listener = Hanging()
        else:
            consumer.stored_offsets = load
        await consumer.start(wait=False)
        async with consumer:
            polling = asyncio.create_task(consumer.poll(max_records=1, timeout_ms=100_000))
            await asyncio.sleep(70)
            health = consumer.health
            released.set()
            assert [record.value for record in await polling] == [72]
            assert health.status == "waiting"
            assert cause in health.reason
            await consumer.poll(timeout_ms=7_000)
            assert consumer.health.is_ready

    with_a_node(check)


def test_large_records_behind_a_blocked_record_leave_memory_for_other_partitions() -> None:
    async def check(node: SimulatedNode) -> None:
        async def handle(record: Record) -> None:
            if record.topic == "scans":
                raise ConnectionError
            consumer.stop()

        await node.create(PULSES.name)
        async with Producer(bootstrap_servers=SERVERS) as producer:
            for _ in range(70):
                await producer.send("scans", bytes(1_000_000), key=b"ana")
        async with Consumer[Any, Any](["scans", PULSES.name], **MEMBER) as consumer:
            processing = asyncio.create_task(consumer.process(handle))
            await asyncio.sleep(30)
            await node.send(PULSES, luis=80)
            await asyncio.wait_for(processing, 30)

    with_a_node(check)


@pytest.mark.parametrize(("failure_s", "is_survived"), [(5, True), (20, False)])
def test_a_broker_error_is_retried_for_11_seconds_even_with_record_retries_disabled(
    failure_s: int, is_survived: bool
) -> None:
    async def check(node: SimulatedNode) -> None:
        results = Topic("results", value=int)

        async def handle(record: Any) -> None:
            await producer.enqueue(results, record.value)

        await node.create(PULSES.name, results.name)
        async with (
            Admin(bootstrap_servers=SERVERS) as admin,
            Consumer(PULSES, **MEMBER) as consumer,
            Producer(bootstrap_servers=SERVERS, transactional_id="ward") as producer,
        ):
            processing = asyncio.create_task(
                consumer.process_in_transactions(
                    handle, producer, retry_delays_ms=[], permanent_errors=[Exception]
                )
            )
            await node.settle()
            await admin.alter_configs("__consumer_offsets", {"max.message.bytes": 100})  # rejects all commits
            await node.settle()
            await node.send(PULSES, ana=72)
            await asyncio.sleep(failure_s)
            await admin.alter_configs("__consumer_offsets", deleted=["max.message.bytes"])
            await asyncio.sleep(15)
            consumer.stop()
            await asyncio.wait([processing])
        assert (processing.exception() is None) == is_survived
        assert await node.read(results) == ([(None, 72)] if is_survived else [])

    with_a_node(check)


def test_transactions_with_a_dead_letter_topic_require_retry_delays(ottla_servers: str, topic: str) -> None:
    with (
        blocking.Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer,
        blocking.Consumer(topic, bootstrap_servers=ottla_servers, group_id=topic) as consumer,
        pytest.raises(ValueError, match=r"(?s)retry_delays_ms=\[\].*\[100, 1000, 10000\].*permanent_errors"),
    ):
        consumer.process_in_transactions(print, producer, dead_letter_topic="failed")


@pytest.mark.parametrize("method", ["send", "enqueue"])
@pytest.mark.parametrize("is_in_own_thread", [False, True])
def test_writes_from_a_dead_lettered_handler_call_are_never_committed(
    ottla_servers: str, topic: str, method: str, is_in_own_thread: bool
) -> None:
    numbers = range(30)
    with (
        blocking.Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer,
        blocking.Consumer(topic, bootstrap_servers=ottla_servers, group_id=topic) as consumer,
        ThreadPoolExecutor() as pool,
    ):

        def handle(record: Record) -> None:
            if record.offset % 10 == 4:
                raise ValueError
            write_result = partial(getattr(producer, method), f"{topic}.results", record.value)
            if is_in_own_thread:
                pool.submit(write_result).result()
            else:
                write_result()
            if record.offset % 10 == 6:
                raise ValueError
            if record.offset == numbers[-1]:
                consumer.stop()

        with producer.transaction():
            for number in numbers:
                producer.enqueue(topic, b"%d" % number, partition=0)
        consumer.process_in_transactions(
            handle, producer, retry_delays_ms=[], dead_letter_topic=f"{topic}.failed"
        )
        metrics = {metric.name: value for metric, value in consumer.metrics().items()}
    assert metrics["processing-dead-letter-total"] == 6
    failed = [b"4", b"6", b"14", b"16", b"24", b"26"]
    assert Counter(committed(ottla_servers, f"{topic}.failed")) == Counter(failed)
    results = committed(ottla_servers, f"{topic}.results")
    assert Counter([*failed, *results]) == Counter(b"%d" % number for number in numbers)


@pytest.mark.parametrize("method", ["send", "enqueue"])
@pytest.mark.parametrize("failure", ["gather", "timeout"])
def test_code_that_outlives_a_failed_call_cannot_write_to_a_later_transaction(
    method: str, failure: str
) -> None:
    async def check(node: SimulatedNode) -> None:
        results = Topic("results", value=int)

        async def write_result(pulse: int) -> None:
            await asyncio.sleep(0.0001)
            await getattr(producer, method)(results, pulse)

        async def validate(pulse: int) -> None:
            if pulse < 0:
                raise ValueError

        async def handle(record: Any) -> None:
            if failure == "gather":  # after an error, it leaves the other coroutine running
                await asyncio.gather(validate(record.value), write_result(record.value))
                return
            try:
                await asyncio.sleep(60 if record.value < 0 else 0)
            finally:
                await write_result(record.value)

        await node.create(PULSES.name, results.name, "failed")
        async with (
            Consumer(PULSES, **MEMBER) as consumer,
            Producer(bootstrap_servers=SERVERS, transactional_id="ward") as producer,
            asyncio.TaskGroup() as tasks,
        ):
            tasks.create_task(
                consumer.process_in_transactions(
                    handle, producer, retry_delays_ms=[], dead_letter_topic="failed", handler_timeout_ms=2000
                )
            )
            for pulse in (72, -1, 80):
                await node.send(PULSES, ana=pulse)
                await asyncio.sleep(10)
            consumer.stop()
        assert sorted(pulse for _, pulse in await node.read(results)) == [72, 80]
        assert await node.read(Topic("failed", key=str, value=int)) == [("ana", -1)]

    with_a_node(check)


def test_a_task_with_its_own_context_can_write_after_the_call_that_started_it_fails() -> None:
    async def check(node: SimulatedNode) -> None:
        results = Topic("results", value=int)
        pulses: asyncio.Queue[int] = asyncio.Queue()

        async def write_one_result() -> None:
            await producer.send(results, await pulses.get())
            pulses.task_done()

        async def handle(record: Any) -> None:
            if record.value < 0:
                tasks.create_task(write_one_result(), context=contextvars.Context())
                raise ValueError
            pulses.put_nowait(record.value)
            await pulses.join()

        await node.create(PULSES.name, results.name, "failed")
        async with (
            Consumer(PULSES, **MEMBER) as consumer,
            Producer(bootstrap_servers=SERVERS, transactional_id="ward") as producer,
            asyncio.TaskGroup() as tasks,
        ):
            tasks.create_task(
                consumer.process_in_transactions(
                    handle, producer, retry_delays_ms=[], dead_letter_topic="failed"
                )
            )
            for pulse in (-1, 80):
                await node.send(PULSES, ana=pulse)
                await asyncio.sleep(10)
            consumer.stop()
        assert [pulse for _, pulse in await node.read(results)] == [80]

    with_a_node(check)
