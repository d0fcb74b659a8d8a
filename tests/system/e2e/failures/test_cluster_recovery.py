"""Tests that clusters recover after all nodes are killed, and when nodes return with missing or stale
data."""

import shutil
from pathlib import Path

from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.waiting import wait_until


def create(cluster: OurCluster, *topics: str) -> None:
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    for created in admin.create_topics([NewTopic(topic, 3, 2) for topic in topics]).values():
        created.result(30)


def topics(bootstrap: str) -> set[str]:
    return set(AdminClient({"bootstrap.servers": bootstrap}).list_topics(timeout=10).topics)


def test_a_cluster_keeps_its_topics_when_all_nodes_are_killed(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=3, brokers=2) as cluster:
        create(cluster, "orders", "payments")
        cluster.kill()
        cluster.start_stopped()
        assert {"orders", "payments"} <= topics(cluster.bootstrap)
        create(cluster, "after")


def test_a_node_that_lost_its_disk_fetches_a_snapshot(tmp_path: Path) -> None:
    frequent = {"metadata.log.max.record.bytes.between.snapshots": "2000"}
    with our_cluster(tmp_path, combined=3, properties=frequent) as cluster:
        _, active = cluster.active_controller()
        replaced = cluster.nodes[active % 3 + 1]
        replaced.kill()
        create(cluster, "orders")
        shutil.rmtree(replaced.directory / "data")
        cluster.format(replaced)
        replaced.start()
        assert "orders" in topics(replaced.bootstrap)
        assert "Fetching snapshot" in replaced.output.read_text()


def test_a_broker_from_another_cluster_is_rejected(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2) as cluster:
        other = cluster.nodes[2]
        other.kill()
        shutil.rmtree(other.directory / "data")
        cluster.format(other, "AAAAAAAAQACAAAAAAAAAAA")
        other.launch()
        error = "Unexpected error INCONSISTENT_CLUSTER_ID in FETCH response"
        wait_until(lambda: error in other.output.read_text(), "the rejection of the node", timeout_s=30)


def test_replicas_of_a_topic_deleted_while_their_broker_was_down_are_marked_stray(
    tmp_path: Path,
) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2) as cluster:
        create(cluster, "kept", "deleted")
        stopped = cluster.nodes[2]
        data = stopped.directory / "data"
        wait_until(lambda: list(data.glob("deleted-*")), "replicas on the broker", timeout_s=10)
        stopped.stop()
        admin = AdminClient({"bootstrap.servers": cluster.nodes[1].bootstrap})
        admin.delete_topics(["deleted"])["deleted"].result(30)
        stopped.start()
        assert list(data.glob("kept-*"))
        assert all(path.name.endswith("-stray") for path in data.glob("deleted-*"))
        assert list(data.glob("deleted-*"))
