"""Inject one kind of fault repeatedly under load, then check that no record was lost, duplicated or moved."""

import time
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import NamedTuple

from confluent_kafka.admin import AdminClient, NewTopic

from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant, Violation
from tests.support.waiting import wait_until
from tests.system.chaos.cluster import ChaosCluster, chaos_cluster
from tests.system.chaos.faults import FAULTS
from tests.system.chaos.traffic import Traffic

TOPIC, PARTITIONS = "chaos", 3


class Outcome(NamedTuple):
    faults: int
    acknowledged: int
    operations: int


def run(
    fault: str,
    seconds: float,
    seed: int,
    directory: Path,
    show_progress: Callable[[str], None] = lambda line: None,
) -> Outcome:
    """Run the scenario. The seed determines the faults, but not their effects. Raises Violation."""
    random, faults = Random(seed), 0
    with chaos_cluster(directory) as cluster:
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
        topic = NewTopic(TOPIC, PARTITIONS, 3, config={"min.insync.replicas": "2"})
        admin.create_topics([topic])[TOPIC].result(30)
        traffic = Traffic(cluster.bootstrap, [TopicPartition(TOPIC, index) for index in range(PARTITIONS)])
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            show_progress(FAULTS[fault](cluster, random))
            faults += 1
            time.sleep(random.uniform(0.5, 3))
        traffic.finish()
        _compare_replicas(cluster, admin)
        return Outcome(faults, len(traffic.seen.box.acknowledged), traffic.seen.box.operations)


def _compare_replicas(cluster: ChaosCluster, admin: AdminClient) -> None:
    """Wait until all replicas are in sync and check that their segments are equal."""

    def in_sync() -> bool:
        partitions = admin.list_topics(TOPIC, timeout=30).topics[TOPIC].partitions.values()
        return all(len(partition.isrs) == 3 for partition in partitions)

    wait_until(in_sync, "a full ISR")
    for index in range(PARTITIONS):
        logs = {cluster.log_bytes(broker, f"{TOPIC}-{index}") for broker in cluster.proxy_ports}
        if len(logs) != 1:
            raise Violation(Invariant.LEADER_COMPLETENESS, f"the replicas of {TOPIC}-{index} differ")
