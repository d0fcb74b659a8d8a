"""Operator actions on dead letters, shared by the tests for every kind of reader."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from ottla.client import Admin
from ottla.client.blocking import Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.dead_letter import CONNECT, ReplayObstacle, letter_headers
from ottla.client.runtime.ports import wall_ms
from ottla.overview.dead_letters import DeadLetterTopic, OpenLetter, Requested


class Operator:
    def __init__(self, topic: DeadLetterTopic) -> None:
        self.topic = topic

    async def until(self, condition: Callable[[list[OpenLetter]], object]) -> list[OpenLetter]:
        """Return the open dead letters as soon as they meet a condition."""
        while True:
            await self.topic.refresh()
            if condition(letters := [letter async for letter in self.topic.describe(self.topic.open_ids())]):
                return letters
            await asyncio.sleep(0.02)

    async def until_open(self, count: int) -> list[OpenLetter]:
        """Wait until `count` dead letters are open, and no replay is under way."""
        return await self.until(lambda letters: [letter.state for letter in letters] == ["open"] * count)

    async def replay_all(self, reader: str | None = None) -> Requested:
        return await self.topic.replay(self.topic.open_ids(reader))


@asynccontextmanager
async def operating(bootstrap: str, topic: str) -> AsyncIterator[Operator]:
    async with Admin(bootstrap_servers=bootstrap) as admin:
        await admin.create_topic(topic, exist_ok=True)
        yield Operator(DeadLetterTopic(cluster_of(admin), topic))


def write_letters(
    bootstrap: str,
    topic: str,
    *obstacles: ReplayObstacle | None,
    origin: str = "admissions",
    reader: str = "group:billing",
) -> None:
    """Write one dead letter of `reader` for each argument."""
    error = {"exception.class.name": "LookupError", "exception.message": "Quixote has no <b>insurance</b>."}
    with Producer(bootstrap_servers=bootstrap) as producer:
        for offset, obstacle in enumerate(obstacles, 40):
            context = {"topic": origin, "partition": 2, "offset": offset, **error}
            headers = letter_headers(
                (),
                CONNECT,
                context,
                reader=reader,
                attempts=4,
                now_ms=wall_ms(),
                timestamp_ms=1,
                obstacle=obstacle,
                response_code="AE",
                response=b"MSA|AE|1|Quixote is unknown",
            )
            producer.send(topic, b"Quixote", headers=headers, partition=0)
