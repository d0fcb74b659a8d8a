"""Tests that Ottla and Apache Kafka each start on directories that the other formatted."""

import re
from pathlib import Path

import pytest

from ottla.host.entropy import SystemEntropy
from ottla.server.node.storage.bootstrap_checkpoint import read_bootstrap
from ottla.server.node.storage.formatter import FormatOptions, NodeToFormat, format_storage
from ottla.server.node.storage.log_directories import prepare_log_directories
from ottla.server.node.storage.storage_info import storage_info
from ottla.server.runtime.disk.local_disk import LocalDisk
from tests.support.oracle.apache_kafka import CLUSTER_ID, LATEST, PREVIOUS, ApacheKafka, run_tool

pytestmark = pytest.mark.needs("kafka")
NEEDS_PREVIOUS = pytest.mark.needs(f"kafka-{PREVIOUS}")
NOW_MS = 1_772_668_800_000


def local_disk() -> LocalDisk:
    return LocalDisk(lambda path, error: None)


def format_with_ours(node: ApacheKafka) -> list[str]:
    """Format the directories of `node` with Ottla. Returns the output."""
    ours = NodeToFormat(
        node_id=1,
        process_roles=frozenset({"broker", "controller"}),
        log_dirs=(str(node.data),),
        metadata_log_dir=str(node.data),
        controller_listener="CONTROLLER",
        advertised_controller=("127.0.0.1", node.controller_port),
        has_static_voters=node.static_voter,
    )
    options = FormatOptions(CLUSTER_ID, standalone=not node.static_voter)
    said: list[str] = []
    format_storage(ours, options, local_disk(), SystemEntropy(), NOW_MS, said.append)
    return said


@pytest.mark.parametrize("static_voter", [False, True], ids=["standalone", "static voter"])
def test_apache_kafka_starts_on_a_directory_formatted_by_ottla(tmp_path: Path, static_voter: bool) -> None:
    node = ApacheKafka(tmp_path, static_voter=static_voter)
    node.configure()
    format_with_ours(node)
    try:
        node.start()
        done = run_tool(
            "org.apache.kafka.tools.FeatureCommand", "--bootstrap-server", node.bootstrap, "describe"
        )
    finally:
        node.kill()
    levels = dict(re.findall(r"Feature: (\S+)\s.*FinalizedVersionLevel: (\S+)", done.stdout))
    assert levels["metadata.version"] == "4.4-IV2", done.stdout
    assert levels["kraft.version"] == ("0" if static_voter else "1")
    assert levels["group.version"] == "1"


@pytest.mark.parametrize(
    ("release", "level"), [(LATEST, 33), pytest.param(PREVIOUS, 30, marks=NEEDS_PREVIOUS)]
)
@pytest.mark.parametrize("static_voter", [False, True], ids=["standalone", "static voter"])
def test_ottla_starts_on_a_directory_formatted_by_apache_kafka(
    tmp_path: Path, static_voter: bool, release: str, level: int
) -> None:
    node = ApacheKafka(tmp_path, static_voter=static_voter, version=release)
    node.format()
    data = str(node.data)
    found = prepare_log_directories(local_disk(), SystemEntropy(), NOW_MS, 1, [data], data).formatted[data]
    assert (found.cluster_id, found.node_id, found.version) == (CLUSTER_ID, 1, 1)
    assert found.directory_id is not None
    bootstrap = read_bootstrap(local_disk(), data)
    assert (bootstrap.metadata_version, len(bootstrap.records)) == (level, 6)


def test_both_format_commands_print_the_same_output_and_detect_formatted_directories(tmp_path: Path) -> None:
    ours = ApacheKafka(tmp_path / "ours", static_voter=True)
    theirs = ApacheKafka(tmp_path / "theirs", static_voter=True)
    ours_config, theirs_config = ours.configure(), theirs.configure()
    said = format_with_ours(ours)
    arguments = ("format", "-t", CLUSTER_ID, "-c", str(theirs_config))
    done = run_tool("kafka.tools.StorageTool", *arguments)
    assert [line.replace("theirs", "ours") for line in done.stdout.splitlines()] == said
    info: list[str] = []
    assert storage_info([str(ours.data)], local_disk(), info.append, has_process_roles=True) == 0
    done = run_tool("kafka.tools.StorageTool", "info", "-c", str(ours_config))
    assert (done.returncode, done.stdout.splitlines()) == (0, info)
