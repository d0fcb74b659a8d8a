"""Tests that clients continue while one broker is down or partly failed, and that full disks stop only
producers."""

import re
import time
from collections.abc import Iterator

import pytest

from tests.system.availability import failures
from tests.system.availability.application import LIBRDKAFKA, OTTLA
from tests.system.availability.deployment import CONTROLLERS, Deployment, deployed
from tests.system.availability.failures import VICTIM
from tests.system.availability.machines import why_impossible
from tests.system.availability.traffic import Traffic, steady_traffic

pytestmark = [
    pytest.mark.slow,
    pytest.mark.alone,
    pytest.mark.skipif(why_impossible() is not None, reason=why_impossible() or ""),
]
_PROMISED_S = 15
_APACHE_NODES = [
    pytest.param((), id="only_ottla"),
    pytest.param(CONTROLLERS, id="apache_controllers", marks=pytest.mark.needs("kafka")),
    pytest.param((3,), id="apache_broker", marks=pytest.mark.needs("kafka")),
]


@pytest.fixture(scope="module", params=_APACHE_NODES)
def deployment(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Deployment]:
    with deployed(tmp_path_factory.mktemp("cluster"), apache=request.param) as deployment:
        yield deployment


@pytest.fixture
def traffic(deployment: Deployment) -> Iterator[dict[str, Traffic]]:
    """The traffic by library. Afterwards, all replicas catch up, and no record is lost or doubled."""
    with steady_traffic(deployment) as by_library:
        yield by_library
    for traffic in by_library.values():
        deployment.wait_until_in_sync(traffic.topic)
        assert_readable_once(deployment, traffic)


def assert_readable_once(deployment: Deployment, traffic: Traffic) -> None:
    acknowledged = traffic.acknowledged
    stored = deployment.stored_numbers(traffic.topic)
    assert acknowledged
    assert acknowledged <= set(stored)
    assert len(stored) == len(set(stored))


def first_leader(deployment: Deployment, traffic: Traffic) -> int | None:
    """Return the leader of the partition that the victim has led at first."""
    return deployment.partitions(traffic.topic)[0].leader


@pytest.mark.usefixtures("traffic")
def test_a_healthy_cluster_logs_no_warnings_or_failed_logins(deployment: Deployment) -> None:
    sizes = {node.output: node.output.stat().st_size for node in deployment.cluster.nodes.values()}
    time.sleep(35)  # each controller renews its connections to the brokers
    logged = b"".join(path.read_bytes()[size:] for path, size in sizes.items()).decode()
    assert re.findall(r".*(?:WARN|ERROR|Failed authentication|Denied).*", logged) == []


def test_a_short_freeze_does_not_trigger_an_election(
    deployment: Deployment, traffic: dict[str, Traffic]
) -> None:
    with failures.short_freeze(deployment):
        traffic[OTTLA].wait_until_flowing()
        assert first_leader(deployment, traffic[OTTLA]) == VICTIM


def test_clients_continue_after_a_crash(deployment: Deployment, traffic: dict[str, Traffic]) -> None:
    waits_for_the_session = deployment.cluster.apache == CONTROLLERS
    pause_max_s = _PROMISED_S if waits_for_the_session else 4
    since_s = time.monotonic()
    with failures.crash(deployment):
        assert traffic[OTTLA].longest_pause_s(since_s, watch_s=3) < pause_max_s
        assert traffic[LIBRDKAFKA].longest_pause_s(since_s, watch_s=3) < pause_max_s


def test_the_ottla_client_continues_after_a_power_loss(
    deployment: Deployment, traffic: dict[str, Traffic]
) -> None:
    since_s = time.monotonic()
    with failures.power_loss(deployment):
        assert traffic[OTTLA].longest_pause_s(since_s, watch_s=3) < _PROMISED_S


def test_clients_fail_over_from_a_broker_that_is_cut_off_from_the_controllers(
    deployment: Deployment, traffic: dict[str, Traffic]
) -> None:
    since_s = time.monotonic()
    with failures.cut_from_controllers(deployment):
        assert traffic[OTTLA].longest_pause_s(since_s, watch_s=15) < _PROMISED_S
        assert traffic[LIBRDKAFKA].longest_pause_s(since_s, watch_s=15) < _PROMISED_S
        assert first_leader(deployment, traffic[OTTLA]) != VICTIM


def test_clients_continue_while_a_leader_has_a_hung_disk(
    deployment: Deployment, traffic: dict[str, Traffic]
) -> None:
    since_s = time.monotonic()
    with failures.hanging_disk(deployment):
        assert traffic[OTTLA].longest_pause_s(since_s, watch_s=20) < _PROMISED_S
        assert traffic[LIBRDKAFKA].longest_pause_s(since_s, watch_s=20) < _PROMISED_S
        assert VICTIM not in deployment.partitions(traffic[OTTLA].topic)[0].isr


def test_full_disks_stop_only_producers_until_retention_is_lowered(
    deployment: Deployment, traffic: dict[str, Traffic]
) -> None:
    with failures.full_disks(deployment):
        assert deployment.halted_brokers == []
        assert not traffic[OTTLA].has_flowed_since(time.monotonic() - 2)
        assert_readable_once(deployment, traffic[OTTLA])
    traffic[OTTLA].wait_until_flowing()
    traffic[LIBRDKAFKA].wait_until_flowing()
    assert deployment.halted_brokers == []
