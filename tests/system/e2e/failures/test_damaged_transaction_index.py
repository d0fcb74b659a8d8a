"""A node rebuilds a damaged or lost transaction index before consumers can use it."""

from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import TIMEOUT_S, Replicated
from tests.support.oracle.ports import free_ports
from tests.support.scraping import Scrape

pytestmark = pytest.mark.integration
_COMMITTED = [b"committed %d" % number for number in range(10)]
_ABORTED = [b"aborted %d" % number for number in range(5)]
_LAST = b"last"
_ONE_REPLICA = {
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
}
_PRODUCER_ID_END, _FIRST_OFFSET_END = 9, 17


def write_transactions(bootstrap: str) -> None:
    """Commit offsets 0 to 6, abort 8 to 12, and commit the remaining values."""
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "billing"})
    producer.init_transactions(TIMEOUT_S)
    for values in (_COMMITTED[:7], _ABORTED, [*_COMMITTED[7:], _LAST]):
        producer.begin_transaction()
        for value in values:
            producer.produce("orders", value, partition=0)
        assert producer.flush(TIMEOUT_S) == 0
        (producer.abort_transaction if values is _ABORTED else producer.commit_transaction)(TIMEOUT_S)


def read_committed(bootstrap: str) -> list[bytes | None]:
    consumer = Consumer(
        {"bootstrap.servers": bootstrap, "group.id": "-", "isolation.level": "read_committed"}
    )
    consumer.assign([TopicPartition("orders", 0, 0)])
    values: list[bytes | None] = []
    while _LAST not in values:
        message = consumer.poll(TIMEOUT_S)
        assert message is not None
        assert message.error() is None
        values.append(message.value())
    consumer.close()
    return values[:-1]


@pytest.mark.parametrize("damage", ["producer id", "first offset", "lost file"])
def test_consumers_read_exactly_the_committed_records_after_the_index_is_damaged(
    tmp_path: Path, damage: str
) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=1, properties=_ONE_REPLICA) as cluster:
        (broker,) = cluster.nodes_with("broker")
        Replicated(broker.bootstrap).create(1)
        write_transactions(broker.bootstrap)
        assert read_committed(broker.bootstrap) == _COMMITTED
        broker.stop()

        (index,) = broker.directory.glob("data/orders-0/*.txnindex")
        intact = index.read_bytes()
        if damage == "lost file":
            index.unlink()
        else:
            flipped = bytearray(intact)
            flipped[_PRODUCER_ID_END if damage == "producer id" else _FIRST_OFFSET_END] ^= 8
            index.write_bytes(flipped)
        (port,) = free_ports(1)
        with broker.properties.open("a") as properties:
            properties.write(f"\nottla.metrics.listener=127.0.0.1:{port}\n")
        broker.start()

        assert read_committed(broker.bootstrap) == _COMMITTED
        assert index.read_bytes() == intact
        assert broker.output_since_start.count(b"has been rebuilt from the log") == 1
        assert Scrape(f"127.0.0.1:{port}")("ottla_log_damaged_transaction_indexes") == 1
