"""Tests for containers that create a backup and start from it. Plain processes stand in for the
containers."""

import json
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
from confluent_kafka import Producer

from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until
from tests.system.backup.commands import committed, ottla
from tests.system.e2e.containers.container_process import Container

_KEY = {"OTTLA_BACKUP_KEY": "the key of the test"}


@contextmanager
def cluster(directory: Path, count: int, variables: dict[str, str]) -> Iterator[tuple[list[Container], str]]:
    """Yield nodes with both roles that have not started, and the address for clients."""
    ports = list(free_ports(2 * count))
    nodes = [Container(directory / str(node_id), ports[:count], node_id) for node_id in range(count)]
    with ExitStack() as running:
        for node, port in zip(nodes, ports[count:], strict=True):
            node.variables["KAFKA_LISTENERS"] += f",PLAINTEXT://127.0.0.1:{port}"
            node.variables |= {
                "KAFKA_PROCESS_ROLES": "broker,controller",
                "KAFKA_NUM_PARTITIONS": "3",
                **variables,
            }
            running.callback(node.kill)
        yield nodes, f"127.0.0.1:{ports[-1]}"


@pytest.fixture(scope="module")
def variables(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    """The variables for restoring a backup whose container has started before its cluster."""
    directory = tmp_path_factory.mktemp("lost")
    url = str(directory / "store")
    backup = Container(directory / "backup", [0], 0)
    backup.variables |= _KEY
    with cluster(directory, 1, {}) as ([node], bootstrap), ExitStack() as running:
        running.callback(backup.kill)
        backup.run("backup", "run", url, bootstrap, "--follow")
        backup.expect("Waiting for the cluster")
        assert backup.problem()
        node.start()
        wait_until(backup.problem, equals=None)
        backup.kill()
        producer = Producer({"bootstrap.servers": bootstrap})
        for partition in range(3):
            producer.produce("vitals", b"60", partition=partition)
        assert producer.flush(60) == 0
        time = json.loads(ottla("backup", "run", url, bootstrap, "--json"))["time"]
    return {"OTTLA_RESTORE_URL": url, "OTTLA_RESTORE_AT": time, **_KEY}


@pytest.mark.slow
@pytest.mark.parametrize("quorum", ["static", "dynamic"])
def test_a_node_restores_only_on_first_startup(
    tmp_path: Path, variables: dict[str, str], quorum: str
) -> None:
    with cluster(tmp_path, 3, variables | {"OTTLA_RESTORE_BROKERS": "0,1,2"}) as (nodes, bootstrap):
        voters = ",".join(f"{node_id}@{node.address}" for node_id, node in enumerate(nodes))
        for node in nodes:
            if quorum == "static":
                node.variables["KAFKA_CONTROLLER_QUORUM_VOTERS"] = voters
                del node.variables["KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS"]
                del node.variables["KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE"]
            node.start()
        for node in nodes:
            wait_until(node.problem, equals=None)
        assert [committed(bootstrap, "vitals", partition) for partition in range(3)] == [[b"60"]] * 3
        first, *others = nodes
        if quorum == "dynamic":
            wait_until(first.has_three_voters, interval_s=1)
        for node in nodes:
            node.kill()
        shutil.rmtree(first.directory)

        first.start()
        first.expect("Waiting for the controllers")
        for node in others:
            node.start("OTTLA_RESTORE_URL=", "OTTLA_BACKUP_KEY=")
        first.expect("joins it with empty directories")
        first.expect("Formatting metadata directory")


def test_restoring_from_a_missing_mount_suggests_a_fix(tmp_path: Path, variables: dict[str, str]) -> None:
    with cluster(tmp_path, 1, variables | {"OTTLA_RESTORE_BROKERS": "0"}) as ([node], _):
        node.start(f"OTTLA_RESTORE_URL={tmp_path}/missing")
        node.expect("Check its mount, permissions and free space.")


def test_a_restore_needs_an_exact_point_and_empty_volumes(tmp_path: Path, variables: dict[str, str]) -> None:
    with cluster(tmp_path, 1, variables | {"OTTLA_RESTORE_BROKERS": "0"}) as ([node], bootstrap):
        node.start("OTTLA_RESTORE_AT=2999-01-01")
        node.expect(f"The latest one before it is {variables['OTTLA_RESTORE_AT']}")
        node.kill()
        node.start()
        wait_until(node.problem, equals=None)
        assert committed(bootstrap, "vitals") == [b"60"]
        node.kill()
        node.start("OTTLA_RESTORE_KEEP_EXPIRED=true")
        node.expect("a restore never overwrites data")


def test_a_container_remains_a_standby_until_it_is_given_a_restore_point(
    tmp_path: Path, variables: dict[str, str]
) -> None:
    url = shutil.copytree(variables["OTTLA_RESTORE_URL"], tmp_path / "store")
    own = {"OTTLA_RESTORE_URL": str(url), "OTTLA_RESTORE_BROKERS": "0"}
    with cluster(tmp_path, 1, variables | own) as ([node], bootstrap):
        node.start("OTTLA_RESTORE_FOLLOW=true")
        node.expect("remove OTTLA_RESTORE_FOLLOW")
        node.kill()
        node.start("OTTLA_RESTORE_FOLLOW=true", "OTTLA_RESTORE_AT=")
        wait_until(node.problem, equals=None)
        node.expect("The standby is up to date as of")
        node.kill()
        node.start()
        wait_until(node.problem, equals=None)
        assert committed(bootstrap, "vitals") == [b"60"]
