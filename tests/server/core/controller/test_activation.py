"""Tests for controller activation and the active controller's periodic tasks."""

from typing import Any

import pytest

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.begin_transaction_record import BeginTransactionRecord
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.protocol.wire.messages.no_op_record import NoOpRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.protocol.wire.messages.user_scram_credential_record import UserScramCredentialRecord
from ottla.server.core.controller.activation import Activate
from ottla.server.core.controller.periodic import BalanceLeaders, ElectUncleanLeaders
from ottla.server.core.controller.sessions import SoftState
from ottla.server.core.controller.state import ControllerState, apply_all
from ottla.server.core.metadata.record import MetadataRecord
from tests.server.core.controller.cluster import Cluster, bootstrap
from tests.server.core.controller.requests import partition, propose


def kinds(records: list[MetadataRecord]) -> list[str]:
    return [type(record.message).__name__ for record in records]


def activated(state: ControllerState, *records: MetadataRecord, **settings: Any) -> list[MetadataRecord]:
    """Return the records that a controller writes when it becomes active with `state`."""
    cluster = Cluster(**settings)
    cluster.state, cluster.soft, cluster.log = state, SoftState(), []
    cluster.run(Activate([*bootstrap(), *records]))
    return cluster.log


def replayed(*records: Message) -> ControllerState:
    state = ControllerState()
    for record in records:
        state = apply_all(state, [MetadataRecord(record, 0)])
    return state


def test_an_empty_log_starts_with_the_bootstrap_records_in_one_transaction() -> None:
    scram = MetadataRecord(UserScramCredentialRecord(name="alice", mechanism=1), 0)
    assert kinds(activated(ControllerState(), scram)) == [
        "BeginTransactionRecord",
        "FeatureLevelRecord",
        "UserScramCredentialRecord",
        "EndTransactionRecord",
    ]


def test_bootstrap_does_not_use_a_transaction_at_older_metadata_versions() -> None:
    assert kinds(Cluster(12).log) == ["FeatureLevelRecord"]


def test_min_isr_is_copied_into_the_log_when_elr_is_enabled() -> None:
    log = Cluster(elr=True, min_insync_replicas=2).log
    expected = ConfigRecord(resource_type=4, resource_name="", name="min.insync.replicas", value="2")
    assert log[-2].message == expected


def test_a_non_empty_log_is_not_bootstrapped() -> None:
    state = replayed(FeatureLevelRecord(name="metadata.version", feature_level=25))
    assert activated(state) == []


def test_an_open_transaction_is_aborted() -> None:
    state = replayed(
        FeatureLevelRecord(name="metadata.version", feature_level=25),
        BeginTransactionRecord(),
        TopicRecord(name="foo", topic_id=b"f" * 16),
    )
    (abort,) = activated(state)
    after = apply_all(state, [abort])
    assert (after.image.topics.by_name("foo"), after.transaction, after.next_offset) == (None, None, 4)


@pytest.mark.parametrize("level_was_written", [False, True])
def test_an_unfinished_bootstrap_is_aborted_and_written_again(level_was_written: bool) -> None:
    level = [FeatureLevelRecord(name="metadata.version", feature_level=25)] if level_was_written else []
    log = activated(replayed(BeginTransactionRecord(), *level))
    assert kinds(log) == [
        "AbortTransactionRecord",
        "BeginTransactionRecord",
        "FeatureLevelRecord",
        "EndTransactionRecord",
    ]


def test_only_unfenced_brokers_start_a_new_session() -> None:
    cluster = Cluster().start_brokers(1)
    cluster.register(2)
    cluster.soft, cluster.timers = SoftState(), {}
    cluster.run(Activate(bootstrap()))
    assert ("session", 2) not in cluster.timers
    cluster.pass_ms(9_000)
    assert len(cluster.image.brokers.alive()) == 1
    cluster.pass_ms(1)
    assert cluster.image.brokers.alive() == []


