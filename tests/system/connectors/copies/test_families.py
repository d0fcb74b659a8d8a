"""Tests that a copy with foreign keys equals the source, even though there is no ordering across topics."""

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from itertools import product
from math import inf
from random import Random
from uuid import uuid4

import pytest

from ottla.client.producer import Producer
from ottla.connect import SourceRecord
from ottla.connect.connectors.postgres.source import PostgresSource
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.connect.tasks.sink import runner as sink_runner
from ottla.testing import Kafka, SourceDriver
from ottla.testing.brokers import broker
from tests.connect.tasks.running import runner
from tests.support.seeded import EFFORT, must
from tests.system.connectors.copies.families import TABLES, Families
from tests.system.connectors.copies.test_copies import Route

pytestmark = pytest.mark.needs("postgres", "mariadb-install-db")
SINK = {
    "insert.mode": "upsert",
    "pk.mode": "record_key",
    "delete.enabled": "true",
    "consumer.override.max.poll.records": "20",
    "topics": ",".join(TABLES),
}
MODES = {
    "strict": {},
    "tolerant": {"errors.tolerance": "all"},
    "exactly once": {"errors.tolerance": "all", "offsets.table": "offsets"},
}
PATIENCE_S = 300


@pytest.fixture
def kafka() -> Iterator[Kafka]:
    with broker() as started:
        yield started


class Link:
    """Change capture in a driver, a topic for each table, and the sink in a real task."""

    def __init__(self, kafka: Kafka, route: Route, mode: str, random: Random) -> None:
        name = f"db{uuid4().hex}"
        self._kafka = kafka
        self._random = random
        for topic in TABLES:
            kafka._loop.run(kafka._create(topic, random.choice([1, 2]), {}))
        source = route.source.keys | route.formats | {"topic.prefix": name, "slot.name": name}
        self.source = SourceDriver(PostgresSource, source, timeout_ms=60_000)
        self._keys = route.target.keys | route.formats | {"name": name} | SINK | MODES[mode]

    async def produce(self, records: list[SourceRecord]) -> None:
        """Produce records, and the last ones twice, like a source that is killed."""
        async with Producer(bootstrap_servers=self._kafka.bootstrap) as producer:
            for record in records + records[-self._random.randint(1, 40) :]:
                encoded = self.source._pipeline.encode(record)
                assert encoded is not None
                topic, key, value, headers, *_ = encoded
                await producer.enqueue(topic.rpartition(".")[2], value, key=key, headers=headers)

    async def consume(self, families: Families, count: float = inf) -> None:
        """Start the sink, and kill it after `count` records, or when the copy is complete."""
        sink = SqlSink.from_properties(self._keys)
        task = runner(self._kafka.bootstrap, sink, self._keys, {"offset.flush.interval.ms": "100"})
        progress = task.progress
        running = asyncio.create_task(task.run())
        with suppress(TimeoutError):
            async with asyncio.timeout(PATIENCE_S):
                while not running.done() and not progress.failed_records and progress.records < count:
                    if progress.lag == 0 and not families.differences():
                        break
                    await asyncio.wait([running], timeout=0.02)
        running.cancel()
        with suppress(asyncio.CancelledError):
            await running
        must(not progress.failed_records, "No valid record is skipped", progress.last_error)


def judge(kafka: Kafka, route: Route, mode: str, seed: object, changes: int) -> None:
    """Each round is a backlog in all topics. The first round is the snapshot."""
    random = Random(str(seed))
    families = Families(random, route.source, route.target, size=random.choice([4, 12]))
    families.churn(50)
    link = Link(kafka, route, mode, random)
    with link.source as source:
        for index in range(3):
            records = source.read(families.churn(changes) if index else len(families))
            asyncio.run(link.produce(records))
            asyncio.run(link.consume(families, random.randint(1, len(records))))
            asyncio.run(link.consume(families))
            must(not families.differences(), "The copy equals the source", *families.differences())


@pytest.fixture(autouse=True)
def _with_small_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sink_runner, "_TICK_S", 0.05)


@pytest.mark.parametrize(("target", "mode"), [("postgres", "tolerant"), ("mariadb", "strict")])
def test_a_copy_with_foreign_keys_equals_the_source(
    request: pytest.FixtureRequest, kafka: Kafka, target: str, mode: str
) -> None:
    judge(kafka, Route(request, "capture", "plain", target), mode, target, changes=100)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(EFFORT))
@pytest.mark.parametrize(("target", "mode"), list(product(("postgres", "mariadb"), MODES)))
def test_a_copy_with_foreign_keys_equals_the_source_after_heavy_churn(
    request: pytest.FixtureRequest, kafka: Kafka, target: str, mode: str, seed: int
) -> None:
    judge(kafka, Route(request, "capture", "plain", target), mode, (target, mode, seed), changes=1000)
