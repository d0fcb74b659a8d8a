"""Tests that Kafka Streams and Kafka Connect work with Ottla."""

import json
import subprocess
from collections.abc import Callable, Iterator
from http import HTTPStatus
from pathlib import Path
from urllib.request import Request, urlopen

import pytest

from tests.support.nodes.ottla_node import OttlaNode, ottla_node
from tests.support.oracle.apache_kafka import PREVIOUS, java, run_tool
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.needs("kafka"), pytest.mark.slow]
PROGRAM = ROOT / "tests/support/java/CountingStream.java"
CONNECTORS = "org.apache.kafka.connect.file"
STORED = ("offset", "config", "status")


@pytest.fixture
def node(tmp_path: Path) -> Iterator[OttlaNode]:
    with ottla_node(tmp_path / "ottla", overrides=["offsets.topic.num.partitions=3"]) as started:
        yield started


def test_kafka_streams_counts_records_of_a_repartitioned_topic(node: OttlaNode, tmp_path: Path) -> None:
    completed = run_tool(str(PROGRAM), node.bootstrap, str(tmp_path / "state"), timeout_s=180)
    assert "{a=3, b=2, c=1}" in completed.stdout, completed.stdout + completed.stderr


class Worker:
    """A distributed Kafka Connect worker, which is controlled over HTTP."""

    def __init__(self, directory: Path, bootstrap: str) -> None:
        (port,) = free_ports(1)
        self._url, self._output = f"http://127.0.0.1:{port}", directory / "worker.out"
        converter = "org.apache.kafka.connect.storage.StringConverter"
        properties = {
            "bootstrap.servers": bootstrap,
            "group.id": "workers",
            "key.converter": converter,
            "value.converter": converter,
            **{f"{kind}.storage.topic": f"connect-{kind}" for kind in STORED},
            **{f"{kind}.storage.replication.factor": "1" for kind in STORED},
            "listeners": self._url,
            "exactly.once.source.support": "enabled",
        }
        path = directory / "worker.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
        with self._output.open("wb") as output:
            self.process = subprocess.Popen(
                java("org.apache.kafka.connect.cli.ConnectDistributed", str(path), version=PREVIOUS),
                stdout=output,
                stderr=output,
            )

    def add(self, name: str, kind: str, **config: str) -> None:
        """Create a connector. Retries until the worker has joined its group."""
        settings = {"connector.class": f"{CONNECTORS}.FileStream{kind}Connector", "tasks.max": "1", **config}
        body = json.dumps({"name": name, "config": settings}).encode()
        headers = {"Content-Type": "application/json"}
        request = Request(f"{self._url}/connectors", data=body, headers=headers)
        self.expect(lambda: _is_created(request), f"the connector {name}")

    def expect(self, holds: Callable[[], bool], what: str) -> None:
        """Wait for `what`. Fails immediately if the worker has ended."""
        wait_until(
            lambda: holds() or self.process.poll() is not None,
            what,
            timeout_s=120,
            interval_s=0.2,
            details=self._log,
        )
        assert self.process.poll() is None, self._log()

    def _log(self) -> str:
        return self._output.read_text()[-3_000:]


def _is_created(request: Request) -> bool:
    try:
        with urlopen(request, timeout=30) as response:
            return bool(response.status == HTTPStatus.CREATED)
    except OSError:  # the worker is starting or rebalancing
        return False


@pytest.mark.needs(f"kafka-{PREVIOUS}")
def test_kafka_connect_copies_a_file_through_a_topic(node: OttlaNode, tmp_path: Path) -> None:
    source, sink = tmp_path / "source", tmp_path / "sink"
    source.write_text("one\ntwo\n")
    worker = Worker(tmp_path, node.bootstrap)
    try:
        worker.add("in", "Source", file=str(source), topic="lines", **{"exactly.once.support": "required"})
        worker.add("out", "Sink", file=str(sink), topics="lines")
        worker.expect(lambda: sink.exists() and sink.read_text() == "one\ntwo\n", "both lines in the sink")
    finally:
        worker.process.kill()
        worker.process.wait()
