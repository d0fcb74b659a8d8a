"""Tests that a container formats its disks, bootstraps or joins a quorum, and reports its health. A plain
process stands in for the container."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until
from tests.system.e2e.containers.container_process import Container


@pytest.fixture
def containers(tmp_path: Path) -> Iterator[list[Container]]:
    ports = list(free_ports(3))
    containers = [Container(tmp_path / str(node_id), ports, node_id) for node_id in range(3)]
    yield containers
    for container in containers:
        container.kill()


def test_a_bootstrap_controller_that_lost_its_disk_does_not_create_a_second_quorum(
    containers: list[Container],
) -> None:
    founder, second, third = containers
    for container in containers:
        container.start()
    wait_until(founder.problem, equals=None)
    wait_until(founder.has_three_voters, interval_s=1)
    for container in containers:
        container.kill()
    shutil.rmtree(founder.directory)

    founder.start()
    founder.expect("Waiting for the controllers")
    second.start()  # it has no leader, but remembers that it had one
    founder.expect("Formatting metadata directory")
    third.start()
    wait_until(founder.problem, equals=None)
    wait_until(founder.has_three_voters, interval_s=1)


def test_a_controller_without_a_quorum_is_unhealthy(containers: list[Container]) -> None:
    containers[1].start()
    containers[1].expect("Kafka Server started")
    assert containers[1].problem()


def test_an_added_disk_is_formatted(containers: list[Container]) -> None:
    container = containers[1]
    for directories in ("data", "data,added"):
        container.start(f"KAFKA_LOG_DIRS={directories}")
        container.expect("Kafka Server started")
        container.kill()
    assert (container.directory / "added/meta.properties").exists()


def test_a_controller_without_voters_or_auto_join_reports_what_to_set(containers: list[Container]) -> None:
    containers[0].start("KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE=false")
    containers[0].expect("KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE=true")
