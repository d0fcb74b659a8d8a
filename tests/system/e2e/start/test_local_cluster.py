"""Tests for starting a local cluster with `ottla start --nodes`."""

import os
import shutil
import signal
import socket
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient

from ottla.config.config_exception import ConfigException
from ottla.server.core.raft.election_state import ElectionState, encode_quorum_state
from ottla.server.node.configuration.files import read_properties_file
from ottla.server.node.local_cluster.configuration import LocalNode, local_nodes, prepare
from tests.support.nodes.start_command import refused, started, stop
from tests.support.waiting import wait_until


def test_three_nodes_form_a_cluster_and_stop_with_one_ctrl_c(tmp_path: Path) -> None:
    with started(["cluster", "--nodes", "3", "--port", "0"], tmp_path, until="Ctrl-C") as process:
        bootstrap = (tmp_path / "out").read_text().split("connect to ")[1].split("\n")[0]
        assert sorted(AdminClient({"bootstrap.servers": bootstrap}).list_topics(timeout=10).brokers) == [
            1,
            2,
            3,
        ]
        pid = tmp_path / "cluster/node-2/pid"
        os.kill(int(pid.read_text()), signal.SIGKILL)
        wait_until(lambda: not pid.exists())
        assert stop(process, signal.SIGINT) == 0


def test_a_second_ctrl_c_kills_a_node_that_does_not_stop(tmp_path: Path) -> None:
    with started(["cluster", "--nodes", "2", "--port", "0"], tmp_path, until="Ctrl-C") as process:
        os.kill(int((tmp_path / "cluster/node-1/pid").read_text()), signal.SIGSTOP)
        process.send_signal(signal.SIGINT)
        wait_until(lambda: "Stopping" in (tmp_path / "out").read_text())
        assert stop(process, signal.SIGINT) == 0
    assert "Killing node 1" in (tmp_path / "out").read_text()


def test_closing_the_terminal_stops_all_nodes(tmp_path: Path) -> None:
    with started(["cluster", "--nodes", "2", "--port", "0"], tmp_path, until="Ctrl-C") as process:
        assert stop(process, signal.SIGHUP) == 0
        assert not list(tmp_path.glob("cluster/*/pid"))


def test_a_cluster_restarts_only_with_the_same_number_of_nodes(tmp_path: Path) -> None:
    for _ in range(2):
        with started(["cluster", "--nodes", "2", "--port", "0"], tmp_path, until="Ctrl-C") as process:
            stop(process, signal.SIGINT)
    assert "Start it with --nodes 2" in refused(["cluster", "--nodes", "3"], tmp_path)


def test_a_single_node_rejects_a_cluster_directory(tmp_path: Path) -> None:
    (tmp_path / "data/node-1").mkdir(parents=True)
    (tmp_path / "data/node-1/server.properties").touch()
    assert "data contains a cluster. Start it with --nodes" in refused(["--port", "0"], tmp_path)


def test_a_cluster_rejects_a_single_node_directory(tmp_path: Path) -> None:
    (tmp_path / "data").mkdir()
    (tmp_path / "data/meta.properties").touch()
    assert "data contains a single node's data." in refused(["--nodes", "3", "--port", "0"], tmp_path)


def test_three_nodes_accept_a_write_only_with_two_replicas_in_sync(tmp_path: Path) -> None:
    assert {node.settings["min.insync.replicas"] for node in local_nodes(tmp_path, 3, 0, [])} == {"2"}


@pytest.mark.parametrize("lost", [0, 2])
def test_a_node_whose_directory_was_lost_is_recreated(tmp_path: Path, lost: int) -> None:
    before = local_nodes(tmp_path, 3, 0, [])
    prepare(before)
    shutil.rmtree(before[lost].directory)
    nodes = local_nodes(tmp_path, 3, 0, [])
    prepare(nodes)
    assert (
        len({read_properties_file(f"{node.directory}/data/meta.properties")["cluster.id"] for node in nodes})
        == 1
    )
    assert (
        nodes[lost].settings["controller.quorum.voters"] == before[lost].settings["controller.quorum.voters"]
    )


def _controller_address(node: LocalNode) -> tuple[str, int]:
    return "127.0.0.1", int(node.settings["listeners"].rpartition(":")[2])


def _stopped_cluster(directory: Path, kraft_version: int) -> list[LocalNode]:
    """Return the nodes of a cluster whose last node has seen an election with this kraft.version."""
    nodes = local_nodes(directory, 3, 0, [])
    prepare(nodes)
    state = nodes[-1].directory / "data/__cluster_metadata-0/quorum-state"
    state.parent.mkdir(exist_ok=True)
    state.write_bytes(encode_quorum_state(ElectionState(1), kraft_version, [1, 2, 3]))
    return nodes


def test_a_static_quorum_picks_new_ports_if_one_is_taken(tmp_path: Path) -> None:
    address = _controller_address(_stopped_cluster(tmp_path, 0)[0])
    with socket.create_server(address):
        assert address not in map(_controller_address, local_nodes(tmp_path, 3, 0, []))


def test_a_dynamic_quorum_does_not_start_if_one_of_its_ports_is_taken(tmp_path: Path) -> None:
    address = _controller_address(_stopped_cluster(tmp_path, 1)[0])
    with socket.create_server(address), pytest.raises(ConfigException, match=f"Port {address[1]} is in use"):
        local_nodes(tmp_path, 3, 0, [])


def test_every_node_stores_streams_topologies(tmp_path: Path) -> None:
    nodes = local_nodes(tmp_path, 3, 0, [])
    assert all(node.settings.get("group.streams.topology.description.plugin.class") for node in nodes)
