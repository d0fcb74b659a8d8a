"""A running application takes the replays of its dead letters."""

from typing import Any
from uuid import uuid4

import pytest

from ottla.client import Producer
from ottla.streams import App, Topic
from tests.client.running import run
from tests.overview.letters import operating
from tests.streams.runtime.test_refused_results import read_until


@pytest.mark.parametrize("guarantee", ["exactly_once_v2", "at_least_once"])
def test_a_replay_is_processed_once_and_moves_no_offset(bootstrap: str, guarantee: Any) -> None:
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
