"""Tests that failures in the compose.yaml cluster fire the expected alerts, and that repairs resolve them."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.client.blocking import Admin, Producer
from tests.support.scraping import Scrape, get
from tests.support.waiting import wait_until
from tests.system.e2e.containers.composed import ComposedCluster, composed
from tests.system.monitoring.prometheus import Prometheus, rules, targets_of, watching

pytestmark = [pytest.mark.slow, pytest.mark.needs("prometheus")]
_OF_THE_MACHINE = {"OttlaDiskAlmostFull", "OttlaNodeOverloaded"}
_ALWAYS_PENDING = {"OttlaBackupMissing"}  # this cluster has no backup
ALL = [rule["alert"] for rule in rules() if rule["alert"] not in _OF_THE_MACHINE | _ALWAYS_PENDING]


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[ComposedCluster]:
    with composed(tmp_path) as running:
        yield running


@pytest.fixture
def prometheus(cluster: ComposedCluster, tmp_path: Path) -> Iterator[Prometheus]:
    with watching(tmp_path, targets_of(cluster)) as running:
        running.expect_none_of(*ALL)
        yield running


def create(cluster: ComposedCluster, brokers: list[int], configs: dict[str, str]) -> None:
    bootstrap = cluster.address("broker-1", 19092)
    with Admin(bootstrap_servers=bootstrap) as admin, Producer(bootstrap_servers=bootstrap) as producer:
        admin.create_topic("vitals", assignment={0: brokers}, configs=configs)
        producer.send("vitals", b"72")


def test_alerts_escalate_as_more_brokers_are_lost(cluster: ComposedCluster, prometheus: Prometheus) -> None:
    create(cluster, [4, 5, 6], {"min.insync.replicas": "2"})
    cluster.kill("broker-3")
    prometheus.expect("OttlaProcessDown", "OttlaUnderReplicatedPartitions", "OttlaOneMoreFailureStopsWrites")
    prometheus.expect_none_of("OttlaWritesStopped", "OttlaPartitionsOffline")
    cluster.kill("broker-2")
    prometheus.expect("OttlaWritesStopped")
    cluster.kill("broker-1")
    prometheus.expect("OttlaPartitionsOffline")
    for name in ("broker-1", "broker-2", "broker-3"):
        cluster.start(name)
    prometheus.expect_none_of(*set(ALL) - {"OttlaUncleanLeaderElection"})


def test_alerts_escalate_as_more_controllers_are_lost(
    cluster: ComposedCluster, prometheus: Prometheus
) -> None:
    cluster.kill("controller-3")
    prometheus.expect("OttlaOneMoreFailureStopsQuorum")
    prometheus.expect_none_of("OttlaNoActiveController")
    cluster.kill("controller-2")
    prometheus.expect("OttlaNoActiveController")
    last, broker = cluster.address("controller-1", 9404), cluster.address("broker-1", 9404)
    wait_until(lambda: (get(last, "/ready")[0], get(broker, "/ready")[0]), equals=(200, 503))
    cluster.kill("controller-1")
    prometheus.expect("OttlaNoActiveController")
    for name in ("controller-1", "controller-2", "controller-3"):
        cluster.start(name)
    prometheus.expect_none_of(*ALL)


def test_an_unclean_leader_election_raises_an_alert(cluster: ComposedCluster, prometheus: Prometheus) -> None:
    create(cluster, [4, 5], {"unclean.leader.election.enable": "true"})
    cluster.kill("broker-2")
    leader = cluster.address("broker-1", 9404)
    wait_until(lambda: Scrape(leader)("kafka_server_replicamanager_underreplicatedpartitions"))
    cluster.kill("broker-1")
    prometheus.expect("OttlaPartitionsOffline")
    prometheus.expect_none_of("OttlaUncleanLeaderElection")
    cluster.start("broker-2")
    prometheus.expect("OttlaUncleanLeaderElection")
