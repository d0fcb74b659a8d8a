"""`kill -9` under load loses no acknowledged record. With one request in flight, it duplicates none."""

import threading
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.nodes.ottla_node import OttlaNode
from tests.support.seeded import EFFORT
from tests.support.waiting import wait_until


class Load:
    """A producer in a separate thread that collects acknowledged records."""

    def __init__(self, bootstrap: str) -> None:
        self.acknowledged: set[bytes] = set()
        self.failed: list[str] = []
        self._producer = Producer(
            {
                "bootstrap.servers": bootstrap,
                "enable.idempotence": True,
                "max.in.flight": 1,
                "linger.ms": 1,
                "message.timeout.ms": 120_000,
                "reconnect.backoff.max.ms": 200,
            }
        )
        self._stopping = False
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        self._stopping = True
        self._thread.join()
        assert self._producer.flush(60) == 0

    def await_more(self, records: int) -> None:
        """Wait until `records` more are acknowledged, so that the node is always killed under load."""
        target = len(self.acknowledged) + records
        wait_until(lambda: len(self.acknowledged) >= target, "more acknowledged records")

    def _run(self) -> None:
        number = 0
        while not self._stopping:
            try:
                self._producer.produce("load", value=f"{number}", on_delivery=self._delivered)
                number += 1
            except BufferError:  # the queue is full while the node is down
                self._producer.poll(0.05)
            self._producer.poll(0.0005)

    def _delivered(self, error: object, message: Any) -> None:
        if error is not None:
            self.failed.append(str(error))
        else:
            self.acknowledged.add(message.value())


def all_values(bootstrap: str) -> list[bytes]:
    """Return all values of the topic in order."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "check", "enable.partition.eof": True})
    consumer.assign([TopicPartition("load", 0, OFFSET_BEGINNING)])
    found: list[bytes] = []
    while True:
        message = consumer.poll(20)
        assert message is not None, "the consumer reaches the end of the partition"
        if message.error() is not None:
            break
        found.append(message.value() or b"")
    consumer.close()
    return found


def kill_repeatedly(directory: Path, times: int) -> None:
    node = OttlaNode(directory)
    node.start()
    try:
        admin = AdminClient({"bootstrap.servers": node.bootstrap})
        admin.create_topics([NewTopic("load", 1, 1)])["load"].result(10)
        load = Load(node.bootstrap)
        for number in range(times):
            load.await_more(1 + 10 * (number % 10))
            node.kill()
            node.start()
        load.stop()
        assert load.failed == []
        values = all_values(node.bootstrap)
        assert load.acknowledged <= set(values), "an acknowledged record is lost"
        assert len(values) == len(set(values)), "a record is duplicated"
    finally:
        node.kill()


def test_five_kills_lose_and_duplicate_no_record(tmp_path: Path) -> None:
    kill_repeatedly(tmp_path, 5)


@pytest.mark.slow
def test_many_kills_lose_and_duplicate_no_record(tmp_path: Path) -> None:
    kill_repeatedly(tmp_path, 25 * EFFORT)
