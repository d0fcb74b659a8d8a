"""Dead letters that are sent again."""

import pytest

from ottla.client import Producer
from ottla.connect.config.connector_config import Configured
from ottla.connect.tasks.replay import Replayed, replay
from ottla.testing import Kafka
from tests.connect.tasks.running import (
    Collector,
    configured,
    in_loop,
    read,
    runner,
    running,
    until,
    values,
    worker_config,
)

pytestmark = pytest.mark.integration


def sink(topic: str, letters: str) -> Configured:
    keys = {"name": topic, "topics": topic, "errors.deadletterqueue.topic.name": letters}
    return configured(Collector(), keys)


@in_loop
async def test_a_replay_keeps_the_order_of_thousands_of_records(kafka: Kafka, kafka_topic: str) -> None:
    letters, texts = kafka.topic(), [str(number) for number in range(2_000)]
    kafka.produce(letters, *map(str.encode, texts))
    assert await replay(sink(kafka_topic, letters), worker_config(kafka.bootstrap)) == Replayed(2_000, 0, 0)
    assert await values(kafka, kafka_topic) == texts


@in_loop
async def test_a_replay_continues_up_to_its_first_end(kafka: Kafka, kafka_topic: str) -> None:
    letters, worker = kafka.topic(), worker_config(kafka.bootstrap)
    kafka.produce(letters, b"a", b"b", b"c")
    first = await replay(sink(kafka_topic, letters), worker, duration_s=0)
    kafka.produce(letters, b"later")
    rest = await replay(sink(kafka_topic, letters), worker, ends=first.ends)
    assert (first, rest) == (Replayed(1, 0, 0, {0: 3}), Replayed(2, 0, 0))
    assert await values(kafka, kafka_topic) == ["a", "b", "c"]


@in_loop
async def test_a_refused_record_keeps_its_timestamp_and_stops_no_other(kafka: Kafka) -> None:
    topic, letters = kafka.topic(cleanup_policy="compact"), kafka.topic(retention_ms=-1)
    async with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for value, key in (("a", "a"), ("no key", None), ("b", "b")):
            await producer.send(letters, value, key=key, timestamp_ms=1_000)
    assert await replay(sink(topic, letters), worker_config(kafka.bootstrap)) == Replayed(2, 1, 0)
    kept = (await read(kafka, letters))[-1]
    assert (await values(kafka, topic), kept.value, kept.timestamp) == (["a", "b"], b"no key", 1_000)


@in_loop
async def test_a_sink_does_not_share_its_offsets_with_the_replay_of_another(
    kafka: Kafka, kafka_topic: str
) -> None:
    letters, reader = kafka.topic(), Collector()
    kafka.produce(letters, b"a")
    async with running(runner(kafka.bootstrap, reader, {"name": f"{kafka_topic}-replay", "topics": letters})):
        await until(lambda: reader.written)
    assert await replay(sink(kafka_topic, letters), worker_config(kafka.bootstrap)) == Replayed(1, 0, 0)
