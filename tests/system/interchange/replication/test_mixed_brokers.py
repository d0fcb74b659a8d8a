"""Tests that Ottla and Apache Kafka brokers replicate from each other under Apache Kafka controllers."""

from pathlib import Path

import pytest

from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.waiting import wait_until
from tests.system.interchange.killed_leaders import check_killed_leaders
from tests.system.interchange.releases import each_release

pytestmark = pytest.mark.needs("kafka")
OURS, APACHE, ANOTHER = 1, 2, 3
CONTROLLERS = 101, 102, 103
SHORT_SESSIONS = {"broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "500"}
"""Apache Kafka's controller detects a killed broker only by its session timeout."""


@each_release
def test_both_implementations_lead_and_follow_with_identical_logs(tmp_path: Path, release: str) -> None:
    with our_cluster(
        tmp_path,
        controllers=1,
        brokers=2,
        apache={APACHE, CONTROLLERS[0]},
        release=release,
        properties={"offsets.topic.replication.factor": "2", **SHORT_SESSIONS},
    ) as cluster:
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[APACHE, OURS])
        sent = orders.produce(range(100))
        for round_ in range(2):
            leader = orders.leader
            cluster.nodes[leader].kill()
            sent += orders.produce(range(100 * (round_ + 1), 100 * (round_ + 2)))
            cluster.nodes[leader].start(120)
            wait_until(lambda: orders.isr, "a full ISR", equals=[1, 2])
        assert orders.consume(300) == sent
        ours, theirs = cluster.nodes[OURS], cluster.nodes[APACHE]
        wait_until(lambda: orders.log_of(ours) == orders.log_of(theirs), "equal segments")


@pytest.mark.slow
@pytest.mark.alone  # its five JVMs starve other tests
def test_killing_leaders_of_either_implementation_does_not_lose_records(tmp_path: Path) -> None:
    """Run one broker of Ottla with brokers of Apache Kafka, and kill the leaders of both alternately."""
    apache = {APACHE, ANOTHER, *CONTROLLERS}
    properties = {"initial.broker.registration.timeout.ms": "300000", **SHORT_SESSIONS}
    with our_cluster(tmp_path, controllers=3, brokers=3, apache=apache, properties=properties) as cluster:
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[APACHE, OURS, ANOTHER], min_insync_replicas="2")
        check_killed_leaders(orders, cluster)
