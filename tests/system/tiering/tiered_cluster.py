"""A cluster with one tiered partition, and librdkafka as its client."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from confluent_kafka import Producer

from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.waiting import wait_until
from tests.system.backup.commands import ottla

TOPIC = "vitals"
QUICK = {
    "remote.log.manager.task.interval.ms": "200",
    "log.retention.check.interval.ms": "200",
    "log.initial.task.delay.ms": "0",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "2",
    "transaction.state.log.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "offsets.topic.replication.factor": "1",
}
TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "internal.segment.bytes": "20000"}


class TieredCluster:
    def __init__(self, cluster: OurCluster, store: Path, topic: str = TOPIC) -> None:
        self.topic = topic
        self.cluster = cluster
        self.store = store
        self.committed: list[bytes] = []
        self._count = 0

    def tool(self, name: str, *arguments: str) -> str:
        return ottla(name, "--bootstrap-server", self.cluster.bootstrap, *arguments)

    def create(self, replicas: str = "1") -> None:
        configs = [word for name, value in TIERED.items() for word in ("--config", f"{name}={value}")]
        self.tool("topics", "--create", "--topic", self.topic, "--replica-assignment", replicas, *configs)

    def configure(self, configs: str) -> None:
        self.tool("configs", "--alter", "--topic", self.topic, "--add-config", configs)

    def write(self, transactions: int) -> None:
        """Write transactions that span segments. Every third one is aborted."""
        producer = Producer(
            {"bootstrap.servers": self.cluster.bootstrap, "transactional.id": "ward", "batch.size": 4_000}
        )
        producer.init_transactions(60)
        for number in range(transactions):
            values = [b"%0500d" % (self._count + index) for index in range(50)]
            self._count += len(values)
            producer.begin_transaction()
            for value in values:
                producer.produce(self.topic, value, partition=0)
            assert producer.flush(60) == 0
            if number % 3 == 1:
                producer.abort_transaction(60)
            else:
                producer.commit_transaction(60)
                self.committed += values

    def local_segments(self, node_id: int) -> list[int]:
        files = (self.cluster.nodes[node_id].directory / f"data/{self.topic}-0").glob("*.log")
        return sorted(int(file.stem) for file in files)

    def objects(self, suffix: str = "") -> list[Path]:
        return sorted(self.store.glob(f"*/0/*{suffix}"))

    def wait_until_tiered(self, *node_ids: int) -> None:
        """Wait until these nodes have only their active segment."""
        wait_until(lambda: all(len(self.local_segments(node_id)) == 1 for node_id in node_ids), timeout_s=60)


@contextmanager
def tiered_cluster(
    directory: Path, brokers: int = 1, properties: Mapping[str, str] = {}, topic: str = TOPIC, **options: Any
) -> Iterator[TieredCluster]:
    """Yield a cluster without topics. Its store is a directory, unless `properties` name another one."""
    store = directory / "store"
    settings = {"ottla.remote.log.storage.url": str(store), **QUICK, **properties}
    with our_cluster(directory, controllers=1, brokers=brokers, properties=settings, **options) as cluster:
        yield TieredCluster(cluster, store, topic)
