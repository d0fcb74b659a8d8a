"""Tests for reassigning partitions to other brokers while clients write."""

import json
from functools import partial
from pathlib import Path

from confluent_kafka.admin import AdminClient, ConfigResource

from ottla.cli.main import run
from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.nodes.traffic import Traffic
from tests.support.waiting import wait_until


class Mover:
    """`ottla reassign-partitions` for the partition of `orders`."""

    def __init__(self, cluster: OurCluster, orders: Replicated) -> None:
        self._cluster, self._orders = cluster, orders

    def move(self, *replicas: int, bytes_per_s: int) -> None:
        """Start a reassignment to these brokers with a throttle."""
        self._run(["--execute", "--throttle", str(bytes_per_s)], replicas)

    def cancel(self, *replicas: int) -> None:
        """Cancel the move. One broker is dead, so the tool fails after a second."""
        client_properties = self._cluster.directory / "client.properties"
        client_properties.write_text("default.api.timeout.ms=1000\n")
        self._run(["--cancel", "--command-config", str(client_properties)], replicas, code=1)

    def throttle_of(self, broker: int) -> str | None:
        """Return the follower throttle of a broker, in bytes per second, or None."""
        resource = ConfigResource(ConfigResource.Type.BROKER, str(broker))
        admin = AdminClient({"bootstrap.servers": self._cluster.bootstrap})
        found = admin.describe_configs([resource])[resource].result(30)
        entry = found.get("follower.replication.throttled.rate")
        return None if entry is None or entry.is_default else entry.value

    def _run(self, action: list[str], replicas: tuple[int, ...], code: int = 0) -> None:
        moved = {"topic": self._orders.topic, "partition": self._orders.index, "replicas": replicas}
        plan = self._cluster.directory / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [moved]}))
        bootstrap = self._orders.bootstrap
        arguments = ["--bootstrap-server", bootstrap, "--reassignment-json-file", str(plan), *action]
        assert run(["reassign-partitions", *arguments]) == code


def is_at(orders: Replicated, brokers: list[int]) -> bool:
    return orders.replicas == brokers and orders.isr == sorted(brokers)


def test_a_partition_is_reassigned_without_loss_while_a_producer_writes(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=3) as cluster:
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[1])
        mover = Mover(cluster, orders)
        with Traffic(orders) as traffic:
            for target in ([2, 3], [3, 1], [1, 2, 3], [2]):
                mover.move(*target, bytes_per_s=10_000_000)
                wait_until(partial(is_at, orders, target), f"the move to {target}")
        traffic.check()
        folders = [node.directory / "data" / "orders-0" for node in cluster.nodes_with("broker")]
        wait_until(
            lambda: [folder.exists() for folder in folders],
            "the deletion of the old replicas",
            equals=[False, True, False],
        )


def test_cancelling_a_move_to_a_dead_broker_unthrottles_the_other_brokers(
    tmp_path: Path,
) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=3) as cluster:
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[2, 3])
        orders.fill(4_000_000)
        mover = Mover(cluster, orders)
        mover.move(1, 2, bytes_per_s=1_000)
        assert [mover.throttle_of(broker) for broker in (2, 3)] == ["1000", "1000"]
        cluster.nodes[1].kill()
        assert (orders.replicas, orders.isr) == ([1, 2, 3], [2, 3])
        orders.produce(range(3))
        mover.cancel(1, 2)
        wait_until(lambda: orders.replicas, "the end of the move", equals=[2, 3])
        assert [mover.throttle_of(broker) for broker in (2, 3)] == [None, None]
