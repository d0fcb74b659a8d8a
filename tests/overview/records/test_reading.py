"""Tests for reading a topic incrementally."""

import asyncio
from collections import deque
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from random import Random

import pytest

from ottla.client import Producer
from ottla.client.administering.offsets import delete_before
from ottla.client.administering.topics import create_partitions
from ottla.client.connecting.cluster import Cluster
from ottla.overview.findings import NotFound
from ottla.overview.groups import fetch_record_time
from ottla.overview.records.decoding.decoding import Decoder
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.masking.shown_fields import DisplayMask
from ottla.overview.records.matching.search import Search
from ottla.overview.records.reading import read_step
from ottla.overview.records.scanning.chunks import RecordFilter, backward_fetch_offset, scan_backward
from ottla.overview.records.scanning.cursor import Cursor, Range, ReadRefused
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.scanning.opening import Selection, cursor_at_end, extend, open_cursor
from ottla.overview.records.single_record import read_record, write_record
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.murmur2 import partition_for_key
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.fetch_response import PartitionData
from ottla.testing import Kafka, broker
from ottla.testing.loop_thread import LoopThread
from tests.overview.records.topics import T0, read_all, read_rest, texts, with_cluster, write
from tests.support.oracle.apache_kafka import apache_kafka

NUMBERS = [f"<{number}>" for number in range(600)]


@pytest.fixture(
    scope="module",
    params=["ottla", pytest.param("apache", marks=[pytest.mark.needs("kafka"), pytest.mark.slow])],
)
def kafka(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Kafka]:
    if request.param == "ottla":
        with broker(transaction_state_log_num_partitions=1) as running:
            yield running
        return
    with apache_kafka(tmp_path_factory.mktemp("kafka")) as node, closing(LoopThread()) as loop:
        host, port = node.bootstrap.split(":")
        yield Kafka(host, int(port), loop)


@pytest.fixture(scope="module")
def numbers(kafka: Kafka) -> str:
    """Partition 0 has most records, and partition 4 has none."""
    topic, random = kafka.topic(5), Random(1)
    records = [(random.choice([0, 0, 0, 0, 1, 2, 3]), each.encode()) for each in NUMBERS]
    write(kafka.bootstrap, topic, records, batch_size=300)
    return topic


def test_newest_first_merges_the_partitions_by_time(kafka: Kafka, numbers: str) -> None:
    assert texts(read_all(kafka.bootstrap, numbers).records) == NUMBERS[::-1]


def test_oldest_first_merges_the_partitions_by_time(kafka: Kafka, numbers: str) -> None:
    assert texts(read_all(kafka.bootstrap, numbers, is_backwards=False).records) == NUMBERS


@pytest.mark.parametrize("step", [1, -1])
def test_a_search_finds_each_match_once_and_in_order(kafka: Kafka, numbers: str, step: int) -> None:
    found = read_all(kafka.bootstrap, numbers, Search("7>"), limit=7, is_backwards=step < 0)
    assert texts(found.records) == NUMBERS[7::10][::step]


def test_a_time_range_includes_its_start_and_excludes_its_end(kafka: Kafka, numbers: str) -> None:
    search = Search(since_ms=T0 + 100, until_ms=T0 + 110)
    found = read_all(kafka.bootstrap, numbers, search, is_backwards=False, since_ms=T0 + 100)
    assert texts(found.records) == NUMBERS[100:110]


def test_reading_can_start_at_an_offset_in_one_partition(kafka: Kafka, numbers: str) -> None:
    first = read_all(kafka.bootstrap, numbers, is_backwards=False, partition=1, offset=20).records[0]
    assert (first.partition, first.offset) == (1, 20)


def test_records_that_are_larger_than_a_fetch_are_read_backwards(kafka: Kafka) -> None:
    topic = kafka.topic(2, max_message_bytes=2_000_000)
    values = [(number % 2, b"%d" % number * 1_200_000) for number in range(6)]
    write(kafka.bootstrap, topic, values, max_request_size=2_000_000)
    assert [each[0] for each in texts(read_all(kafka.bootstrap, topic).records)] == list("543210")


def test_the_cursor_for_a_masked_topic_does_not_depend_on_record_sizes(kafka: Kafka) -> None:
    async def span_after_step(topic: str, cluster: Cluster) -> int:
        leaders = await Leaders.of(cluster, topic)
        cursor, _ = await open_cursor(leaders, Selection())
        await read_step(leaders, cursor, Decoder(Schemas(None), DisplayMask(["name"])), limit=5)
        return cursor.ranges[0].span

    topics = {size: kafka.topic() for size in (10, 300_000)}
    for size, topic in topics.items():
        kafka.produce(topic, bytes(size))
    assert (
        len({with_cluster(kafka.bootstrap, partial(span_after_step, each)) for each in topics.values()}) == 1
    )


def test_reading_backwards_crosses_compaction_gaps_in_few_fetches() -> None:
    offsets = [*range(300), 10**6, *range(10**9, 10**9 + 5)]
    log = [(each, build_batch([Record(each, T0, None, bytes(50))], base_offset=each)) for each in offsets]
    unread, found, fetches = Range(0, offsets[-1] + 1), deque[int](), 0
    while unread.size:
        response = b"".join(batch for offset, batch in log if offset >= backward_fetch_offset(unread))[
            :10_000
        ]
        data, record_filter = (
            PartitionData(records=response),
            RecordFilter(list, limit=50, is_committed_only=True),
        )
        hits, unread = scan_backward(TopicPartition("t", 0), data, unread, record_filter, 10_000)
        found.extendleft(each.offset for each in hits)
        fetches += 1
    assert list(found) == offsets
    assert fetches < 300


