"""Tests that kafka-server-start, kafka-server-stop and kafka-storage behave like Kafka's."""

import os
import subprocess
from pathlib import Path

import pytest

from ottla.cli.kafka.server_stop.main import RunningNode, properties_of, running_nodes
from tests.cli.kafka.masks import without_layout
from tests.support.nodes.start_command import STARTED, properties, refused
from tests.support.oracle.apache_kafka import run_tool
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

CLUSTER_ID = "T0ttlaTestClusterIdAAA"
NODE_ID = "73519"
"""A unique node id, so that the tests only stop their own node."""


def script(
    name: str, *arguments: str, directory: Path, **environment: str
) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(
        [str(ROOT / "bin" / name), *arguments],
        capture_output=True,
        text=True,
        cwd=directory,
        env={**os.environ, **environment},
        timeout=30,
    )


def formatted(directory: Path, **changes: str) -> Path:
    path = properties(directory, **changes)
    completed = script(
        "kafka-storage.sh", "format", "-t", CLUSTER_ID, "-c", str(path), "--standalone", directory=directory
    )
    assert completed.returncode == 0, completed.stderr
    return path


def test_server_start_does_not_format_storage(tmp_path: Path) -> None:
    error = refused([str(properties(tmp_path))], tmp_path, command="server-start")
    assert "meta.properties" in error
    assert not (tmp_path / "logs/meta.properties").exists()


def test_server_start_applies_overrides(tmp_path: Path) -> None:
    error = refused(
        [str(formatted(tmp_path)), "--override", "num.partitions=0"], tmp_path, command="server-start"
    )
    assert "Invalid value 0 for configuration num.partitions: Value must be at least 1" in error


def test_server_start_without_arguments_prints_its_usage(tmp_path: Path) -> None:
    completed = script("kafka-server-start.sh", directory=tmp_path)
    assert (completed.returncode, completed.stderr) == (
        1,
        "USAGE: kafka-server-start.sh [-daemon] server.properties [--override property=value]*\n",
    )


def test_a_daemon_runs_until_server_stop_is_called(tmp_path: Path) -> None:
    path = formatted(tmp_path, node_id=NODE_ID)
    output = tmp_path / "output/kafkaServer.out"
    completed = script(
        "kafka-server-start.sh", "-daemon", str(path), directory=tmp_path, LOG_DIR=str(output.parent)
    )
    assert completed.returncode == 0
    wait_until(lambda: output.exists() and STARTED in output.read_text(), details=output.read_text)
    completed = script("kafka-server-stop.sh", f"--node-id={NODE_ID}", directory=tmp_path)
    assert completed.returncode == 0
    wait_until(lambda: "shut down completed" in output.read_text(), details=output.read_text)


def test_nodes_are_found_among_all_processes() -> None:
    processes = (
        "  7 /usr/bin/python3 -m ottla server-start config/server.properties --override a=b\n"
        " 12 /opt/venv/bin/python /opt/venv/bin/ottla start --port 0\n"
        " 13 /usr/bin/python3 -m ottla topics --list\n"
        " 14 vi ottla-start.txt\n"
    )
    assert running_nodes(processes) == [
        RunningNode(7, "config/server.properties --override a=b"),
        RunningNode(12, "--port 0"),
    ]


def test_a_node_started_without_a_properties_file_reports_no_properties() -> None:
    assert properties_of(RunningNode(12, "--port 0")) is None


@pytest.mark.slow
@pytest.mark.needs("kafka")
@pytest.mark.parametrize(
    "arguments",
    [
        [],
        ["info"],
        ["format", "-c"],
        ["random-uuid", "x"],
        ["format", "-t", "x", "-c", "y", "--standalone", "--no-initial-controllers"],
        ["version-mapping"],
        ["version-mapping", "-r", "3.9"],
        ["version-mapping", "--release-version=4.1-IV0"],
        ["feature-dependencies", "-f", "eligible.leader.replicas.version=1", "-f", "metadata.version=10"],
        ["feature-dependencies", "-f", "group.version=9"],
        ["feature-dependencies", "-f", "group.version"],
    ],
    ids=" ".join,
)
def test_kafka_storage_output_matches_apache_kafka(tmp_path: Path, arguments: list[str]) -> None:
    ours = script("kafka-storage.sh", *arguments, directory=tmp_path)
    expected = run_tool("kafka.tools.StorageTool", *arguments)
    assert (ours.returncode, ours.stdout) == (expected.returncode, expected.stdout)
    assert without_layout(ours.stderr) == without_layout(expected.stderr)


@pytest.mark.needs("kafka")
def test_kafka_storage_output_matches_apache_kafka_on_a_formatted_directory(tmp_path: Path) -> None:
    path = formatted(tmp_path)
    for arguments in (["info", "-c", str(path)], ["format", "-s", "-t", CLUSTER_ID, "-c", str(path)]):
        ours = script("kafka-storage.sh", *arguments, directory=tmp_path)
        expected = run_tool("kafka.tools.StorageTool", *arguments)
        assert (ours.returncode, ours.stdout, ours.stderr) == (
            expected.returncode,
            expected.stdout,
            expected.stderr,
        )


def test_random_uuids_differ(tmp_path: Path) -> None:
    one, other = (script("kafka-storage.sh", "random-uuid", directory=tmp_path).stdout for _ in range(2))
    assert len(one) == len(other) == 23
    assert one != other


def test_help_exits_with_code_0(tmp_path: Path) -> None:
    for arguments in (["-h"], ["format", "--help"]):
        completed = script("kafka-storage.sh", *arguments, directory=tmp_path)
        assert (completed.returncode, completed.stderr) == (0, "")
        assert completed.stdout.startswith("usage: kafka-storage")
