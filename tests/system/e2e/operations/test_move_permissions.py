"""Tests that a command that moves replicas detects a missing permission before changing anything."""

from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from ottla.cli.main import run
from tests.cli.kafka.our_tools import output_of
from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.waiting import wait_until

REFUSAL = "needs the permission AlterConfigs on the topic orders"


def knows_the_denial(broker: str) -> bool:
    return "DENY" in output_of(["kafka-acls", "--bootstrap-server", broker, "--list"], [], {}).out


@pytest.fixture(scope="module")
def bootstrap(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """A cluster that allows everything but changing the settings of `orders`, which is on broker 1."""
    directory = tmp_path_factory.mktemp("cluster")
    properties = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": "true",
    }
    with our_cluster(directory, controllers=1, brokers=2, properties=properties) as cluster:
        Replicated(cluster.bootstrap).create(replicas=[1])
        rules = "[{allow: all, topic: orders}, {deny: alter_configs, topic: orders}]"
        (directory / "acls.yaml").write_text(f"acls: {{ANONYMOUS: {rules}}}")
        assert run(["apply", str(directory / "acls.yaml"), cluster.bootstrap, "--yes"]) == 0
        for node in cluster.nodes_with("broker"):
            wait_until(partial(knows_the_denial, node.bootstrap))
        yield cluster.bootstrap


def test_decommission_names_the_missing_permission(
    bootstrap: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["decommission", "1", bootstrap, "--yes"]) == 1
    error = capsys.readouterr().err
    assert f"Nothing was changed. Throttling the moves {REFUSAL}." in error
    assert error.endswith("--command-config FILE\n")  # nothing follows the suggested command


def test_apply_changes_nothing_without_permission_to_move_replicas(
    bootstrap: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "topics.yaml").write_text("topics: {first: {}, orders: {replication_factor: 2}}")
    assert run(["apply", str(tmp_path), bootstrap, "--yes"]) == 1
    output = capsys.readouterr()
    assert "Created topic first" not in output.out
    assert REFUSAL in output.err
