"""Tests that transactions stay atomic when the coordinator and partitions run on different systems and
brokers are killed."""

from collections import Counter
from functools import partial
from pathlib import Path

import pytest
from confluent_kafka import OFFSET_INVALID, Consumer, ElectionType, KafkaError, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.waiting import wait_until
from tests.system.interchange.random_directories.broker import Broker
from tests.system.interchange.transactions.producers import CLIENTS
from tests.system.interchange.transactions.writer import PARTITIONS, Writer

pytestmark = [pytest.mark.needs("kafka"), pytest.mark.slow]
OURS, APACHE, CONTROLLER = 1, 2, 101
ROUNDS = 4
TIMEOUT_S = 60
PROPERTIES = {"broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "500"}
COMPACTED = {"cleanup.policy": "compact"}


@pytest.mark.parametrize(("coordinator", "other"), [(OURS, APACHE), (APACHE, OURS)], ids=["ours", "apache"])
def test_transactions_are_atomic_while_brokers_of_both_systems_are_killed(
    tmp_path: Path, coordinator: int, other: int
) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2, apache={APACHE}, properties=PROPERTIES) as cluster:
        create_topics(cluster, coordinator, other)
        writers = [
            Writer(kind, partial(client, cluster.bootstrap, kind, 10_000)) for kind, client in CLIENTS.items()
        ]
        with writers[0], writers[1]:
            for round_ in range(ROUNDS):
                kill_and_restore(cluster, (coordinator, other)[round_ % 2])
            assert all(writer.is_running for writer in writers)
        wait_until(lambda: not open_transactions(cluster), "the end of all transactions")
        read = read_committed(cluster.bootstrap)
        for writer in writers:
            writer.close()
            writer.check(read, committed_offset(cluster.bootstrap, writer.name))


def create_topics(cluster: OurCluster, coordinator: int, other: int) -> None:
    """Create topics so that `coordinator` leads __transaction_state and `other` all other topics."""
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    topics = [
        NewTopic("__transaction_state", 3, replica_assignment=[[coordinator, other]] * 3, config=COMPACTED),
        NewTopic("__consumer_offsets", 3, replica_assignment=[[other, coordinator]] * 3, config=COMPACTED),
        NewTopic("orders", PARTITIONS, replica_assignment=[[other, coordinator]] * PARTITIONS),
    ]
    for created in admin.create_topics(topics).values():
        created.result(TIMEOUT_S)


def kill_and_restore(cluster: OurCluster, broker: int) -> None:
    """Kill a broker and wait for the other one to take over. Then restart it and restore its leadership."""
    cluster.nodes[broker].kill()
    orders = Replicated(cluster.bootstrap, "orders")
    wait_until(lambda: orders.leader not in (-1, broker), "another leader")
    cluster.start_stopped()
    names = ("orders", "__transaction_state", "__consumer_offsets")
    partitions = [Replicated(cluster.bootstrap, name, index) for name in names for index in range(3)]
    wait_until(lambda: all(each.isr == [OURS, APACHE] for each in partitions), "a full ISR")
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    admin.elect_leaders(ElectionType.PREFERRED).result(TIMEOUT_S)
    wait_until(lambda: all(each.leader == each.replicas[0] for each in partitions), "the preferred leaders")


def open_transactions(cluster: OurCluster) -> list[str]:
    """Return the ids of transactions that do not have all their markers."""
    found = []
    for node in cluster.nodes_with("broker"):
        broker = Broker(node.port)
        found += broker.transactional_ids("Ongoing", "PrepareCommit", "PrepareAbort")
        broker.close()
    return found


def read_committed(bootstrap: str) -> Counter[str]:
    """Count all committed records by their value."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "enable.partition.eof": True})
    consumer.assign([TopicPartition("orders", partition, 0) for partition in range(PARTITIONS)])
    read, ended = Counter[str](), set[int | None]()
    while len(ended) < PARTITIONS:
        for message in consumer.consume(10_000, 1):
            if (error := message.error()) is None:
                read[(message.value() or b"").decode()] += 1
            else:
                assert error.code() == KafkaError._PARTITION_EOF, error
                ended.add(message.partition())
    consumer.close()
    return read


def committed_offset(bootstrap: str, group: str) -> int | None:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group})
    found = consumer.committed([TopicPartition("orders", 0)], TIMEOUT_S)[0].offset
    consumer.close()
    return None if found == OFFSET_INVALID else int(found)
