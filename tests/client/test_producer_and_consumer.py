"""Tests for the `ottla.client` producer and consumer."""

import pytest

from ottla.client import Admin, Consumer, Producer, RecordMetadata, Topic, TopicPartition, UndecodableRecord
from tests.client.running import run


def test_records_use_the_types_that_their_topic_declares(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        pulse = Topic(topic, key=str, value=int)
        async with Producer(bootstrap_servers=bootstrap) as producer:
            assert await producer.send(pulse, 72, key="ana") == RecordMetadata(topic, 0, 0)
        async with Consumer(pulse, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer:
            record = await anext(aiter(consumer))
            assert (record.key, record.value, record.offset) == ("ana", 72, 0)

    run(work)


def test_enqueued_records_keep_their_order(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=bootstrap, compression_type="zstd") as producer:
            for number in range(20_000):
                await producer.enqueue(topic, b"%d" % number, key=b"k")
        read: list[bytes | None] = []
        async with Consumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer:
            while len(read) < 20_000:
                read += [record.value for record in await consumer.poll()]
        assert read == [b"%d" % number for number in range(20_000)]

    run(work)


def test_a_producer_uses_new_partitions(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with (
            Admin(bootstrap_servers=ottla_servers) as admin,
            Producer(bootstrap_servers=ottla_servers, metadata_max_age_ms=10) as producer,
        ):
            await producer.send(topic, b"x")
            await admin.create_partitions({topic: 2})
            while (await producer.send(topic, bytes(20_000))).partition != 1:
                pass

    run(work)


def test_a_read_committed_consumer_sees_a_transaction_completely_or_not_at_all(
    bootstrap: str, topic: str
) -> None:
    async def fail(producer: Producer) -> None:
        async with producer.transaction():
            await producer.send(topic, b"lost")
            raise ZeroDivisionError

    async def work() -> None:
        async with Producer(bootstrap_servers=bootstrap, transactional_id=topic) as producer:
            with pytest.raises(ZeroDivisionError):
                await fail(producer)
            async with producer.transaction():
                await producer.enqueue(topic, b"a")
                await producer.enqueue(topic, b"b")
        async with Consumer(
            topic,
            bootstrap_servers=bootstrap,
            auto_offset_reset="earliest",
            isolation_level="read_committed",
        ) as consumer:
            assert [record.value for record in await consumer.poll()] == [b"a", b"b"]

    run(work)


def test_a_record_that_cannot_be_decoded_can_be_skipped(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        numbers = Topic(topic, value=int)
        async with Producer(bootstrap_servers=bootstrap) as producer:
            await producer.enqueue(numbers, 1)
            await producer.enqueue(topic, b"not a number")
            await producer.enqueue(numbers, 3)
        async with Consumer(numbers, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer:
            records = aiter(consumer)
            assert (await anext(records)).value == 1
            with pytest.raises(UndecodableRecord, match=f"{topic}-0 at offset 1: The value can't be decoded"):
                await anext(records)
            assert (await anext(records)).value == 3

    run(work)


def test_a_consumer_can_seek(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=bootstrap) as producer:
            for number in range(5):
                await producer.send(topic, b"%d" % number, timestamp_ms=1_700_000_000_000 + number)
        partition = TopicPartition(topic, 0)
        async with Consumer((), bootstrap_servers=bootstrap) as consumer:
            consumer.assign([partition])
            consumer.seek(partition, 3)
            assert [record.value for record in await consumer.poll()] == [b"3", b"4"]
            consumer.seek_to_time(partition, 1_700_000_000_001)
            assert (await consumer.poll(max_records=1))[0].value == b"1"
            assert consumer.position(partition) == 2

    run(work)
