"""Two brokers, which Apache Kafka and Ottla run in turn on the same directories."""

from contextlib import redirect_stdout
from io import StringIO
from pathlib import Path

from ottla.cli.kafka.storage import main as storage
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.apache_kafka import CLUSTER_ID, ApacheKafka
from tests.support.oracle.kafka_nodes import KafkaNodes

FIRST, SECOND = 1, 2
"""Node ids. The first one is also the controller."""
_SETTINGS = {
    "broker.session.timeout.ms": "3000",
    "broker.heartbeat.interval.ms": "500",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "200",
    "auto.create.topics.enable": "false",
}


class TwoBrokers:
    """Both are run by Apache Kafka if `is_apache`, otherwise by Ottla."""

    def __init__(self, directory: Path, kafka: KafkaNodes, *, is_apache: bool) -> None:
        self._kafka, self.is_apache = kafka, is_apache
        self._apache = {
            each: ApacheKafka(directory / f"{each}", static_voter=True) for each in (FIRST, SECOND)
        }
        first, second = self._apache.values()
        listener = f"PLAINTEXT://127.0.0.1:{second.port}"
        first.overrides = _SETTINGS
        second.overrides = {
            **_SETTINGS,
            "node.id": f"{SECOND}",
            "process.roles": "broker",
            "listeners": listener,
            "advertised.listeners": listener,
            "controller.quorum.voters": f"1@127.0.0.1:{first.controller_port}",
        }
        self._ours: dict[int, OttlaNode] = {}
        for node_id, node in self._apache.items():
            with redirect_stdout(StringIO()):
                assert storage.run(["format", "-t", CLUSTER_ID, "-c", str(node.configure())]) == 0
            self._ours[node_id] = OttlaNode(node.directory, properties=node.configure(), port=node.port)

    @property
    def port(self) -> int:
        """Port of the first broker."""
        return self._apache[FIRST].port

    def start(self, *node_ids: int) -> None:
        for node_id in node_ids:
            if self.is_apache:
                self._kafka.start(self._apache[node_id])
            else:
                self._ours[node_id].start()

    def stop(self, *node_ids: int) -> None:
        for node_id in node_ids:
            if self.is_apache:
                self._kafka.stop(self._apache[node_id])
            else:
                self._ours[node_id].stop()

    def switch_system(self, *running: int, kills: bool) -> None:
        """Kill or stop the brokers that run. Then let the other system run both."""
        if kills:
            self.kill()
        else:
            self.stop(*running)
        self.is_apache = not self.is_apache
        self.start(FIRST, SECOND)

    def kill(self) -> None:
        """Kill all running brokers."""
        for node in self._ours.values():
            node.kill()
        if self.is_apache:
            self._kafka.kill()
