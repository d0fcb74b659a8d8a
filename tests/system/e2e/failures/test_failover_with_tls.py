"""Tests that a controller detects the crash of a TLS-only broker without disturbing healthy brokers."""

import signal
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import pytest

from tests.support.certificates import create_certificates
from tests.support.nodes.our_cluster import OurCluster
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until
from tests.system.chaos.proxy import Proxies

_IDLE_S = 3
"""`connections.max.idle.ms`, which is also the timeout of a handshake."""
_BROKERS = ["ottla", pytest.param("apache", marks=[pytest.mark.needs("kafka"), pytest.mark.slow])]


@contextmanager
def watched_broker(directory: Path, implementation: str, *overrides: str) -> Iterator[OurCluster]:
    """Start broker 1, and wait until controller 101 watches it. The controller has no trust store."""
    certificates = create_certificates(directory)
    properties = {
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SSL",
        "inter.broker.listener.name": "PLAINTEXT",
        "connections.max.idle.ms": str(1000 * _IDLE_S),
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(certificates.server),
        "ottla.audit.log.file": str(directory / "audit-{id}.log"),
    }
    apache = [1] if implementation == "apache" else []
    cluster = OurCluster(directory, controllers=1, brokers=1, properties=properties, apache=apache)
    settings = ["ssl.truststore.type=PEM", f"ssl.truststore.location={certificates.authority}", *overrides]
    with (cluster.nodes[1].directory / "server.properties").open("a") as file:
        file.write("\n".join(settings))
    try:
        cluster.start()
        wait_until(lambda: "responds at" in cluster.nodes[101].output.read_text(), timeout_s=10)
        yield cluster
    finally:
        cluster.kill()


@pytest.mark.parametrize("implementation", _BROKERS)
def test_a_killed_broker_is_fenced_before_its_session_expires(tmp_path: Path, implementation: str) -> None:
    with watched_broker(tmp_path, implementation) as cluster:
        cluster.nodes[1].kill()
        wait_until(lambda: "isn't accepting new" in cluster.nodes[101].output.read_text(), timeout_s=3)


@pytest.mark.parametrize("implementation", _BROKERS)
def test_crash_detection_leaves_no_trace_in_the_broker_logs(tmp_path: Path, implementation: str) -> None:
    with watched_broker(tmp_path, implementation) as cluster:
        time.sleep(1.5 * _IDLE_S)  # no event marks that a timeout has not occurred
        log = cluster.nodes[1].output.read_text().partition("Kafka Server started")[2]
        assert [word for word in ("WARN", "ERROR", "authentication", "handshake") if word in log] == []
        assert not any("TLS" in path.read_text() for path in tmp_path.glob("audit-*"))


def test_a_broker_that_freezes_for_four_seconds_is_not_fenced(tmp_path: Path) -> None:
    with watched_broker(tmp_path, "ottla") as cluster:
        cluster.nodes[1].send(signal.SIGSTOP)
        time.sleep(4)
        log = cluster.nodes[101].output.read_text().partition("responds at")[2]
        assert [word for word in ("Fencing", "WARN") if word in log] == []


def test_a_broker_at_its_connection_limit_is_not_fenced(tmp_path: Path) -> None:
    with watched_broker(tmp_path, "ottla", "max.connections.per.ip.overrides=127.0.0.1:0") as cluster:
        wait_until(lambda: "Rejected" in cluster.nodes[1].output.read_text(), timeout_s=10)
        cluster.nodes[1].stop()
        assert "isn't accepting new" not in cluster.nodes[101].output.read_text()


def test_a_broker_whose_only_proxy_exits_is_fenced_once(tmp_path: Path) -> None:
    public, private = free_ports(2)
    settings = (
        f"listeners=PLAINTEXT://127.0.0.1:{private}",
        f"advertised.listeners=PLAINTEXT://127.0.0.1:{public}",
        "broker.heartbeat.interval.ms=200",
    )
    with ExitStack() as stack:
        with closing(Proxies()) as proxies:
            proxies.relay(public, private)
            log = stack.enter_context(watched_broker(tmp_path, "ottla", *settings)).nodes[101].output
        wait_until(
            lambda: "to unfence has been granted" in log.read_text().partition("Fencing broker")[2],
            timeout_s=10,
        )
        time.sleep(1)  # five more heartbeats
        assert log.read_text().count("Fencing broker") == 1
