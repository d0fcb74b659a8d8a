"""Check that a committed transaction survives a fault, including its record and its offset."""

from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition

from ottla.sim.invariants import Invariant, Violation

_NAME = "chaos-transactions"
_TIMEOUT_S = 60


@contextmanager
def surviving_transaction(bootstrap: str, number: int) -> Iterator[None]:
    """Commit `number` as a record and as an offset before the block, and read both after it."""
    settings: dict[str, Any] = {
        "bootstrap.servers": bootstrap,
        "log_level": 0,
        "reconnect.backoff.max.ms": 500,
    }
    producer = Producer(settings | {"transactional.id": _NAME})
    delivered: list[Any] = []
    with closing(Consumer(settings | {"group.id": _NAME, "enable.auto.commit": False})) as consumer:
        producer.init_transactions(_TIMEOUT_S)
        producer.begin_transaction()
        producer.produce(
            _NAME, b"%d" % number, partition=0, on_delivery=lambda _, record: delivered.append(record)
        )
        producer.flush(_TIMEOUT_S)
        offsets = [TopicPartition(_NAME, 0, number)]
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), _TIMEOUT_S)
        producer.commit_transaction(_TIMEOUT_S)
        yield
        consumer.assign([TopicPartition(_NAME, 0, delivered[0].offset())])
        record = consumer.poll(_TIMEOUT_S)
        if record is None or record.value() != b"%d" % number:
            raise Violation(Invariant.DURABILITY, "the record of a committed transaction is missing")
        if consumer.committed([TopicPartition(_NAME, 0)], _TIMEOUT_S)[0].offset != number:
            raise Violation(Invariant.COMMITTED_OFFSETS, "the offset of a committed transaction is missing")
