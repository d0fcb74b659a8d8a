"""Tests for a quorum of Ottla and Apache Kafka controllers: either kind can be active, and their logs are
identical."""

from pathlib import Path

import pytest

from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.oracle.apache_kafka import LATEST
from tests.system.interchange.killed_leaders import check_killed_leaders
from tests.system.interchange.quorum.mixed_quorum import check_alive, created_topics, let_lead, shared_log
from tests.system.interchange.quorum.topic_traffic import TopicTraffic
from tests.system.interchange.releases import RELEASES

pytestmark = pytest.mark.needs("kafka")


@pytest.mark.parametrize("release", [RELEASES[0], RELEASES[-1]])
def test_controllers_from_both_implementations_become_active(tmp_path: Path, release: str) -> None:
    mixed(tmp_path, apache={103}, release=release)


@pytest.mark.slow
@pytest.mark.parametrize("apache", [{103}, {102, 103}], ids=["one-apache", "two-apache"])
def test_killing_leaders_does_not_lose_records_or_stop_other_nodes(tmp_path: Path, apache: set[int]) -> None:
    mixed(tmp_path, apache, kills_leaders=True)


def mixed(directory: Path, apache: set[int], *, release: str = LATEST, kills_leaders: bool = False) -> None:
    """Run three controllers, some of them Apache Kafka's, with three brokers of Ottla, and check the logs."""
    ours = {101, 102, 103} - apache
    with our_cluster(directory, controllers=3, brokers=3, apache=apache, release=release) as cluster:
        with TopicTraffic(cluster.bootstrap) as traffic:
            if kills_leaders:
                orders = Replicated(cluster.bootstrap)
                orders.create(min_insync_replicas="2")
                check_killed_leaders(orders, cluster)
            for kind in (ours, apache, ours):
                let_lead(cluster, kind)
        check_alive(cluster)
        cluster.kill()
        traffic.check(list(created_topics(shared_log(cluster))))
