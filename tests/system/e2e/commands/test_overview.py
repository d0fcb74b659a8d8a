"""Tests that `ottla status`, `ottla topics` and `ottla groups` show the state of running nodes."""

import json
import time
from pathlib import Path

import pytest

from ottla.cli.main import run
from tests.support.nodes.ottla_node import ottla_node
from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import Replicated

_FEW_BROKERS = {"offsets.topic.replication.factor": "1"}


def test_a_healthy_node_is_shown_with_its_roles_and_without_findings(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with ottla_node(tmp_path) as node:
        assert run(["status", node.bootstrap, "--json"]) == 0
    shown = json.loads(capsys.readouterr().out)
    assert [each["roles"] for each in shown["nodes"]] == [["broker", "controller"]]
    assert shown["nodes"][0]["activeController"]
    assert shown["findings"] == []


def test_the_lag_of_each_broker_is_shown(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2, properties=_FEW_BROKERS) as cluster:
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[1, 2])
        orders.produce([1, 2, 3])
        assert run(["status", cluster.bootstrap, "--json"]) == 0
    shown = json.loads(capsys.readouterr().out)
    assert {each["id"]: each["lag"] for each in shown["nodes"] if "lag" in each} == {1: 0, 2: 0}


def test_killed_controllers_are_reported_with_the_consequences(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    def shown() -> tuple[set[int], str]:
        assert run(["status", cluster.bootstrap, "--json"]) == 3
        shown = json.loads(capsys.readouterr().out)
        return {each["id"] for each in shown["nodes"] if each["state"] != "up"}, shown["findings"][0][
            "message"
        ]

    with our_cluster(tmp_path, controllers=3, brokers=1, properties=_FEW_BROKERS) as cluster:
        epoch, first = cluster.active_controller()
        cluster.nodes[first].kill()
        second = cluster.next_controller(epoch)
        down, what = shown()
        assert down == {first}
        assert "no more can fail" in what

        cluster.nodes[second].kill()
        down, what = shown()
        assert down == {first, second}
        assert what.startswith("No active controller is responding")


def test_kafka_cluster_subcommands_are_supported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with ottla_node(tmp_path) as node:
        assert run(["cluster", "cluster-id", "--bootstrap-server", node.bootstrap]) == 0
    assert capsys.readouterr().out.startswith("Cluster ID: ")


def test_a_refused_connection_is_reported_without_retries(
    capsys: pytest.CaptureFixture[str],
) -> None:
    began = time.monotonic()
    assert run(["topics", "127.0.0.1:1"]) == 1
    assert time.monotonic() - began < 5, "a call would go on for 10 s"
    assert "status 127.0.0.1:1" in capsys.readouterr().err


def test_topics_are_shown_with_their_record_counts(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with ottla_node(tmp_path) as node:
        orders = Replicated(node.bootstrap)
        orders.create(replicas=[1])
        orders.produce([1, 2, 3])
        assert run(["topics", node.bootstrap]) == 0
        titles, row = capsys.readouterr().out.splitlines()
        assert dict(zip(titles.split(), row.split(), strict=False))["RECORDS"] == "3"
        assert run(["topics", "orders", node.bootstrap, "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["orders"][0]["endOffset"] == 3


def test_the_right_name_is_suggested_for_a_misspelt_topic(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with ottla_node(tmp_path) as node:
        Replicated(node.bootstrap).create(replicas=[1])
        assert run(["topics", "order", node.bootstrap]) == 1
    assert "Did you mean orders?" in capsys.readouterr().err


def test_groups_are_shown_with_their_lag(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with ottla_node(tmp_path) as node:
        orders = Replicated(node.bootstrap)
        orders.create(replicas=[1])
        orders.produce([1, 2, 3])
        assert len(orders.consume(2, group="readers")) == 2
        assert run(["groups", "readers", node.bootstrap, "--json"]) == 0
    shown = json.loads(capsys.readouterr().out)["readers"]
    assert [each["lag"] for each in shown["partitions"]] == [1]


def test_a_group_shows_why_it_last_rebalanced(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with ottla_node(tmp_path) as node:
        orders = Replicated(node.bootstrap)
        orders.create(replicas=[1])
        orders.produce([1, 2, 3])
        orders.consume(2, group="readers")
        assert run(["groups", "readers", node.bootstrap]) == 0
    assert "explicit `LeaveGroup`" in capsys.readouterr().out


def test_a_group_shows_how_long_its_first_record_has_waited(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with ottla_node(tmp_path) as node:
        orders = Replicated(node.bootstrap)
        orders.create(replicas=[1])
        orders.produce([1, 2, 3])
        orders.consume(2, group="readers")
        began = time.time()
        assert run(["groups", "readers", node.bootstrap, "--json"]) == 0
        behind_ms = json.loads(capsys.readouterr().out)["readers"]["partitions"][0]["lagMs"]
    assert 0 < behind_ms < (time.time() - began + 30) * 1000
