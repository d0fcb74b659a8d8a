"""Tests for adding and removing controllers in a dynamic quorum (KIP-853)."""

import re
from pathlib import Path

from ottla.cli.kafka.storage import main as storage
from tests.cli.kafka.our_tools import output_of
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.nodes.our_cluster import CLIENTS, CONTROLLER
from tests.support.oracle.apache_kafka import CLUSTER_ID
from tests.support.waiting import wait_until


def controller(directory: Path, node_id: int, bootstrap_port: int | None, *format_options: str) -> OttlaNode:
    """Return a controller that is formatted with these options but not started."""
    node = OttlaNode(directory)
    values = {
        "node.id": str(node_id),
        "process.roles": "controller",
        "listeners": f"{CONTROLLER}://127.0.0.1:{node.controller_port}",
        "controller.listener.names": CONTROLLER,
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{bootstrap_port or node.controller_port}",
        "listener.security.protocol.map": f"{CONTROLLER}:PLAINTEXT,{CLIENTS}:PLAINTEXT",
        "log.dirs": str(directory / "data"),
    }
    node.properties = directory / "server.properties"
    node.properties.write_text("".join(f"{key}={value}\n" for key, value in values.items()))
    assert storage.run(["format", "-t", CLUSTER_ID, "-c", str(node.properties), *format_options]) == 0
    return node


def test_a_controller_joins_and_leaves_a_running_quorum(tmp_path: Path) -> None:
    first = controller(tmp_path / "1", 1, None, "--standalone")
    second = controller(tmp_path / "2", 2, first.controller_port, "--no-initial-controllers")

    def tool(*arguments: str) -> str:
        bootstrap = ["--bootstrap-controller", f"127.0.0.1:{first.controller_port}"]
        completed = output_of(["kafka-metadata-quorum", *bootstrap, *arguments], [], {})
        assert completed.code == 0, completed.err
        return completed.out

    def replicas() -> list[list[str]]:
        return [row.split() for row in tool("describe", "--replication").splitlines()[1:]]

    def statuses() -> dict[str, str]:
        return {node_id: status for node_id, *_, status in replicas()}

    def has_caught_up(node_id: str) -> bool:
        return any(row[0] == node_id and int(row[5]) > 0 for row in replicas())

    try:
        first.start()
        second.start()
        wait_until(lambda: has_caught_up("2"), "the second controller to catch up", timeout_s=30)
        assert statuses() == {"1": "Leader", "2": "Observer"}
        tool("--command-config", str(second.properties), "add-controller")
        assert statuses() == {"1": "Leader", "2": "Follower"}
        directory_id = re.findall(r"directory.id=(.*)", (tmp_path / "2/data/meta.properties").read_text())[0]
        tool("remove-controller", "--controller-id", "2", "--controller-directory-id", directory_id)
        assert statuses()["1"] == "Leader"
        assert statuses().get("2") != "Follower"
    finally:
        first.kill()
        second.kill()
