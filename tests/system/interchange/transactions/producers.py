"""Transactional producers with and without KIP-890, with a common interface."""

import asyncio
from collections.abc import Callable
from typing import Protocol

from confluent_kafka import Consumer, Producer, TopicPartition

from ottla import client
from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.protocol.ids import TopicPartition as Partition

_TIMEOUT_S = 60


class Transactional(Protocol):
    """A producer that has initialized its transactional id."""

    def begin(self) -> None: ...
    def write(self, topic: str, value: str, partition: int = 0) -> None:
        """Write a record, and wait until it is acknowledged."""

    def commit_offset(self, group: str, topic: str, offset: int) -> None:
        """Commit the offset of partition 0 with the transaction."""

    def end(self, *, commit: bool) -> None: ...
    def close(self) -> None: ...


class LibrdkafkaProducer:
    """Has one epoch for all transactions, and adds partitions itself (KIP-98)."""

    def __init__(self, bootstrap: str, transactional_id: str, timeout_ms: int) -> None:
        self._client = {
            "bootstrap.servers": bootstrap,
            "reconnect.backoff.max.ms": 500,
        }
        self._producer = Producer(
            {**self._client, "transactional.id": transactional_id, "transaction.timeout.ms": timeout_ms}
        )
        self._producer.init_transactions(_TIMEOUT_S)
        self.begin = self._producer.begin_transaction

    def write(self, topic: str, value: str, partition: int = 0) -> None:
        self._producer.produce(topic, value, partition=partition)
        assert self._producer.flush(_TIMEOUT_S) == 0

    def commit_offset(self, group: str, topic: str, offset: int) -> None:
        consumer = Consumer({**self._client, "group.id": group})
        member = consumer.consumer_group_metadata()
        self._producer.send_offsets_to_transaction([TopicPartition(topic, 0, offset)], member, _TIMEOUT_S)
        consumer.close()

    def end(self, *, commit: bool) -> None:
        if commit:
            self._producer.commit_transaction(_TIMEOUT_S)
        else:
            self._producer.abort_transaction(_TIMEOUT_S)

    def close(self) -> None:
        """Do nothing, as librdkafka closes the producer when it is garbage-collected."""


class OttlaProducer:
    """Ottla's client. Each transaction has a new epoch, and the leaders add partitions (KIP-890)."""

    def __init__(self, bootstrap: str, transactional_id: str, timeout_ms: int) -> None:
        self._runner = asyncio.Runner()
        self._producer = client.Producer(
            bootstrap_servers=bootstrap, transactional_id=transactional_id, transaction_timeout_ms=timeout_ms
        )
        self._runner.run(self._producer.start())

    def begin(self) -> None:
        self._producer.begin_transaction()

    def write(self, topic: str, value: str, partition: int = 0) -> None:
        self._runner.run(self._producer.send(topic, value.encode(), partition=partition))

    def commit_offset(self, group: str, topic: str, offset: int) -> None:
        self._runner.run(
            self._producer.send_offsets(ConsumerGroupMetadata(group), {Partition(topic, 0): offset})
        )

    def end(self, *, commit: bool) -> None:
        ended = self._producer.commit_transaction() if commit else self._producer.abort_transaction()
        self._runner.run(ended)

    def close(self) -> None:
        self._runner.run(self._producer.close())
        self._runner.close()


CLIENTS: dict[str, Callable[[str, str, int], Transactional]] = {
    "old": LibrdkafkaProducer,
    "new": OttlaProducer,
}
"""Called with the bootstrap servers, a transactional id and the timeout of transactions in milliseconds."""
