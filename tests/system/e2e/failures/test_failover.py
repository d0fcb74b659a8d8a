"""Tests for failover among three combined nodes with default timeouts."""

import re
import signal
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from ottla.client.blocking import Producer
from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until
from tests.system.chaos.proxy import Proxies


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OurCluster]:
    with our_cluster(tmp_path_factory.mktemp("cluster"), combined=3) as cluster:
        yield cluster


@pytest.fixture
def cluster(running: OurCluster) -> OurCluster:
    """A cluster whose three nodes are running."""
    running.start_stopped()
    return running


def leaders(cluster: OurCluster, topic: str) -> set[int]:
    """Return the leaders of all partitions of `topic`, requested from a running node."""
    alive = next(node for node in cluster.nodes.values() if node.process is not None)
    topics = AdminClient({"bootstrap.servers": alive.bootstrap}).list_topics(topic, timeout=10).topics
    return {partition.leader for partition in topics[topic].partitions.values()}


def create(cluster: OurCluster, topic: str) -> None:
    """Create a topic with six partitions, of which each node leads two."""
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    admin.create_topics([NewTopic(topic, 6, 3)])[topic].result(30)
    wait_until(lambda: leaders(cluster, topic), "each node to lead", equals={1, 2, 3}, timeout_s=10)


def knows(cluster: OurCluster, controller: int, broker: int) -> bool:
    """Return whether the controller has connected to the broker since the broker's last start."""
    registered = rb"Successfully registered broker \d+ with broker epoch (\d+)"
    epoch = re.findall(registered, cluster.nodes[broker].output.read_bytes())[-1]
    return (
        b"Broker %d at epoch %s responds" % (broker, epoch) in cluster.nodes[controller].output.read_bytes()
    )


def test_a_broker_transfers_its_leadership_before_it_stops(cluster: OurCluster) -> None:
    create(cluster, "handed-over")
    cluster.nodes[2].stop()
    assert leaders(cluster, "handed-over") == {1, 3}


def test_an_active_controller_that_stops_is_replaced_within_a_second(cluster: OurCluster) -> None:
    epoch, active = cluster.active_controller()
    cluster.nodes[active].stop()
    start = time.monotonic()
    assert cluster.next_controller(epoch) != active
    assert time.monotonic() - start < 1


@pytest.mark.parametrize("role", ["active controller", "standby controller"])
def test_partitions_of_a_killed_broker_have_new_leaders_within_three_seconds(
    cluster: OurCluster, role: str
) -> None:
    topic = f"orphaned-by-{role.split()[0]}"
    create(cluster, topic)
    _, active = cluster.active_controller()
    killed = active if role == "active controller" else active % 3 + 1
    for controller in {1, 2, 3} - {killed}:
        wait_until(
            partial(knows, cluster, controller, killed), "a controller to reach the broker", timeout_s=30
        )
    cluster.nodes[killed].kill()
    start = time.monotonic()
    wait_until(
        lambda: leaders(cluster, topic), "the other nodes to lead", equals={1, 2, 3} - {killed}, timeout_s=30
    )
    assert time.monotonic() - start < 3


def test_metadata_does_not_contain_a_dead_leader(cluster: OurCluster) -> None:
    create(cluster, "not-sent-back")
    with Producer(bootstrap_servers=cluster.bootstrap) as producer:
        for partition in range(6):  # then each follower is connected to its leader
            producer.send("not-sent-back", b"x", partition=partition)
    cluster.nodes[3].kill()
    assert 3 not in leaders(cluster, "not-sent-back")


def test_a_paused_active_controller_resigns_when_it_resumes(
    cluster: OurCluster,
) -> None:
    epoch, active = cluster.active_controller()
    paused = cluster.nodes[active]
    assert paused.process is not None
    paused.process.send_signal(signal.SIGSTOP)
    successor = cluster.next_controller(epoch)
    paused.process.send_signal(signal.SIGCONT)
    resignation = (
        f"Renouncing the leadership due to a metadata log event. We were the leader at epoch {epoch}"
    )
    wait_until(lambda: resignation in paused.output.read_text(), "the old controller to resign", timeout_s=30)
    create(cluster, "after-the-thaw")
    assert cluster.active_controller()[1] == successor


def test_a_dead_broker_leads_until_its_session_times_out_if_crash_detection_is_off(tmp_path: Path) -> None:
    properties = {
        "ottla.dead.process.detection.enable": "false",
        "broker.session.timeout.ms": "3000",
        "broker.heartbeat.interval.ms": "500",
    }
    with our_cluster(tmp_path, controllers=1, brokers=2, properties=properties) as cluster:
        admin = AdminClient({"bootstrap.servers": cluster.nodes[1].bootstrap})
        admin.create_topics([NewTopic("orphaned", 2, 2)])["orphaned"].result(30)
        wait_until(lambda: leaders(cluster, "orphaned"), "each node to lead", equals={1, 2}, timeout_s=10)
        cluster.nodes[2].kill()
        start = time.monotonic()
        wait_until(lambda: leaders(cluster, "orphaned"), "the other node to lead", equals={1}, timeout_s=30)
        assert time.monotonic() - start > 2.4


def test_a_broker_is_not_fenced_when_its_client_proxy_exits(tmp_path: Path) -> None:
    public, private = free_ports(2)
    cluster = OurCluster(tmp_path, controllers=1, brokers=1)
    broker, controller = cluster.nodes[1], cluster.nodes[101]
    broker.overrides = [
        f"listeners=EXTERNAL://127.0.0.1:{private},PLAINTEXT://{broker.bootstrap}",
        f"advertised.listeners=EXTERNAL://127.0.0.1:{public},PLAINTEXT://{broker.bootstrap}",
        "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,EXTERNAL:PLAINTEXT",
    ]

    def has_logged(text: str) -> bool:
        return text.encode() in controller.output_since_start

    with ExitStack() as stack:
        stack.callback(cluster.kill)
        with closing(Proxies()) as proxies:
            proxies.relay(public, private)
            cluster.start()
            # The controller ignores a listener that it tried just before the broker began to serve.
            controller.kill()
            controller.start()
            wait_until(lambda: has_logged(f"responds at 127.0.0.1:{public}"), timeout_s=30)
        wait_until(lambda: has_logged(f"responds at {broker.bootstrap}"), timeout_s=30)
        assert not has_logged("Fencing broker")
