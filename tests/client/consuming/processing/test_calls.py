"""Tests for the guarantees that every handler call has, however `process` schedules it."""

import asyncio
import gc
import sys
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from typing import Any

import pytest

from ottla.client import Consumer, ConsumerRecord, TopicPartition
from ottla.client.core import backlog
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration

_PULSES = TopicPartition("pulses", 0)
_COUNT = 12
_FACTORIES: dict[str, Any] = {
    "default": None,
    "old style": lambda loop, coroutine: asyncio.Task(coroutine, loop=loop),
}
if sys.version_info >= (3, 12):
    _FACTORIES["eager"] = asyncio.eager_task_factory
with_each_factory = pytest.mark.parametrize("factory", _FACTORIES.values(), ids=list(_FACTORIES))
with_and_without_batches = pytest.mark.parametrize("batch_size", [None, 3])


def process(
    handle: Callable[[Consumer, list[int]], Awaitable[None]], factory: Any = None, **options: Any
) -> None:
    """Process a backlog of one key. `handle` gets the consumer, and the offsets of its record or batch."""

    async def check(node: SimulatedNode) -> None:
        await asyncio.gather(*(node.producer.send("pulses", bytes(1_000), key=b"ana") for _ in range(_COUNT)))
        loop = asyncio.get_running_loop()
        async with Consumer("pulses", bootstrap_servers=SERVERS, group_id="ward") as consumer:

            async def call(given: Any) -> None:
                offsets = [record.offset for record in (given if isinstance(given, list) else [given])]
                await handle(consumer, offsets)
                if offsets[-1] == _COUNT - 1:
                    consumer.stop()

            await node.settle()
            loop.set_task_factory(factory)
            await consumer.process(call, **options)
            loop.set_task_factory(None)

    with_a_node(check)


@with_each_factory
def test_each_call_has_its_own_task_and_context(factory: Any) -> None:
    variable = ContextVar("variable", default="unset")
    seen = {}

    async def handle(_: Consumer, offsets: list[int]) -> None:
        seen[asyncio.current_task()] = variable.get()
        variable.set("set")

    process(handle, factory)
    assert list(seen.values()) == ["unset"] * _COUNT


@with_each_factory
def test_done_callbacks_run_before_the_next_handler_call(factory: Any) -> None:
    events = []

    async def handle(_: Consumer, offsets: list[int]) -> None:
        events.append("call")
        task = asyncio.current_task()
        assert task is not None
        task.add_done_callback(lambda _: events.append("callback"))

    process(handle, factory)
    assert events == ["call", "callback"] * _COUNT


def test_a_retained_exception_does_not_keep_later_records_alive() -> None:
    errors: list[Exception] = []
    alive = set[int]()

    async def handle(_: Consumer, offsets: list[int]) -> None:
        if not errors:
            errors.append(ValueError())
            raise errors[0]
        if offsets == [_COUNT - 1]:
            gc.collect()
            records = (found for found in gc.get_objects() if type(found) is ConsumerRecord)
            alive.update(record.offset for record in records if record.value == bytes(1_000))

    process(handle)
    assert 0 in alive
    assert alive.isdisjoint(range(1, _COUNT - 2))


@with_and_without_batches
def test_no_handler_call_starts_after_stop(batch_size: int | None) -> None:
    calls = []

    async def handle(consumer: Consumer, offsets: list[int]) -> None:
        calls.append(offsets)
        consumer.stop()

    process(handle, batch_size=batch_size, concurrency=2)
    assert len(calls) == 1


@with_and_without_batches
def test_records_read_before_a_seek_are_not_passed_to_the_handler(batch_size: int | None) -> None:
    handled: list[int] = []

    async def handle(consumer: Consumer, offsets: list[int]) -> None:
        await asyncio.sleep(0.1)
        if not handled:
            consumer.seek(_PULSES, 9)
        handled.extend(offsets)

    process(handle, batch_size=batch_size, concurrency=2)
    assert handled == [*range(batch_size or 1), 9, 10, 11]


@with_and_without_batches
def test_no_offset_is_committed_before_its_handler_has_returned(batch_size: int | None) -> None:
    committed = []

    async def handle(consumer: Consumer, offsets: list[int]) -> None:
        if offsets[0] == 3:
            await asyncio.sleep(6)
            committed.append((await consumer.committed([_PULSES]))[_PULSES])

    process(handle, batch_size=batch_size, concurrency=2)
    assert committed == [3]


def test_a_batch_respects_its_byte_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backlog, "_BYTES_MAX", 4_000)
    sizes = []

    async def handle(_: Consumer, offsets: list[int]) -> None:
        sizes.append(len(offsets))

    process(handle, batch_size=_COUNT)
    assert sizes == [4, 4, 4]


@pytest.mark.parametrize("is_stopped", [False, True])
@pytest.mark.parametrize("how", ["repeatedly", "with all its tasks"])
def test_cancelling_process_cancels_the_call_without_failing_the_record(how: str, is_stopped: bool) -> None:
    """AnyIO cancels a task in each iteration of the loop, and `asyncio.run` cancels all tasks at its end."""
    calls: list[Any] = []
    failures: list[BaseException] = []

    async def handle(_: object) -> None:
        calls.append(asyncio.current_task())
        await asyncio.Event().wait()

    def is_outage(error: BaseException) -> bool:
        failures.append(error)
        return False

    async def check(node: SimulatedNode) -> None:
        await node.producer.send("pulses", b"72")
        async with Consumer("pulses", bootstrap_servers=SERVERS, group_id="ward") as consumer:
            await asyncio.sleep(10)
            others = asyncio.all_tasks()
            processing = asyncio.create_task(consumer.process(handle, outage_errors=is_outage))
            while not calls:
                await asyncio.sleep(0)
            if is_stopped:
                consumer.stop()
            if how == "repeatedly":
                while processing.cancel():
                    await asyncio.sleep(0)
            else:
                for task in asyncio.all_tasks() - others:
                    task.cancel()
            await node.settle()
            assert processing.cancelled()
            assert [call.done() for call in calls] == [True]

    with_a_node(check)
    assert not failures


def test_a_batch_with_zero_wait_contains_the_already_fetched_records() -> None:
    sizes = []

    async def handle(_: Consumer, offsets: list[int]) -> None:
        sizes.append(len(offsets))

    process(handle, batch_size=5, batch_wait_ms=0)
    assert sizes == [5, 5, 2]


def test_the_shutdown_commit_includes_records_that_an_earlier_owner_handled() -> None:
    async def check(node: SimulatedNode) -> None:
        async def fail_the_first(record: ConsumerRecord[Any, Any]) -> None:
            if record.offset == 0:
                raise KeyError
            consumer.stop()

        async def stop(_: object) -> None:
            consumer.stop()

        await asyncio.gather(*(node.producer.send("pulses", b"72", key=key) for key in (b"ana", b"ben")))
        async with Consumer("pulses", bootstrap_servers=SERVERS, group_id="ward") as consumer:
            await consumer.process(fail_the_first, retry_delays_ms=[60_000])
        async with Consumer("pulses", bootstrap_servers=SERVERS, group_id="ward") as consumer:
            await consumer.process(stop, batch_size=5, batch_wait_ms=0)
        async with Consumer("pulses", bootstrap_servers=SERVERS, group_id="ward") as consumer:
            assert await consumer.committed([_PULSES]) == {_PULSES: 2}

    with_a_node(check)
