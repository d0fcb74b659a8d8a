"""Tests that a running application processes replayed dead letters."""

import asyncio
from typing import Any
from uuid import uuid4

import pytest

from ottla.client import Admin, Producer
from ottla.streams import App, Topic
from tests.client.running import run
from tests.overview.letters import operating
from tests.streams.runtime.test_refused_results import read_until

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("guarantee", ["exactly_once_v2", "at_least_once"])
def test_a_replay_is_processed_once_without_moving_offsets(bootstrap: str, guarantee: Any) -> None:
    name = f"app-{uuid4().hex}"
    errors = [LookupError(), LookupError()]

    def check(bed: bytes | None) -> bytes | None:
        if bed == b"1" and errors:
            raise errors.pop()
        return bed

    def new_app() -> App:
        app = App(
            name,
            bootstrap_servers=bootstrap,
            processing_guarantee=guarantee,
            dead_letter_topic=f"{name}-dead",
            retry_delays_ms=[],
        )
        app.stream(Topic(name)).map_values(check).to(Topic(f"{name}-out"))
        return app

    async def work() -> None:
        async with (
            operating(bootstrap, f"{name}-dead") as operator,
            Producer(bootstrap_servers=bootstrap) as producer,
        ):
            for bed in "12":
                await producer.send(name, bed, key="ana")
            async with new_app():
                await operator.until_open(1)
                await operator.replay_all()
                [again] = await operator.until(lambda letters: [letter.attempts for letter in letters] == [2])
                await operator.replay_all()
                await operator.until_open(0)
            await producer.send(name, "3", key="ana")
            async with new_app():
                results = await read_until(bootstrap, f"{name}-out", b"3")
        assert again.reader == f"streams:{name}"
        assert [result.value for result in results] == [b"2", b"1", b"3"]

    run(work)


def test_a_replay_for_a_retrying_task_does_not_block_other_tasks(bootstrap: str) -> None:
    name = f"app-{uuid4().hex}"
    errors = [LookupError()]
    calls = asyncio.Queue[asyncio.Future[bytes]]()
    """The open calls for the bed whose service is unavailable."""

    async def check(bed: bytes | None) -> bytes | None:
        if bed == b"1" and errors:
            raise errors.pop()
        if bed == b"2":
            calls.put_nowait(response := asyncio.Future[bytes]())
            return await response
        return bed

    app = App(name, bootstrap_servers=bootstrap, dead_letter_topic=f"{name}-dead", retry_delays_ms=[])
    app.stream(Topic(name)).map_values_async(check).to(Topic(f"{name}-out"))

    async def fail_calls() -> None:
        while True:
            (await calls.get()).set_exception(ConnectionError())

    async def work() -> None:
        async with (
            operating(bootstrap, f"{name}-dead") as operator,
            Admin(bootstrap_servers=bootstrap) as admin,
            Producer(bootstrap_servers=bootstrap) as producer,
        ):
            await admin.create_topic(name, 2)
            await producer.send(name, "1", partition=0)
            async with app:
                await operator.until_open(1)
                await producer.send(name, "2", partition=0)
                first = await calls.get()
                await operator.replay_all()
                await operator.until(lambda letters: letters[0].state == "started")
                first.set_exception(ConnectionError())
                (await calls.get()).set_exception(ConnectionError())
                outage = asyncio.create_task(fail_calls())
                await producer.send(name, "3", partition=1)
                await read_until(bootstrap, f"{name}-out", b"3")
                outage.cancel()
                (await calls.get()).set_result(b"2")
                results = await read_until(bootstrap, f"{name}-out", b"1")
        assert [result.value for result in results] == [b"3", b"2", b"1"]

    run(work)
