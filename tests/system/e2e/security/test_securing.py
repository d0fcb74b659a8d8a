"""Tests that the steps in docs/operations/security.md secure a cluster while a client writes."""

import re
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer

from ottla.config.properties_file import parse_properties
from tests.docs.page import Block, blocks
from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT

PAGE = ROOT / "docs/operations/security.md"
LAST_STEP = "allow.everyone.if.no.acl.found=false"
_ADDRESS = re.compile(r"node-([123]):(909[2-6])")


class Operator:
    """Follows the page. The host names and ports in it are replaced by those of processes on this machine."""

    def __init__(self, cluster: OurCluster, directory: Path) -> None:
        self._cluster, self._directory = cluster, directory
        self._ports = {
            (str(node_id), port): number
            for node_id, node in cluster.nodes.items()
            for port, number in zip(
                ("9092", "9093", "9094", "9095", "9096"),
                (node.port, node.controller_port, *free_ports(3)),
                strict=True,
            )
        }
        (directory / "bin").symlink_to(ROOT / "bin")

    def local(self, text: str) -> str:
        def address(found: re.Match[str]) -> str:
            return f"127.0.0.1:{self._ports[found[1], found[2]]}"

        text = _ADDRESS.sub(address, text).replace("secrets", str(self._directory / "secrets"))
        return text.replace(" localhost", " localhost 127.0.0.1")

    def run(self, commands: Block) -> None:
        subprocess.run(["sh", "-ec", self.local(commands.text)], cwd=self._directory, check=True)

    def restart_with(self, change: Block) -> None:
        """Change the configuration of each node, and restart one after the other."""
        for node_id, node in self._cluster.nodes.items():
            assert node.properties is not None, "every node of a cluster has a properties file"
            own = change.text.replace("://node-1", f"://node-{node_id}")
            own = own.replace("/node-1", f"/node-{node_id}")
            with node.properties.open("a") as file:
                file.write(self.local(own))
            node.stop()
            node.start()


class Application:
    """Writes to the topic `orders` without a pause, until it is stopped."""

    def __init__(self, settings: dict[str, Any]) -> None:
        self._producer = Producer({**settings, "message.timeout.ms": 30_000})
        self._is_stopped = threading.Event()
        self.errors: list[str] = []
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self) -> None:
        while not self._is_stopped.is_set():
            self._producer.produce("orders", b"1", on_delivery=self._on_delivery)
            self._producer.poll(0.01)
        self._producer.flush()

    def _on_delivery(self, error: object, message: object) -> None:
        if error is not None:
            self.errors.append(str(error))

    def stop(self) -> None:
        self._is_stopped.set()
        self._thread.join()


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[OurCluster]:
    replicated = {"default.replication.factor": "3", "min.insync.replicas": "2"}
    with our_cluster(tmp_path / "cluster", combined=3, properties=replicated) as running:
        yield running


@pytest.mark.slow
def test_a_cluster_is_secured_while_its_clients_write(cluster: OurCluster, tmp_path: Path) -> None:
    operator = Operator(cluster, tmp_path)
    application = Application({"bootstrap.servers": cluster.bootstrap})
    errors, is_secured = application.errors, False
    try:
        for block in blocks(PAGE):
            if block.language == "sh":
                operator.run(block)
            elif "bootstrap.servers" in block.text:
                application.stop()
                application = Application(librdkafka_settings(operator.local(block.text)))
                errors += application.errors
            elif block.language == "properties" and not is_secured:
                operator.restart_with(block)
            is_secured |= LAST_STEP in block.text
    finally:
        application.stop()
    assert errors + application.errors == []


def librdkafka_settings(properties: str) -> dict[str, Any]:
    """Convert the configuration of a Java client."""
    given = parse_properties(properties.encode())
    user, password = re.findall(r'"(.*?)"', given["sasl.jaas.config"])
    return {
        "bootstrap.servers": given["bootstrap.servers"],
        "security.protocol": given["security.protocol"],
        "ssl.ca.location": given["ssl.truststore.location"],
        "sasl.mechanism": given["sasl.mechanism"],
        "sasl.username": user,
        "sasl.password": password,
    }
