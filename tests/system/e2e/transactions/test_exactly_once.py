"""Tests in which groups of different clients copy records between topics while members and brokers fail."""

import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.oracle.apache_kafka import java
from tests.support.paths import ROOT
from tests.support.seeded import EFFORT

LEVELS = ("orders", "checked", "paid", "shipped")
PARTITIONS = 3
END_S = 120
CLUSTER = {
    "offsets.topic.replication.factor": "3",
    "transaction.state.log.num.partitions": "3",
    "min.insync.replicas": "2",
}


class Member:
    """A process that copies records from one level to the next. It is started again whenever it ends."""

    def __init__(self, command: Sequence[str], output: Path) -> None:
        self._command, self._output = command, output
        self.start()

    def start(self) -> None:
        with self._output.open("ab") as output:
            self.process = subprocess.Popen(self._command, stdout=output, stderr=output, cwd=ROOT)

    def restart_if_ended(self) -> None:
        if self.process.poll() is not None:
            self.start()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Chain:
    """Two members for each level: of Java's clients, of librdkafka and of franz-go."""

    def __init__(self, directory: Path, bootstrap: str) -> None:
        self.bootstrap, self.sent = bootstrap, 0
        admin = AdminClient({"bootstrap.servers": bootstrap})
        for created in admin.create_topics([NewTopic(each, PARTITIONS, 3) for each in LEVELS]).values():
            created.result(60)
        franz = directory / "franz"
        build = ["go", "build", "-o", str(franz), "./copying_member"]
        subprocess.run(build, cwd=ROOT / "tests/system/clients/go", check=True)
        commands = (
            java(str(ROOT / "tests/support/java/CopyingMember.java"), flags=("-Xmx128m",)),
            [sys.executable, "-m", "tests.system.clients.python.copying_member"],
            [str(franz)],
        )
        self.members = [
            Member([*command, bootstrap, source, target, name], directory / f"{name}.out")
            for command, source, target in zip(commands, LEVELS, LEVELS[1:], strict=False)
            for name in (f"{target}-1", f"{target}-2")
        ]

    def send(self, count: int) -> None:
        """Write new keys to the first level."""
        producer = Producer({"bootstrap.servers": self.bootstrap, "enable.idempotence": True})
        for number in range(self.sent, self.sent + count):
            while True:
                try:
                    producer.produce(LEVELS[0], b"value", str(number))
                    break
                except BufferError:
                    producer.poll(0.1)
        assert producer.flush(END_S) == 0
        self.sent += count

    def check(self) -> None:
        """Wait until the last level has all keys. No level may have a key twice."""
        for level in LEVELS:
            counts = self._read(level)
            duplicates = [key for key, count in counts.items() if count > 1]
            assert not duplicates, (
                f"{level} has {len(duplicates)} keys more than once, for example {duplicates[:5]}"
            )
            assert len(counts) == self.sent, f"{level} has {len(counts)} of {self.sent} keys"

    def _read(self, level: str) -> Counter[bytes]:
        """Count the keys, until all are there and the partitions end."""
        consumer = Consumer(
            {
                "bootstrap.servers": self.bootstrap,
                "group.id": "unused",
                "isolation.level": "read_committed",
                "enable.partition.eof": True,
            }
        )
        consumer.assign([TopicPartition(level, partition, 0) for partition in range(PARTITIONS)])
        counts, ended, deadline = Counter[bytes](), set[int | None](), time.monotonic() + END_S
        while time.monotonic() < deadline and (len(counts) < self.sent or len(ended) < PARTITIONS):
            for member in self.members:
                member.restart_if_ended()
            for message in consumer.consume(10_000, 0.2):
                if (error := message.error()) is None:
                    counts[message.key() or b""] += 1
                    ended.discard(message.partition())
                elif error.code() == KafkaError._PARTITION_EOF:
                    ended.add(message.partition())
        consumer.close()
        return counts

    def kill(self) -> None:
        for member in self.members:
            member.kill()


def inject_failures(cluster: OurCluster, chain: Chain, records: int, rounds: int) -> None:
    """In each round, kill and restart a broker and a member, and pause another member."""
    for round_ in range(rounds):
        chain.send(records // rounds)
        paused = chain.members[(2 * round_ + 3) % len(chain.members)]
        paused.process.send_signal(signal.SIGSTOP)
        cluster.nodes[round_ % 3 + 1].kill()
        chain.members[(2 * round_ + 4) % len(chain.members)].kill()
        cluster.start_stopped()
        paused.process.send_signal(signal.SIGCONT)
        for member in chain.members:
            member.restart_if_ended()


@pytest.mark.needs("kafka", "go")
@pytest.mark.parametrize(
    ("records", "rounds"), [(20_000, 3), pytest.param(100_000 * EFFORT, 8 * EFFORT, marks=pytest.mark.slow)]
)
def test_every_key_passes_through_each_stage_of_the_chain_exactly_once(
    tmp_path: Path, records: int, rounds: int
) -> None:
    with our_cluster(tmp_path, combined=3, properties=CLUSTER) as cluster:
        chain = Chain(tmp_path, cluster.bootstrap)
        try:
            inject_failures(cluster, chain, records, rounds)
            chain.check()
        finally:
            chain.kill()
