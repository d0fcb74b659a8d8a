"""Tests that a search waits briefly for open transactions, because they hide acknowledged records."""

import asyncio
from collections.abc import Iterator

import pytest

from ottla.client import Producer
from ottla.client.connecting.cluster import Cluster
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.matching.search import Search
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.scanning.opening import Selection, fetch_log_ends, open_cursor
from ottla.overview.records.timeline import Timeline
from ottla.testing import Kafka, broker
from tests.overview.records.topics import with_cluster

_WAIT = "ottla.overview.records.timeline._TRANSACTION_WAIT_S"


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.mark.parametrize(("commits", "offsets"), [(True, [0, 1]), (False, [1])])
def test_a_search_reads_the_records_behind_a_transaction_that_ends_in_time(
    kafka: Kafka, commits: bool, offsets: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_WAIT, 60, raising=False)
    topic = kafka.topic()

    async def check(cluster: Cluster) -> None:
        async with Producer(bootstrap_servers=kafka.bootstrap, transactional_id=topic) as producer:
            producer.begin_transaction()
            await producer.send(topic, "in the transaction")
            await asyncio.to_thread(kafka.produce, topic, b"acknowledged")

            timeline = Timeline(cluster, Search(), Schemas(None))
            opening = asyncio.create_task(timeline.open([topic], Selection(is_backwards=False)))
            await asyncio.wait([opening], timeout=0.2)
            assert not opening.done()
            await (producer.commit_transaction() if commits else producer.abort_transaction())
            await opening

        found = []
        while timeline.remaining:
            found += await timeline.step(10)
        assert [record.offset for record in found] == offsets
        assert timeline.pop_notices() == []

    with_cluster(kafka.bootstrap, check)


def test_a_search_reports_a_transaction_that_stays_open(
    kafka: Kafka, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_WAIT, 0.1)
    topics = sorted([kafka.topic(), kafka.topic()])

    async def check(cluster: Cluster) -> None:
        async with Producer(bootstrap_servers=kafka.bootstrap, transactional_id=topics[0]) as producer:
            producer.begin_transaction()
            for topic in topics:
                await producer.send(topic, "open")
            timeline = Timeline(cluster, Search(), Schemas(None))
            await timeline.open(topics, Selection())

        [notice] = timeline.pop_notices()
        assert notice.startswith(f"{', '.join(topics)}: Newer messages are waiting on an open transaction.")

    with_cluster(kafka.bootstrap, check)


def test_a_transaction_that_begins_after_the_search_is_neither_awaited_nor_reported(kafka: Kafka) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"earlier")

    async def check(cluster: Cluster) -> None:
        leaders = await Leaders.of(cluster, topic)
        ends = await fetch_log_ends(leaders, Selection(), wait_s=3_600)
        async with Producer(bootstrap_servers=kafka.bootstrap, transactional_id=topic) as producer:
            producer.begin_transaction()
            await producer.send(topic, "later")
            cursor, notices = await open_cursor(leaders, Selection(), ends)
        assert (cursor.remaining, notices) == (1, [])

    with_cluster(kafka.bootstrap, check)
