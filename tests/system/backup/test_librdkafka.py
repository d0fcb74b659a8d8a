"""Tests for backing up librdkafka transactions. They all use one epoch, so their markers don't show which
belong together."""

import json
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from pathlib import Path
from threading import Event

import pytest
from confluent_kafka import Producer

from tests.support.nodes.ottla_node import ottla_node
from tests.support.waiting import wait_until
from tests.system.backup.commands import committed, ottla

TOPICS = ("admissions", "bills")


def commit_without_pause(bootstrap: str, name: str, acknowledged: list[bytes], stop: Event) -> None:
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name, "linger.ms": 0})
    producer.init_transactions(60)
    for number in count():
        value = f"{name}-{number}".encode()
        producer.begin_transaction()
        for topic in TOPICS:
            producer.produce(topic, value)
        producer.commit_transaction(60)
        acknowledged.append(value)
        if stop.is_set():
            return


@pytest.mark.slow
@pytest.mark.parametrize(("producers", "points"), [(3, 2), (12, 8)])
def test_a_restore_point_contains_only_whole_transactions_with_no_gaps(
    producers: int, points: int, tmp_path: Path
) -> None:
    acknowledged: list[bytes] = []
    expected = {}
    stop = Event()
    with ottla_node(tmp_path / "old") as node, ThreadPoolExecutor(producers) as threads:
        for number in range(producers):
            threads.submit(commit_without_pause, node.bootstrap, f"p{number}", acknowledged, stop)
        try:
            wait_until(lambda: len(acknowledged) > 50)
            for _ in range(points):
                earlier = set(acknowledged)
                point = json.loads(ottla("backup", "run", tmp_path / "backup", node.bootstrap, "--json"))
                expected[point["time"]] = earlier
        finally:
            stop.set()
    for number, (time, earlier) in enumerate(expected.items()):
        ottla("restore", "cluster", tmp_path / "backup", "--at", time, "--dir", tmp_path / f"{number}/data")
        with ottla_node(tmp_path / str(number)) as node:
            admissions, bills = (set(committed(node.bootstrap, topic)) for topic in TOPICS)
        assert admissions == bills >= earlier
