"""Tests for the services in compose.yaml, run as local processes."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.console import Visitor
from tests.support.paths import ROOT
from tests.support.waiting import wait_until
from tests.system.e2e.containers.compose_files import read_services
from tests.system.e2e.containers.composed import ComposedCluster, composed

BROKERS = ("broker-1", "broker-2", "broker-3")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ComposedCluster]:
    with composed(tmp_path_factory.mktemp("composed"), "deploy/compose.console.yaml") as cluster:
        yield cluster


def tool(name: str, *arguments: str, stdin: str = "") -> str:
    completed = subprocess.run(
        [str(ROOT / f"bin/{name}.sh"), *arguments],
        input=stdin,
        capture_output=True,
        text=True,
        timeout=60,
        env={"PATH": os.environ["PATH"]},
    )
    assert completed.returncode == 0, completed.stdout + completed.stderr
    return completed.stdout


def test_the_console_shows_the_six_nodes(cluster: ComposedCluster) -> None:
    wait_until(lambda: "The console is ready" in cluster.log("console"))
    visitor = Visitor(f"http://{cluster.address('localhost', 9021)}")
    wait_until(lambda: "Brokers 3 of 3 up Controllers 3 of 3 up" in visitor.get("/").text, interval_s=0.5)


def test_the_readme_commands_work_with_the_compose_cluster(cluster: ComposedCluster) -> None:
    bootstrap = ("--bootstrap-server", ",".join(cluster.address(name, 19092) for name in BROKERS))
    topic = ("--topic", "ejemplo")
    created = tool(
        "kafka-topics", *bootstrap, "--create", *topic, "--partitions", "3", "--replication-factor", "2"
    )
    tool("kafka-console-producer", *bootstrap, *topic, stdin="uno\ndos\ntres\n")
    read = tool("kafka-console-consumer", *bootstrap, *topic, "--from-beginning", "--max-messages", "3")
    assert created == "Created topic ejemplo.\n"
    assert sorted(read.split()) == ["dos", "tres", "uno"]


def test_a_streams_application_and_a_share_consumer_work(cluster: ComposedCluster, tmp_path: Path) -> None:
    servers = cluster.address("localhost", 29092)
    examples = (ROOT / "tests/docs/streams_and_connect.md").read_text()
    (example,) = re.findall(r"```python\n(from ottla.streams .*?)\ndriver =", examples, re.DOTALL)
    for topic in ("lines", "totals"):
        tool("kafka-topics", "--bootstrap-server", servers, "--create", "--topic", topic)
    tool("kafka-console-producer", "--bootstrap-server", servers, "--topic", "lines", stdin="Hello\n")
    command = [sys.executable, "-c", example.replace("localhost:9092", servers) + "app.main()"]
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "src"), "TMPDIR": str(tmp_path)}
    with subprocess.Popen(command, cwd=tmp_path, env=environment) as app:
        try:
            reading = ("--topic", "totals", "--group", "workers", "--max-messages", "1")
            total = tool("kafka-console-share-consumer", "--bootstrap-server", servers, *reading)
        finally:
            app.kill()
    assert total.encode() == (1).to_bytes(8) + b"\n"


def test_clients_on_the_host_receive_the_published_ports(cluster: ComposedCluster) -> None:
    described = tool("kafka-broker-api-versions", "--bootstrap-server", cluster.address("localhost", 29092))
    assert {line.split(" ")[0] for line in described.splitlines() if "(id: " in line} == {
        cluster.address("localhost", port) for port in (29092, 39092, 49092)
    }


def test_a_restarted_container_keeps_its_formatted_directory(cluster: ComposedCluster) -> None:
    cluster.kill("controller-3")
    cluster.start("controller-3")
    wait_until(lambda: cluster.log("controller-3").count("Kafka Server started"), equals=2)
    assert "already formatted" in cluster.log("controller-3")


def test_no_record_is_lost_when_a_controller_and_a_broker_are_killed(cluster: ComposedCluster) -> None:
    bootstrap = ("--bootstrap-server", ",".join(cluster.address(name, 19092) for name in BROKERS))
    topic = ("--topic", "pacientes")
    tool("kafka-topics", *bootstrap, "--create", *topic, "--partitions", "3", "--replication-factor", "2")
    tool("kafka-console-producer", *bootstrap, *topic, stdin="ana\n")
    for name in ("controller-1", "broker-1"):
        cluster.kill(name)
    tool("kafka-console-producer", *bootstrap, *topic, "--request-timeout-ms", "20000", stdin="luis\n")
    read = tool("kafka-console-consumer", *bootstrap, *topic, "--from-beginning", "--max-messages", "2")
    assert sorted(read.split()) == ["ana", "luis"]


def test_the_cluster_keeps_its_data_when_its_containers_are_deleted(tmp_path: Path) -> None:
    with composed(tmp_path) as cluster:
        bootstrap = ("--bootstrap-server", ",".join(cluster.address(name, 19092) for name in BROKERS))
        topic = ("--topic", "pacientes")
        tool("kafka-topics", *bootstrap, "--create", *topic)
        described = tool("kafka-topics", *bootstrap, "--describe", *topic)
        assert "ReplicationFactor: 3" in described
        assert "min.insync.replicas=1" in described
        tool("kafka-console-producer", *bootstrap, *topic, stdin="ana\n")
        cluster.down()
        cluster.up()
        read = tool("kafka-console-consumer", *bootstrap, *topic, "--from-beginning", "--max-messages", "1")
        assert read.split() == ["ana"]


@pytest.mark.parametrize(
    "files", ["compose.yaml deploy/compose.console.yaml", "examples/hospital/compose.yaml"]
)
def test_only_this_machine_can_reach_the_ports_that_need_no_login(files: str) -> None:
    services = read_services([ROOT / file for file in files.split()]).values()
    assert {port.split(":")[0] for service in services for port in service["ports"]} == {"127.0.0.1"}