@pytest.mark.parametrize("is_backwards", [True, False])
def test_records_deleted_during_a_read_are_skipped(kafka: Kafka, is_backwards: bool) -> None:
    kafka.produce(topic := kafka.topic(), b"a", b"b", b"c")

    async def read(cluster: Cluster) -> list[str]:
        cursor, _ = await open_cursor(await Leaders.of(cluster, topic), Selection(is_backwards))
        await delete_before(cluster, {TopicPartition(topic, 0): 2})
        step = await read_rest(cluster, topic, cursor)
        return [*texts(step.records), *step.notices]

    assert with_cluster(kafka.bootstrap, read) == ["c"]


def test_a_live_reader_receives_only_new_records(kafka: Kafka) -> None:
    kafka.produce(topic := kafka.topic(2), b"old")

    async def read(cluster: Cluster) -> list[str]:
        leaders = await Leaders.of(cluster, topic)
        cursor = cursor_at_end((await open_cursor(leaders, Selection()))[0])
        await write_record(leaders, key=None, value=b"new")
        await extend(leaders, cursor, Selection())
        return texts((await read_rest(cluster, topic, cursor)).records)

    assert with_cluster(kafka.bootstrap, read) == ["new"]


def test_a_live_reader_receives_records_with_old_timestamps_from_a_new_partition(kafka: Kafka) -> None:
    topic = kafka.topic()

    async def read(cluster: Cluster) -> list[str]:
        cursor = cursor_at_end((await open_cursor(await Leaders.of(cluster, topic), Selection()))[0])
        await create_partitions(cluster, {topic: 2})
        await asyncio.to_thread(write, kafka.bootstrap, topic, [(1, b"new")])
        await extend(await Leaders.of(cluster, topic), cursor, Selection())
        return texts((await read_rest(cluster, topic, cursor)).records)

    assert with_cluster(kafka.bootstrap, read) == ["new"]


def test_aborted_and_open_transactions_are_shown_only_on_request(kafka: Kafka) -> None:
    topic = kafka.topic()

    async def check(cluster: Cluster) -> None:
        async with Producer(bootstrap_servers=kafka.bootstrap, transactional_id=topic) as producer:
            offsets = []
            for value, end in (
                ("committed", producer.commit_transaction),
                ("aborted", producer.abort_transaction),
            ):
                producer.begin_transaction()
                offsets.append((await producer.send(topic, value)).offset)
                await end()
            producer.begin_transaction()
            offsets.append((await producer.send(topic, "open")).offset)
            committed = await asyncio.to_thread(read_all, kafka.bootstrap, topic)
            every = await asyncio.to_thread(read_all, kafka.bootstrap, topic, is_committed_only=False)
            assert texts(committed.records) == ["committed"]
            assert "open transaction" in committed.notices[0]
            assert texts(every.records) == ["open", "aborted", "committed"]
            leaders = await Leaders.of(cluster, topic)
            states = [(await read_record(leaders, 0, each)).transaction for each in offsets]
            assert states == ["committed", "aborted", "open"]
            with pytest.raises(NotFound, match="marker"):
                await read_record(leaders, 0, 1)

    with_cluster(kafka.bootstrap, check)


@pytest.mark.parametrize(("offset", "reason"), [(0, "deleted"), (2, "yet"), (99, "yet")])
def test_a_missing_record_is_explained(kafka: Kafka, offset: int, reason: str) -> None:
    kafka.produce(topic := kafka.topic(), b"a", b"b")

    async def read(cluster: Cluster) -> None:
        await delete_before(cluster, {TopicPartition(topic, 0): 1})
        await read_record(await Leaders.of(cluster, topic), 0, offset)

    with pytest.raises(NotFound, match=reason):
        with_cluster(kafka.bootstrap, read)


def test_a_keyed_record_goes_to_the_partition_that_a_producer_would_choose(kafka: Kafka) -> None:
    topic = kafka.topic(7)

    async def send(cluster: Cluster) -> tuple[int, int]:
        return await write_record(await Leaders.of(cluster, topic), key=b"ana", value=None)

    assert with_cluster(kafka.bootstrap, send) == (partition_for_key(b"ana", 7), 0)


def test_reading_does_not_create_a_topic(kafka: Kafka) -> None:
    with pytest.raises(NotFound):
        read_all(kafka.bootstrap, "never-created")
    assert "never-created" not in with_cluster(kafka.bootstrap, lambda cluster: cluster.refresh(None)).topics


@pytest.mark.parametrize("text", ["", "ü", "AAAA", Cursor(b"", True, True, {0: Range(-1, 5)}, 0).to_text()])
def test_a_forged_cursor_is_rejected(text: str) -> None:
    with pytest.raises(ReadRefused):
        Cursor.from_text(text)


def test_a_record_with_too_many_headers_is_not_decoded(kafka: Kafka, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ottla.overview.records.scanning.chunks.HEADERS_MAX", 2)
    monkeypatch.setattr("ottla.client.core.admin.single_record._HEADERS_MAX", 2)
    topic = kafka.topic()

    async def produce(cluster: Cluster) -> None:
        leaders = await Leaders.of(cluster, topic)
        await write_record(leaders, key=None, value=b"", headers=[("a", b"")] * 3)
        with pytest.raises(KafkaError, match="corrupt"):
            await fetch_record_time(cluster, leaders.leader(0), TopicPartition(topic, 0), 0, 1)

    with_cluster(kafka.bootstrap, produce)
    step = read_all(kafka.bootstrap, topic)
    assert (step.records, len(step.notices)) == ([], 1)
