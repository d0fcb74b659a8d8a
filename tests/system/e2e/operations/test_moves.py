"""Tests for `ottla decommission`, `rebalance` and `may-stop` with real nodes, signals and exit codes."""

import json
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.client.blocking import Admin
from tests.cli.kafka.our_tools import output_of
from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.waiting import wait_until


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[OurCluster]:
    with our_cluster(tmp_path, controllers=1, brokers=2) as running:
        orders = Replicated(running.bootstrap)
        orders.create(replicas=[1])
        orders.fill(5_000_000)
        yield running


@contextmanager
def slow_decommission(cluster: OurCluster, ids: str = "1") -> Iterator["subprocess.Popen[str]"]:
    command = [
        sys.executable,
        "-m",
        "ottla",
        "decommission",
        ids,
        cluster.bootstrap,
        "--yes",
        "--throttle=1kB",
    ]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        try:
            wait_until(lambda: is_moving(cluster))
            yield process
        finally:
            process.kill()


def is_moving(cluster: OurCluster) -> bool:
    with Admin(bootstrap_servers=cluster.bootstrap) as admin:
        return bool(admin.list_reassignments())


def is_throttled(cluster: OurCluster) -> bool:
    describe = ["kafka-configs", "--bootstrap-server", cluster.bootstrap, "--describe"]
    resources = (["--broker-defaults"], ["--entity-type", "topics"])
    return any("throttled" in output_of([*describe, *resource], [], {}).out for resource in resources)


@pytest.mark.parametrize("signum", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_command_leaves_no_moves_or_throttles_behind(cluster: OurCluster, signum: int) -> None:
    with slow_decommission(cluster) as process:
        process.send_signal(signum)
        assert process.communicate(timeout=60)[1].endswith("Run again to continue.\n")
    assert process.returncode == 128 + signum
    wait_until(lambda: (is_moving(cluster), is_throttled(cluster)), equals=(False, False))


def test_a_killed_command_can_be_resumed_at_a_new_rate(
    cluster: OurCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    with slow_decommission(cluster):
        assert is_throttled(cluster)
    assert run(["decommission", "1", cluster.nodes[1].bootstrap, "--yes", "--json"]) == 0
    assert [move["after"] for move in json.loads(capsys.readouterr().out)["moves"]] == [[2]]
    wait_until(lambda: is_throttled(cluster), equals=False)
    assert run(["may-stop", "1", cluster.bootstrap]) == 0
    cluster.nodes[1].stop()
    assert run(["decommission", "1", cluster.bootstrap]) == 0


@pytest.mark.slow
def test_a_cancellation_from_another_terminal_ends_the_command(cluster: OurCluster) -> None:
    with slow_decommission(cluster) as process:
        assert run(["decommission", "1", cluster.bootstrap, "--cancel", "--yes"]) == 0
        assert "Another command cancelled" in process.communicate(timeout=60)[1]
    assert (Replicated(cluster.bootstrap).replicas, is_throttled(cluster)) == ([1], False)


def test_a_broker_with_the_only_replica_may_stop_once_a_second_replica_is_added(cluster: OurCluster) -> None:
    may_stop = ["may-stop", "1", cluster.bootstrap, "--wait"]
    replicate = ["rebalance", cluster.bootstrap, "--topic=orders", "--replication-factor=2"]
    assert (run([*replicate, "--dry-run"]), run(replicate)) == (0, 1)  # neither changes anything
    assert (run(may_stop), run([*may_stop, "--accept-outage"])) == (3, 0)
    assert run([*replicate, "--yes"]) == 0
    assert run(may_stop) == 0
    assert run(["may-stop", "7", cluster.bootstrap]) == 1