def test_a_killed_node_can_register_its_broker_immediately() -> None:
    cluster = Cluster(node_id=1).start_brokers(1)
    cluster.soft, cluster.timers = SoftState(), {}
    cluster.run(Activate(bootstrap()))
    assert cluster.register(1, incarnation_id=bytes(range(16))).error_code == 0


def test_two_no_op_records_per_second_are_appended_to_an_idle_log() -> None:
    cluster = Cluster()
    before = len(cluster.log)
    cluster.pass_ms(5_000)
    assert cluster.log[before:] == [MetadataRecord(NoOpRecord(), 0)] * 10


def test_no_op_records_can_be_disabled() -> None:
    cluster = Cluster(max_idle_interval_ms=0)
    before = len(cluster.log)
    cluster.pass_ms(5_000)
    assert len(cluster.log) == before


def unbalanced(**settings: Any) -> Cluster:
    """Return a cluster in which broker 2 leads a partition, and the preferred leader 1 is in sync."""
    cluster = Cluster(**settings).start_brokers(1, 2)
    cluster.create_topic("foo", [[1, 2]])
    cluster.heartbeat(1, want_fence=True)
    cluster.heartbeat(1)
    propose(cluster, 2, "foo", 0, [2, 1])
    return cluster


def keep_alive(cluster: Cluster, duration_ms: int) -> None:
    for _ in range(0, duration_ms, 5_000):
        cluster.pass_ms(5_000)
        cluster.heartbeat(1)
        cluster.heartbeat(2)


@pytest.mark.parametrize(("enabled", "leader"), [(True, 1), (False, 2)])
def test_leadership_moves_back_to_preferred_replicas_every_five_minutes(enabled: bool, leader: int) -> None:
    cluster = unbalanced(auto_leader_rebalance_enable=enabled)
    keep_alive(cluster, 295_000)
    assert partition(cluster).leader == 2
    keep_alive(cluster, 10_000)
    assert partition(cluster).leader == leader


def test_nothing_is_written_if_all_leaders_are_preferred() -> None:
    cluster = Cluster().start_brokers(1)
    cluster.create_topic("foo", [[1]])
    records = len(cluster.log)
    cluster.run(BalanceLeaders())
    assert len(cluster.log) == records


def test_a_thousand_leaders_move_back_in_one_pass() -> None:
    cluster = Cluster().start_brokers(1, 2)
    cluster.create_topic("foo", [[1, 2]] * 1_500)
    cluster.heartbeat(1, want_fence=True)
    cluster.pass_ms(200)
    cluster.heartbeat(1)
    for index in range(1_500):
        propose(cluster, 2, "foo", index, [2, 1])
    cluster.run(BalanceLeaders())
    assert sum(partition(cluster, "foo", index).leader == 1 for index in range(1_500)) == 1_000
    assert cluster.timers["BalanceLeaders"].deadline_ms == cluster.mono_ms + 10
    cluster.pass_ms(10)
    assert sum(partition(cluster, "foo", index).leader == 1 for index in range(1_500)) == 1_500


@pytest.mark.parametrize(("allowed", "leader"), [("true", 2), ("false", -1)])
def test_leaderless_partitions_elect_an_unclean_leader_if_their_topic_allows_it(
    allowed: str, leader: int
) -> None:
    cluster = Cluster().start_brokers(1, 2)
    cluster.create_topic("foo", [[1, 2]])
    cluster.heartbeat(2, want_fence=True)
    cluster.heartbeat(1, want_fence=True)
    cluster.heartbeat(2)
    allow = ConfigRecord(
        resource_type=2, resource_name="foo", name="unclean.leader.election.enable", value=allowed
    )
    cluster.state = apply_all(cluster.state, [MetadataRecord(allow, 0)])
    cluster.run(ElectUncleanLeaders())
    assert partition(cluster).leader == leader
