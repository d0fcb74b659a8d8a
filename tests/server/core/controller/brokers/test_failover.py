"""A large broker's partitions fail over in several passes, so that no decision blocks the controller."""

from collections.abc import Callable
from cProfile import Profile
from pstats import Stats
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Ticket
from ottla.server.core.controller.activation import Activate
from ottla.server.core.controller.brokers.failover import CHANGES_PER_PASS_MAX, NEXT_PASS_MS, ContinueFailover
from ottla.server.core.controller.brokers.registration import RegisterBroker, UnregisterBroker
from ottla.server.core.controller.leadership.partition_search import (
    has_partition_where,
    led_by,
    replica_directories,
)
from ottla.server.core.controller.machine import ControllerMachine
from ottla.server.core.metadata.partitions import NO_LEADER, PartitionRegistration
from tests.server.core.controller.cluster import Cluster, a_registration, directory, incarnation
from tests.server.requests.node_in_process import called_files

_MANY = 2 * CHANGES_PER_PASS_MAX + 1


def _large_cluster(*replicas: int) -> Cluster:
    cluster = Cluster(elr=True).start_brokers(1, 2)
    cluster.create_topic("wide", [replicas] * _MANY)
    return cluster


def _partitions(cluster: Cluster) -> list[PartitionRegistration]:
    topic = cluster.image.topics.by_name("wide")
    assert topic is not None
    return [partition for _, partition in topic.sorted_partitions()]


def _led_by(cluster: Cluster, broker_id: int) -> int:
    return sum(partition.leader == broker_id for partition in _partitions(cluster))


def _electable(cluster: Cluster, broker_id: int) -> int:
    return sum(broker_id in partition.isr + partition.elr for partition in _partitions(cluster))


def _crashed_cluster(*, is_fenced: bool) -> Cluster:
    """Return a cluster after the session of broker 1 has ended. It is in all ELRs, or still in all ISRs."""
    cluster = Cluster(elr=True, min_insync_replicas=2).start_brokers(1, 2)
    cluster.create_topic("wide", [(1, 2)] * _MANY)
    cluster.pass_ms(8_000)
    cluster.heartbeat(2)
    if is_fenced:
        cluster.pass_ms(2_000)
    else:
        cluster.timers.pop(("session", 1))
        cluster.mono_ms += 2_000
    assert _electable(cluster, 1) == _MANY
    return cluster


def _register_again(cluster: Cluster, ticket: int, number: int = 1) -> None:
    request = a_registration(1, incarnation_id=incarnation(1, number))
    cluster.run(RegisterBroker(request, 4), Ticket(ticket))


def _incarnation(cluster: Cluster) -> bytes:
    broker = cluster.image.brokers.get(1)
    assert broker is not None
    return broker.incarnation_id


def _unregister(cluster: Cluster) -> Any:
    return cluster.run(UnregisterBroker(1))


def _fail_directory(cluster: Cluster) -> Any:
    return cluster.heartbeat(1, offline_log_dirs=[directory(1)])


def test_a_fenced_broker_loses_its_partitions_in_passes() -> None:
    cluster = _large_cluster(1, 2)
    assert cluster.heartbeat(1, want_fence=True).is_fenced
    assert _led_by(cluster, 2) == CHANGES_PER_PASS_MAX
    cluster.pass_ms(100)
    assert _led_by(cluster, 2) == _MANY


