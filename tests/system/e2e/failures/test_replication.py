"""Tests that a topic with three replicas doesn't lose records when a broker is killed."""

from functools import partial
from pathlib import Path

from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.nodes.traffic import Traffic
from tests.support.waiting import wait_until


def test_a_group_resumes_from_its_committed_offset_when_its_coordinator_is_killed(tmp_path: Path) -> None:
    properties = {"offsets.topic.num.partitions": "1"}
    with our_cluster(tmp_path, controllers=1, brokers=3, properties=properties) as cluster:
        orders, offsets = Replicated(cluster.bootstrap), Replicated(cluster.bootstrap, "__consumer_offsets")
        orders.create()
        sent = orders.produce(range(20))
        assert orders.consume(10) == sent[:10]
        assert offsets.isr == [1, 2, 3]
        cluster.nodes[offsets.leader].kill()
        assert orders.consume(10) == sent[10:]


def _has_other_leader(topic: Replicated, killed: int) -> bool:
    return topic.leader not in (killed, -1)


def test_killing_leaders_does_not_lose_or_duplicate_records(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=3) as cluster:
        orders = Replicated(cluster.bootstrap)
        orders.create(min_insync_replicas="2")
        with Traffic(orders) as traffic:
            for _ in range(3):
                leader = orders.leader
                cluster.nodes[leader].kill()
                wait_until(partial(_has_other_leader, orders, leader), "another leader")
                cluster.nodes[leader].start()
                wait_until(lambda: orders.isr, "a full ISR", equals=[1, 2, 3])
        traffic.check()
        wait_until(
            lambda: len({orders.log_of(node) for node in cluster.nodes_with("broker")}),
            "equal logs",
            equals=1,
        )
