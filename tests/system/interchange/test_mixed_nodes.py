"""Tests that an Apache Kafka broker works with an Ottla controller."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.apache_kafka import CLUSTER_ID, ApacheKafka, run_tool
from tests.support.oracle.ports import free_ports
from tests.system.interchange.releases import each_release

pytestmark = pytest.mark.needs("kafka")


@pytest.fixture
def controller(tmp_path: Path, release: str) -> Iterator[OttlaNode]:
    (port,) = free_ports(1)
    properties = tmp_path / "controller.properties"
    properties.write_text(
        f"process.roles=controller\nnode.id=1\nlog.dirs={tmp_path}/metadata\n"
        f"listeners=CONTROLLER://127.0.0.1:{port}\ncontroller.listener.names=CONTROLLER\n"
        f"controller.quorum.voters=1@127.0.0.1:{port}\n"
    )
    arguments = ["storage", "format", "-t", CLUSTER_ID, "-c", str(properties)]
    arguments += ["--release-version", release.rpartition(".")[0]]  # or an older broker could not join
    subprocess.run([sys.executable, "-m", "ottla", *arguments], capture_output=True, check=True)
    node = OttlaNode(tmp_path / "controller", properties=properties, port=port)
    try:
        node.start()
        yield node
    finally:
        node.kill()


@pytest.fixture
def broker(release: str, tmp_path: Path, controller: OttlaNode) -> Iterator[ApacheKafka]:
    """A broker with two log directories, so that it sends AssignReplicasToDirs requests to the controller."""
    node = ApacheKafka(tmp_path / "broker", static_voter=True, version=release)
    listener = f"PLAINTEXT://127.0.0.1:{node.port}"
    node.overrides = {
        "process.roles": "broker",
        "node.id": "2",
        "listeners": listener,
        "advertised.listeners": listener,
        "controller.quorum.voters": f"1@127.0.0.1:{controller.port}",
        "log.dirs": f"{tmp_path}/one,{tmp_path}/two",
    }
    node.format()
    try:
        node.start()
        yield node
    finally:
        node.kill()


def tool(node: ApacheKafka, name: str, *arguments: str, stdin: str = "") -> str:
    bootstrap = ("--bootstrap-server", node.bootstrap)
    done = run_tool(f"org.apache.kafka.tools.{name}", *bootstrap, *arguments, stdin=stdin)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.slow
@each_release
def test_a_kafka_broker_works_with_an_ottla_controller(broker: ApacheKafka) -> None:
    tool(broker, "TopicCommand", "--create", "--topic", "t", "--partitions", "2")
    assert tool(broker, "TopicCommand", "--describe", "--topic", "t").count("Leader: 2") == 2
    tool(broker, "ConsoleProducer", "--topic", "t", stdin="a\nb\n")
    reading = ("--topic", "t", "--from-beginning", "--max-messages", "2", "--timeout-ms", "30000")
    assert sorted(tool(broker, "consumer.ConsoleConsumer", *reading, "--group", "g").split()) == ["a", "b"]
    broker.stop()
    assert "The controller has asked us to exit controlled shutdown" in broker.output.read_text()
