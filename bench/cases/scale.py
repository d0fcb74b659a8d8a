"""A fixed load per broker on clusters of different sizes. The cost per record should stay constant."""

import time
from functools import partial
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from tests.support.waiting import wait_until

from bench.cases.case import Case
from bench.cases.clients import text
from bench.harness.contenders import Contender
from bench.harness.figures import CONTROLLER_CPU, CPU_PER_RECORD, Figures
from bench.harness.nodes import TIMEOUT_S, cpu_s

_PARTITIONS_PER_BROKER = 4
_TICKS_PER_SECOND = 5
_RECORDS_PER_BATCH = 25
"""Each partition receives one batch per tick, which adds up to 500 records per second per broker."""
_SETTLING_S = 2
_MEASURED_S = 8


def _scale(contender: Contender, brokers: int) -> Figures:
    """Add a topic, a producer and a consumer for each broker. The controller places the replicas."""
    with contender.new(brokers, {"min.insync.replicas": "2"}, controllers=3) as nodes:
        nodes.start()
        settings: dict[str, Any] = {"bootstrap.servers": nodes.bootstrap, "log_level": 0}
        topics = [f"topic-{number}" for number in range(brokers)]

        admin = AdminClient(settings)
        wait_until(lambda: len(admin.list_topics(timeout=TIMEOUT_S).brokers), equals=brokers)
        for created in admin.create_topics([NewTopic(t, _PARTITIONS_PER_BROKER, 3) for t in topics]).values():
            created.result(TIMEOUT_S)

        producers = {topic: Producer({**settings, "enable.idempotence": True}) for topic in topics}
        consumers = [
            Consumer({**settings, "group.id": topic, "enable.auto.commit": False}) for topic in topics
        ]
        for topic, consumer in zip(topics, consumers, strict=True):
            consumer.assign([TopicPartition(topic, index, 0) for index in range(_PARTITIONS_PER_BROKER)])

        _run(producers, consumers, _SETTLING_S)
        before = [cpu_s(node) for node in (*nodes.each, *nodes.controllers)]
        began_s = time.monotonic()
        records = _run(producers, consumers, _MEASURED_S * contender.scale)
        elapsed_s = time.monotonic() - began_s
        used = [
            cpu_s(node) - before_s
            for node, before_s in zip((*nodes.each, *nodes.controllers), before, strict=True)
        ]

        for consumer in consumers:
            consumer.close()
        return {
            CPU_PER_RECORD: sum(used[:brokers]) / records * 1e6,
            CONTROLLER_CPU: max(used[brokers:]) / elapsed_s * 100,
        }


def _run(producers: dict[str, Producer], consumers: list[Consumer], seconds: float) -> int:
    """Send from each producer in turn, wait until everything is consumed, and return the record count."""
    turns = list(producers.items()) * max(1, round(seconds * _TICKS_PER_SECOND))
    per_turn, value = _PARTITIONS_PER_BROKER * _RECORDS_PER_BATCH, text(300)

    began_s = time.monotonic()
    for turn, (topic, producer) in enumerate(turns):
        time.sleep(max(0.0, began_s + turn / (len(producers) * _TICKS_PER_SECOND) - time.monotonic()))
        for number in range(per_turn):
            producer.produce(topic, value, partition=number // _RECORDS_PER_BATCH)
        producer.poll(0)

    expected = len(turns) * per_turn // len(consumers)
    for consumer in consumers:
        assert len(consumer.consume(expected, TIMEOUT_S)) == expected, "every record is read"
    return len(turns) * per_turn


CASES = [
    Case(f"{brokers} brokers, 500 records/s for each", partial(_scale, brokers=brokers), (Contender,))
    for brokers in (3, 6, 12)
]