def test_a_failover_pass_wraps_around_to_earlier_topics() -> None:
    cluster = Cluster(elr=True).start_brokers(1, 2)
    for name in "abc":
        cluster.create_topic(name, [(1, 2)] * (CHANGES_PER_PASS_MAX // 2))
    cluster.heartbeat(1, want_fence=True)
    cluster.timers.clear()
    cluster.run(ContinueFailover(first_topic=b"\xff" * 16))
    assert not has_partition_where(cluster.image, led_by(1))


def test_a_new_controller_completes_the_remaining_passes() -> None:
    cluster = _large_cluster(1, 2)
    cluster.heartbeat(1, want_fence=True)
    cluster.timers.clear()
    cluster.run(Activate([]))
    cluster.pass_ms(100)
    assert _led_by(cluster, 2) == _MANY


def test_a_broker_may_shut_down_only_after_the_others_have_seen_the_last_pass() -> None:
    cluster = _large_cluster(1, 2)
    cluster.heartbeat(1, want_shut_down=True)
    cluster.heartbeat(2)
    assert not cluster.heartbeat(1, want_shut_down=True).should_shut_down
    cluster.pass_ms(100)
    assert not cluster.heartbeat(1, want_shut_down=True).should_shut_down
    cluster.heartbeat(2)
    assert cluster.heartbeat(1, want_shut_down=True).should_shut_down


def test_a_returning_broker_regains_its_partitions_in_passes() -> None:
    cluster = _large_cluster(1)
    cluster.heartbeat(1, want_fence=True)
    cluster.pass_ms(100)
    assert _led_by(cluster, NO_LEADER) == _MANY
    cluster.heartbeat(1)
    assert _led_by(cluster, 1) == CHANGES_PER_PASS_MAX
    cluster.pass_ms(100)
    assert _led_by(cluster, 1) == _MANY


def _returning_broker(passes: int) -> Cluster:
    """Return a cluster in which broker 1 is back, and has the first of the partitions that only it has."""
    cluster = Cluster(elr=True).start_brokers(1, 2, 3)
    cluster.create_topic("wide", [(1,)] * passes * CHANGES_PER_PASS_MAX)
    cluster.heartbeat(1, want_fence=True)
    cluster.pass_ms(200)
    cluster.heartbeat(1)
    return cluster


def test_offline_replicas_are_fully_scanned_only_before_and_after_the_elections() -> None:
    cluster = _returning_broker(passes=8)
    with Profile() as profile:
        cluster.pass_ms(200)
    assert _led_by(cluster, NO_LEADER) == 0
    assert Stats(profile).get_stats_profile().func_profiles[replica_directories.__name__].ncalls == "2"


def test_a_broker_that_is_fenced_during_elections_loses_its_partitions_first() -> None:
    cluster = _returning_broker(passes=8)
    cluster.create_topic("other", [(2, 3)] * _MANY)
    cluster.pass_ms(2 * NEXT_PASS_MS)
    cluster.heartbeat(2, want_fence=True)
    cluster.pass_ms(2 * NEXT_PASS_MS)
    assert not has_partition_where(cluster.image, led_by(2))
    assert _led_by(cluster, NO_LEADER) > 0
    cluster.pass_ms(200)
    assert _led_by(cluster, NO_LEADER) == 0


def test_a_failover_interrupted_by_elections_resumes_afterwards() -> None:
    cluster = _returning_broker(passes=3)
    cluster.create_topic("other", [(2, 3)] * _MANY)
    cluster.heartbeat(2, want_fence=True)
    cluster.run(ContinueFailover(is_electing=True))
    cluster.pass_ms(200)
    assert not has_partition_where(cluster.image, led_by(2))


@pytest.mark.parametrize("is_replaced", [False, True], ids=["same controller", "new controller"])
@pytest.mark.parametrize("take_offline", [_unregister, _fail_directory])
def test_an_unregistered_broker_or_a_failed_directory_loses_its_partitions_in_passes(
    take_offline: Callable[[Cluster], Any], is_replaced: bool
) -> None:
    cluster = _large_cluster(1, 2)
    cluster.register(1, log_dirs=[directory(1), directory(1, 1)])
    assert take_offline(cluster).error_code == ErrorCode.NONE
    assert _led_by(cluster, 2) == CHANGES_PER_PASS_MAX
    if is_replaced:
        cluster.timers.clear()
        cluster.run(Activate([]))
    cluster.pass_ms(100)
    assert {(partition.leader, partition.isr) for partition in _partitions(cluster)} == {(2, (2,))}


@pytest.mark.parametrize("is_fenced", [False, True])
def test_a_crashed_broker_is_registered_only_after_leaving_all_isrs_and_elrs(is_fenced: bool) -> None:
    cluster = _crashed_cluster(is_fenced=is_fenced)
    _register_again(cluster, ticket=7)
    assert _electable(cluster, 1) == _MANY - CHANGES_PER_PASS_MAX
    assert _incarnation(cluster) == incarnation(1)
    assert not cluster.image.brokers.is_active(1)
    assert 7 not in cluster.responses
    cluster.pass_ms(100)
    assert _electable(cluster, 1) == 0
    assert _incarnation(cluster) == incarnation(1, 1)
    assert not cluster.heartbeat(1, broker_epoch=cluster.responses[7].broker_epoch).is_fenced


def test_a_pending_registration_does_not_replace_a_newer_one() -> None:
    cluster = _crashed_cluster(is_fenced=True)
    _register_again(cluster, ticket=7)
    _register_again(cluster, ticket=8, number=2)
    _register_again(cluster, ticket=9, number=3)
    cluster.pass_ms(100)
    duplicate = ErrorCode.DUPLICATE_BROKER_REGISTRATION
    assert [cluster.responses[each].error_code for each in (7, 8, 9)] == [duplicate, duplicate, 0]
    assert _incarnation(cluster) == incarnation(1, 3)


def test_a_pending_registration_is_rejected_if_the_previous_incarnation_returns() -> None:
    cluster = _crashed_cluster(is_fenced=True)
    _register_again(cluster, ticket=7)
    cluster.heartbeat(1)
    cluster.pass_ms(100)
    assert cluster.responses[7].error_code == ErrorCode.DUPLICATE_BROKER_REGISTRATION


def test_a_registration_rejected_by_the_runner_is_not_answered_twice() -> None:
    cluster = _crashed_cluster(is_fenced=True)
    _register_again(cluster, ticket=7)
    machine = ControllerMachine(cluster.entropy, cluster.config)
    cluster.soft = machine.forget(cluster.soft, frozenset({Ticket(7)}))
    cluster.pass_ms(100)
    assert 7 not in cluster.responses


@pytest.mark.interpreted
@pytest.mark.parametrize("elr", [False, True])
def test_a_pass_builds_no_changes_for_partitions_that_stay_leaderless(elr: bool) -> None:
    cluster = Cluster(elr=elr).start_brokers(1, 2)
    cluster.create_topic("wide", [(1,)] * 3)
    cluster.heartbeat(1, want_fence=True)
    with called_files() as files:
        cluster.run(ContinueFailover())
    assert "server/core/controller/brokers/failover.py" in files
    assert "server/core/controller/leadership/partition_change.py" not in files
