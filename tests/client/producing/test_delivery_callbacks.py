"""Nothing that `on_delivery` does can stop a client."""

import asyncio
import sys
import threading
from functools import partial
from types import MethodType
from typing import Any

import pytest

from ottla import client
from ottla.client.blocking import Consumer, Producer
from tests.client.running import run
from tests.support.waiting import wait_until


def test_a_callback_can_commit_and_write(ottla_servers: str, topic: str) -> None:
    offsets = list[int]()
    with (
        Producer(bootstrap_servers=ottla_servers) as producer,
        Consumer(
            topic, bootstrap_servers=ottla_servers, group_id=topic, auto_offset_reset="earliest"
        ) as consumer,
    ):

        def call_clients(result: object) -> None:
            consumer.commit()
            offsets.append(producer.send(topic, "from the callback").offset)
            producer.flush()

        producer.send(topic, "0")
        next(consumer)
        producer.enqueue(topic, "1", on_delivery=call_clients)
        producer.flush()
        assert offsets == [2]


def test_a_callback_can_close_its_producer(ottla_servers: str, topic: str) -> None:
    has_closed = threading.Event()
    with Producer(bootstrap_servers=ottla_servers) as producer:

        def close(result: object) -> None:
            producer.close()
            has_closed.set()

        producer.enqueue(topic, "1", on_delivery=close)
        wait_until(has_closed.is_set)


def test_a_blocking_callback_does_not_delay_records(ottla_servers: str, topic: str) -> None:
    may_return = threading.Event()

    def block(result: object) -> None:
        may_return.wait()

    with Producer(bootstrap_servers=ottla_servers) as producer:
        producer.enqueue(topic, "0", on_delivery=block)
        assert [producer.send(topic, "next").offset for _ in range(2)] == [1, 2]
        may_return.set()


@pytest.mark.parametrize("error", [SystemExit, asyncio.CancelledError, StopIteration, ValueError])
def test_a_callback_error_is_logged_without_its_message(
    ottla_servers: str, topic: str, error: type[BaseException], caplog: pytest.LogCaptureFixture
) -> None:
    results = list[object]()

    def fail(result: object) -> None:
        raise error("HIV positive")

    with Producer(bootstrap_servers=ottla_servers) as producer:
        producer.enqueue(topic, "0", on_delivery=fail)
        producer.enqueue(topic, "1", on_delivery=results.append)
    assert len(results) == 1
    assert "The on_delivery callback" in caplog.text
    assert "HIV" not in caplog.text


def test_a_cancelled_error_in_a_callback_does_not_stop_an_asyncio_producer(
    ottla_servers: str, topic: str
) -> None:
    def fail(result: object) -> None:
        raise asyncio.CancelledError

    async def work() -> None:
        async with client.Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.enqueue(topic, "0", on_delivery=fail)
            assert (await producer.send(topic, "1")).offset == 1

    run(work)


def test_sys_exit_in_a_callback_exits_an_asyncio_program_after_the_other_callbacks(
    ottla_servers: str, topic: str
) -> None:
    results = list[object]()

    async def work() -> None:
        async with client.Producer(bootstrap_servers=ottla_servers, linger_ms=60_000) as producer:
            await producer.enqueue(topic, "0", on_delivery=lambda _: sys.exit(3))
            await producer.enqueue(topic, "1", on_delivery=results.append)
            await producer.flush()
            await asyncio.Event().wait()

    with pytest.raises(SystemExit):
        run(work)
    assert len(results) == 1


@pytest.mark.parametrize(
    "wrap", [lambda function: function, partial, lambda function: MethodType(function, 1)]
)
def test_a_coroutine_function_is_rejected_as_a_callback(topic: str, wrap: Any) -> None:
    async def never_awaited(result: object) -> None: ...

    callback: Any = wrap(never_awaited)
    with pytest.raises(TypeError, match="on_delivery must be a plain function"):
        Producer().enqueue(topic, "0", on_delivery=callback)
