"""Tests for broker heartbeats: fencing, controlled shutdown and session expiry."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.broker_heartbeat_response import BrokerHeartbeatResponse
from ottla.protocol.wire.messages.broker_registration_change_record import BrokerRegistrationChangeRecord
from ottla.protocol.wire.messages.partition_change_record import PartitionChangeRecord
from ottla.server.core.controller.brokers.heartbeats import ExpireBrokerSession, FenceDeadBroker
from ottla.server.core.controller.leadership.partition_search import (
    has_no_leader,
    has_partition_where,
    in_isr,
    led_by,
    partitions_where,
)
from ottla.server.core.metadata.partitions import PartitionRegistration
from tests.server.core.controller.cluster import Cluster, directory, incarnation


def state(response: BrokerHeartbeatResponse) -> tuple[bool, bool, bool]:
    """Return whether the broker is caught up, is fenced, and should shut down."""
    assert response.error_code == ErrorCode.NONE
    return response.is_caught_up, response.is_fenced, response.should_shut_down


def written(cluster: Cluster, since: int) -> list[str]:
    return [type(record.message).__name__ for record in cluster.log[since:]]


def partition(cluster: Cluster, topic: str = "foo", partition_id: int = 0) -> PartitionRegistration:
    found = cluster.image.topics.partition(topic, partition_id)
    assert found is not None
    return found


def test_a_broker_is_unfenced_once_it_has_read_its_registration() -> None:
    cluster = Cluster()
    epoch = cluster.register(1).broker_epoch
    assert state(cluster.heartbeat(1, current_metadata_offset=epoch - 1)) == (False, True, False)
    assert state(cluster.heartbeat(1, current_metadata_offset=epoch, want_fence=True)) == (True, True, False)
    assert state(cluster.heartbeat(1, current_metadata_offset=epoch)) == (True, False, False)


def test_a_heartbeat_from_an_unknown_broker_or_with_the_wrong_epoch_is_stale() -> None:
    cluster = Cluster().start_brokers(1)
    assert cluster.heartbeat(2).error_code == ErrorCode.STALE_BROKER_EPOCH
    assert cluster.heartbeat(1, broker_epoch=99).error_code == ErrorCode.STALE_BROKER_EPOCH


def test_a_heartbeat_that_changes_nothing_writes_nothing() -> None:
    cluster = Cluster().start_brokers(1)
    records = len(cluster.log)
    cluster.heartbeat(1)
    assert len(cluster.log) == records


def test_a_broker_that_asks_to_be_fenced_loses_its_partitions_first() -> None:
    cluster = Cluster().start_brokers(1, 2)
    cluster.create_topic("foo", [[1, 2]])
    records = len(cluster.log)
    assert state(cluster.heartbeat(1, want_fence=True)) == (True, True, False)
    assert written(cluster, records) == ["PartitionChangeRecord", "BrokerRegistrationChangeRecord"]
    assert (partition(cluster).leader, partition(cluster).isr) == (2, (2,))


def test_an_unfenced_broker_takes_over_partitions_that_have_no_other_candidate() -> None:
    cluster = Cluster().start_brokers(1)
    cluster.create_topic("foo", [[1]])
    cluster.heartbeat(1, want_fence=True)
    assert (partition(cluster).leader, partition(cluster).isr) == (-1, (1,))
    records = len(cluster.log)
    cluster.heartbeat(1)
    assert written(cluster, records) == ["BrokerRegistrationChangeRecord", "PartitionChangeRecord"]
    assert (partition(cluster).leader, partition(cluster).leader_epoch) == (1, 2)


def test_a_broker_is_fenced_when_its_session_expires() -> None:
    cluster = Cluster().start_brokers(1)
    cluster.pass_ms(9_000)
    assert [broker.id for broker in cluster.image.brokers.alive()] == [1]
    cluster.pass_ms(1)
    assert cluster.image.brokers.alive() == []


def test_a_heartbeat_renews_the_session() -> None:
    cluster = Cluster().start_brokers(1)
    for _ in range(4):
        cluster.pass_ms(8_000)
        cluster.heartbeat(1)
    assert len(cluster.image.brokers.alive()) == 1


def test_a_broker_whose_session_expired_is_unfenced_by_its_next_heartbeat() -> None:
    cluster = Cluster().start_brokers(1)
    cluster.pass_ms(60_000)
    assert state(cluster.heartbeat(1)) == (True, False, False)


def test_a_broker_whose_process_exited_is_fenced_and_may_register_immediately() -> None:
    cluster = Cluster().start_brokers(1, 2)
    cluster.create_topic("foo", [[1, 2]])
    cluster.run(FenceDeadBroker(1, broker_epoch(cluster, 1), cluster.mono_ms))
    assert partition(cluster).leader == 2
    assert cluster.register(1, incarnation_id=incarnation(1, 1)).error_code == ErrorCode.NONE


def test_a_heartbeat_after_a_closed_connection_proves_that_the_broker_is_alive() -> None:
    cluster = Cluster().start_brokers(1)
    closed_ms = cluster.mono_ms
    cluster.mono_ms += 1
    cluster.heartbeat(1)
    cluster.run(FenceDeadBroker(1, broker_epoch(cluster, 1), closed_ms))
    assert cluster.image.brokers.is_active(1)


def broker_epoch(cluster: Cluster, broker_id: int) -> int:
    broker = cluster.image.brokers.get(broker_id)
    assert broker is not None
    return broker.epoch


def test_closing_an_older_session_does_not_fence_the_new_incarnation() -> None:
    cluster = Cluster().start_brokers(1)
    broker = cluster.image.brokers.get(1)
    assert broker is not None
    cluster.mono_ms += 10_000
    cluster.register(1, incarnation_id=incarnation(1, 1))
    cluster.heartbeat(1)
    cluster.run(ExpireBrokerSession(1, broker.epoch))
    assert len(cluster.image.brokers.alive()) == 1


def test_brokers_are_fenced_one_at_a_time() -> None:
    cluster = Cluster().start_brokers(1, 2)
    cluster.create_topic("foo", [[1, 2]])
    cluster.pass_ms(20_000)
    assert (partition(cluster).leader, partition(cluster).isr) == (-1, (2,))


class TestControlledShutdown:
    def test_a_fenced_broker_may_shut_down_immediately(self) -> None:
        cluster = Cluster()
        cluster.register(1)
        assert state(cluster.heartbeat(1, want_shut_down=True)) == (True, True, True)

    def test_a_broker_that_leads_no_partitions_may_shut_down_immediately(self) -> None:
        cluster = Cluster().start_brokers(1, 2)
        cluster.create_topic("foo", [[2, 1]])
        assert state(cluster.heartbeat(1, want_shut_down=True)) == (True, True, True)
        assert partition(cluster).isr == (2,)

    def test_a_leader_shuts_down_after_all_other_brokers_know_the_new_leaders(self) -> None:
        cluster = Cluster().start_brokers(1, 2, 3)
        cluster.create_topic("foo", [[1, 2, 3]])
        records = len(cluster.log)
        assert state(cluster.heartbeat(1, want_shut_down=True)) == (True, False, False)
        assert written(cluster, records) == ["BrokerRegistrationChangeRecord", "PartitionChangeRecord"]
        assert (partition(cluster).leader, partition(cluster).isr) == (2, (2, 3))
        last = cluster.state.next_offset - 1
        cluster.heartbeat(2, current_metadata_offset=last)
        cluster.heartbeat(3, current_metadata_offset=last - 1)
        assert state(cluster.heartbeat(1, want_shut_down=True)) == (True, False, False)
        cluster.heartbeat(3, current_metadata_offset=last)
        assert state(cluster.heartbeat(1, want_shut_down=True)) == (True, True, True)
        assert [broker.id for broker in cluster.image.brokers.alive()] == [2, 3]

    def test_the_last_broker_may_shut_down_and_leave_its_partitions_leaderless(self) -> None:
        cluster = Cluster().start_brokers(1)
        cluster.create_topic("foo", [[1]])
        assert state(cluster.heartbeat(1, want_shut_down=True)) == (True, False, False)
        assert not has_partition_where(cluster.image, led_by(1))
        assert state(cluster.heartbeat(1, want_shut_down=True)) == (True, True, True)
        assert has_partition_where(cluster.image, has_no_leader)

    def test_a_broker_in_controlled_shutdown_cannot_join_an_isr_or_become_leader(self) -> None:
        cluster = Cluster().start_brokers(1, 2)
        cluster.create_topic("foo", [[1, 2]])
        cluster.heartbeat(1, want_shut_down=True)
        cluster.create_topic("bar", [[1, 2]])
        assert (partition(cluster, "bar").leader, partition(cluster, "bar").isr) == (2, (2,))

    def test_a_broker_in_controlled_shutdown_is_fenced_when_its_session_expires(self) -> None:
        cluster = Cluster().start_brokers(1, 2)
        cluster.create_topic("foo", [[1, 2]])
        cluster.heartbeat(1, want_shut_down=True)
        cluster.pass_ms(10_000)
        assert state(cluster.heartbeat(1, want_shut_down=True)) == (True, True, True)


class TestDirectories:
    def start(self, level: int = 30) -> Cluster:
        cluster = Cluster(level).start_brokers(1, 2)
        cluster.register(1, log_dirs=[directory(1, 0), directory(1, 1)])
        cluster.heartbeat(1)
        return cluster

    def test_partitions_in_a_failed_directory_move_to_other_brokers(self) -> None:
        cluster = Cluster(30).start_brokers(1, 2)
        cluster.create_topic("foo", [[1, 2], [2, 1]])
        records = len(cluster.log)
        cluster.heartbeat(1, offline_log_dirs=[directory(1)])
        assert written(cluster, records) == ["PartitionChangeRecord"] * 2 + ["BrokerRegistrationChangeRecord"]
        assert [partition(cluster, partition_id=n).isr for n in (0, 1)] == [(2,), (2,)]

    def test_partitions_in_other_directories_are_unaffected_by_a_directory_failure(self) -> None:
        cluster = self.start()
        cluster.heartbeat(1, offline_log_dirs=[directory(1, 1)])
        broker = cluster.image.brokers.get(1)
        assert broker is not None
        assert broker.directories == (directory(1, 0),)

    def test_a_returning_broker_does_not_lead_partitions_in_a_failed_directory(self) -> None:
        cluster = Cluster(30).start_brokers(1)
        cluster.create_topic("foo", [[1]])
        cluster.register(1, log_dirs=[directory(1, 0), directory(1, 1)])
        cluster.heartbeat(1, want_fence=True)
        for _ in range(2):
            cluster.heartbeat(1, offline_log_dirs=[directory(1, 0)])
            assert not has_partition_where(cluster.image, led_by(1))
        assert cluster.image.brokers.is_active(1)

    def test_a_directory_failure_is_recorded_once(self) -> None:
        cluster = self.start()
        cluster.heartbeat(1, offline_log_dirs=[directory(1, 1)])
        records = len(cluster.log)
        cluster.heartbeat(1, offline_log_dirs=[directory(1, 1)])
        assert len(cluster.log) == records

    def test_changes_to_cordoned_directories_are_recorded(self) -> None:
        cluster = self.start()
        for cordoned, times in (([directory(1)], 1), ([directory(1)], 0), ([], 1), (None, 0)):
            records = len(cluster.log)
            cluster.heartbeat(1, cordoned_log_dirs=cordoned)
            assert len(cluster.log) == records + times

    def test_cordoned_directories_need_metadata_version_30(self) -> None:
        cluster = self.start(level=29)
        records = len(cluster.log)
        cluster.heartbeat(1, cordoned_log_dirs=[directory(1)])
        assert len(cluster.log) == records


@pytest.mark.parametrize(("level", "version"), [(7, 0), (17, 1), (25, 2)])
def test_record_versions_follow_the_metadata_version(level: int, version: int) -> None:
    cluster = Cluster(level).start_brokers(1, 2)
    cluster.create_topic("foo", [[1, 2]])
    cluster.heartbeat(1, want_fence=True)
    versions = {type(record.message): record.version for record in cluster.log}
    assert versions[PartitionChangeRecord] == version
    assert versions[BrokerRegistrationChangeRecord] == 0


def test_partitions_can_be_looked_up_by_leader_and_isr() -> None:
    cluster = Cluster().start_brokers(1, 2)
    cluster.create_topic("foo", [[1, 2]])
    cluster.heartbeat(1, want_fence=True)
    assert not has_partition_where(cluster.image, led_by(1))
    assert not has_partition_where(cluster.image, in_isr(1))
    for condition in (led_by(2), in_isr(2)):
        assert [key.partition_id for key in partitions_where(cluster.image, condition)] == [0]


def test_a_delayed_heartbeat_does_not_restore_leadership_after_a_controlled_shutdown() -> None:
    cluster = Cluster().start_brokers(1)
    cluster.create_topic("foo", [[1]])
    cluster.heartbeat(1, want_shut_down=True)
    assert cluster.heartbeat(1, want_shut_down=True).should_shut_down
    assert cluster.heartbeat(1).is_fenced
    assert not has_partition_where(cluster.image, led_by(1))
