"""Tests for pausing partitions and for a consumer's positions and lag."""

import pytest

from ottla.client import Consumer, ConsumerRecord, Producer, TopicPartition
from ottla.client.blocking import Consumer as BlockingConsumer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.topics import create_topic
from tests.client.running import run


async def write(servers: str, topic: str) -> tuple[TopicPartition, TopicPartition]:
    """Write five records to each of two partitions, with timestamps from 1000 on."""
    async with Producer(bootstrap_servers=servers) as producer:
        await cluster_of(producer).call(create_topic(topic, 2, 1))
        for number in range(10):
            await producer.enqueue(topic, b"%d" % number, partition=number % 2, timestamp_ms=1_000 + number)
    return TopicPartition(topic, 0), TopicPartition(topic, 1)


def test_a_paused_partition_resumes_at_its_next_record(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        first, second = await write(bootstrap, topic)
        async with Consumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer:
            record = await anext(aiter(consumer))
            paused, other = (first, second) if record.partition == 0 else (second, first)
            consumer.pause([paused])
            assert consumer.paused() == {paused}
            seen: list[ConsumerRecord[bytes | None, bytes | None]] = []
            while len(seen) < 5:
                seen += await consumer.poll()
            assert {each.partition for each in seen} == {other.partition}
            assert await consumer.poll(timeout_ms=100) == []
            consumer.resume([paused])
            assert [each.offset for each in await consumer.poll()] == [1, 2, 3, 4]

    run(work)


def test_a_consumer_reports_offsets_and_lag(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        first, second = await write(bootstrap, topic)
        async with Consumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer:
            assert await consumer.beginning_offsets([first, second]) == {first: 0, second: 0}
            assert await consumer.end_offsets([first, second]) == {first: 5, second: 5}
            found = await consumer.offsets_for_times({first: 1_003, second: 2_000})
            assert found == {first: 2, second: None}
            (record,) = await consumer.poll(max_records=1)
            assert consumer.current_lag(TopicPartition(topic, record.partition)) == 4

    run(work)


def test_a_partition_assigned_to_another_consumer_cannot_be_paused(ottla_servers: str) -> None:
    with pytest.raises(ValueError, match="This consumer is not assigned"):
        Consumer("t", bootstrap_servers=ottla_servers).pause([TopicPartition("t", 0)])


@pytest.mark.integration
def test_the_blocking_consumer_has_the_same_methods(ottla_servers: str, topic: str) -> None:
    run(lambda: write_ignoring_result(ottla_servers, topic))
    with BlockingConsumer(topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest") as consumer:
        place = TopicPartition(topic, next(consumer).partition)
        assert consumer.current_lag(place) == 4
        consumer.pause([place])
        assert {next(consumer).partition for _ in range(5)} == {1 - place.partition}
        consumer.resume([place])
        assert next(consumer).offset == 1
        assert consumer.end_offsets([place]) == {place: 5}


async def write_ignoring_result(servers: str, topic: str) -> None:
    await write(servers, topic)
