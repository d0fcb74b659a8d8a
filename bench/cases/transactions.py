"""The cost of transactions, measured with librdkafka."""

from concurrent.futures import ThreadPoolExecutor
from functools import partial

from confluent_kafka import Producer

from bench.cases.case import Case
from bench.harness.contenders import Contender
from bench.harness.durability import with_fsync, without_fsync
from bench.harness.figures import COMMITS, CPU_PER_COMMIT, MACHINE_CPU_PER_COMMIT, Figures
from bench.harness.nodes import Nodes

_PARTITIONS = 3
_PRODUCERS = 50
_TRANSACTIONS = 3_000
_SYNCED_TRANSACTIONS = 1_000
"""Fewer, because Apache Kafka commits only about 100 transactions a second with fsync. The case without fsync
has already warmed it up."""


def _start(nodes: Nodes, topic: str, number: int) -> Producer:
    """Return a producer that has already committed one transaction."""
    producer = Producer(
        {
            "bootstrap.servers": nodes.bootstrap,
            "transactional.id": f"{topic}-{number}",
            "linger.ms": 0,
            "log_level": 0,
        }
    )
    producer.init_transactions(60)
    _commit(producer, topic)
    return producer


def _commit(producer: Producer, topic: str) -> None:
    """Commit a transaction with one record for each partition."""
    producer.begin_transaction()
    for partition in range(_PARTITIONS):
        producer.produce(topic, bytes(100), partition=partition)
    producer.commit_transaction(60)


def _at_once(contender: Contender, transactions: int) -> Figures:
    nodes = contender.shared()
    per_producer = int(transactions * contender.scale / _PRODUCERS)

    def commit_all(producer: Producer) -> None:
        for _ in range(per_producer):
            _commit(producer, topic)

    with nodes.topic(_PARTITIONS) as topic, ThreadPoolExecutor(_PRODUCERS) as threads:
        started = list(threads.map(partial(_start, nodes, topic), range(_PRODUCERS)))
        usage = nodes.usage(lambda: list(threads.map(commit_all, started)))

    commits = per_producer * _PRODUCERS
    return {
        COMMITS: commits / usage.took_s,
        CPU_PER_COMMIT: usage.nodes_s / commits * 1e3,
        MACHINE_CPU_PER_COMMIT: usage.machine_s / commits * 1e3,
    }


_TITLE = "50 producers commit transactions"
CASES = [
    without_fsync(Case(_TITLE, partial(_at_once, transactions=_TRANSACTIONS))),
    with_fsync(Case(_TITLE, partial(_at_once, transactions=_SYNCED_TRANSACTIONS))),
]
