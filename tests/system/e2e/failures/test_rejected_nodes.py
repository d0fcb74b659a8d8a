"""Tests that a cluster keeps working when it rejects a node, and that the logs explain why."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from ottla.cli.kafka.cluster import main as cluster_tool
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OurCluster]:
    with our_cluster(tmp_path_factory.mktemp("cluster"), controllers=3, brokers=2) as cluster:
        yield cluster


@pytest.fixture
def cluster(running: OurCluster) -> OurCluster:
    running.start_stopped()
    return running


@pytest.fixture
def copied(cluster: OurCluster, tmp_path: Path) -> Iterator[OttlaNode]:
    """A second broker with id 2 in another directory, not formatted."""
    (port,) = free_ports(1)
    original = cluster.nodes[2]
    assert original.properties is not None
    text = original.properties.read_text()
    properties = tmp_path / "server.properties"
    properties.write_text(
        text.replace(str(original.port), str(port)).replace(str(original.directory), str(tmp_path))
    )
    node = OttlaNode(tmp_path, properties=properties, port=port)
    try:
        yield node
    finally:
        node.kill()


def wait_for_log(node: OttlaNode, text: str) -> None:
    wait_until(lambda: text.encode() in node.output_since_start, f"{text!r} in the log", timeout_s=30)


def create(cluster: OurCluster, topic: str) -> None:
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    admin.create_topics([NewTopic(topic, 1, 1)])[topic].result(30)


def test_a_broker_with_a_duplicate_id_waits_until_the_first_has_stopped(
    cluster: OurCluster, copied: OttlaNode
) -> None:
    cluster.format(copied)
    copied.launch()
    wait_for_log(copied, "error DUPLICATE_BROKER_REGISTRATION. Another broker with this node.id is running")
    cluster.nodes[2].stop()
    copied.wait_until_started()


def test_a_directory_copied_from_another_broker_is_rejected(cluster: OurCluster, copied: OttlaNode) -> None:
    meta = "data/meta.properties"
    (copied.directory / "data").mkdir()
    stolen = (cluster.nodes[2].directory / meta).read_text().replace("node.id=2", "node.id=3")
    (copied.directory / meta).write_text(stolen)
    assert copied.properties is not None
    copied.properties.write_text(copied.properties.read_text().replace("node.id=2", "node.id=3"))
    copied.launch()
    wait_for_log(copied, "error INVALID_REGISTRATION. See the active controller's log for the reason.")
    _, active = cluster.active_controller()
    wait_for_log(cluster.nodes[active], "Broker 2 is already registered with directory")


def test_a_controller_from_another_cluster_does_not_disturb_the_quorum(cluster: OurCluster) -> None:
    epoch, active = cluster.active_controller()
    other = cluster.nodes[next(each for each in (101, 102, 103) if each != active)]
    other.stop()
    kept = other.directory / "kept"
    (other.directory / "data").rename(kept)
    cluster.format(other, "AAAAAAAAQACAAAAAAAAAAA")
    other.launch()
    wait_for_log(other, "error INCONSISTENT_CLUSTER_ID in VOTE response. This node's log directories belong")
    create(cluster, "undisturbed")
    assert cluster.active_controller() == (epoch, active)
    other.kill()
    shutil.rmtree(other.directory / "data")
    kept.rename(other.directory / "data")


def test_a_controller_with_an_old_copy_of_its_directory_catches_up_with_a_warning(
    cluster: OurCluster,
) -> None:
    epoch, active = cluster.active_controller()
    restored = cluster.nodes[next(each for each in (101, 102, 103) if each != active)]
    data, copy = restored.directory / "data", restored.directory / "copy"
    restored.stop()
    shutil.copytree(data, copy)
    restored.start()
    create(cluster, "after-the-copy")
    restored.kill()
    shutil.rmtree(data)
    copy.rename(data)
    restored.start()
    wait_for_log(
        cluster.nodes[active], "lost its disk or was started on an old copy of it. It will now copy the log"
    )
    wait_until(
        lambda: log_of(restored).startswith(log_of(cluster.nodes[active])[:-500]), "equal logs", timeout_s=30
    )
    assert cluster.active_controller() == (epoch, active)


def test_an_unregistered_broker_registers_again_after_a_restart(cluster: OurCluster) -> None:
    unregister = ["unregister", "--bootstrap-server", cluster.nodes[1].bootstrap, "--id", "2"]
    assert cluster_tool.run(unregister) == 0
    wait_for_log(cluster.nodes[2], "error STALE_BROKER_EPOCH. The controller no longer knows this broker")
    cluster.nodes[2].kill()
    cluster.start_stopped()
    wait_until(lambda: alive(cluster), "both brokers to register", equals={1, 2}, timeout_s=10)


def test_a_restarted_broker_without_a_controller_does_not_serve_old_metadata(cluster: OurCluster) -> None:
    create(cluster, "remembered")
    cluster.kill()
    broker = cluster.nodes[1]
    broker.launch()
    wait_for_log(broker, "Completed transition to")
    with pytest.raises(KafkaException):
        AdminClient({"bootstrap.servers": broker.bootstrap, "log_level": 0}).list_topics(timeout=2)
    cluster.start_stopped()
    broker.wait_until_started()
    assert alive(cluster) == {1, 2}


def alive(cluster: OurCluster) -> set[int]:
    return set(AdminClient({"bootstrap.servers": cluster.nodes[1].bootstrap}).list_topics(timeout=10).brokers)


def log_of(node: OttlaNode) -> bytes:
    return b"".join(
        each.read_bytes() for each in sorted((node.directory / "data/__cluster_metadata-0").glob("*.log"))
    )
