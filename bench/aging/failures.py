"""Operations that move replicas and leaders, or restart broker 2."""

import signal
from collections.abc import Callable
from contextlib import closing, suppress

from tests.support.frames import produce_error, produce_frame
from tests.support.waiting import wait_until

from bench.aging.cluster import BILLS, OFFSETS, PATIENCE_S, READINGS, TRANSACTION_STATES, WARDS, AgedCluster
from bench.loads.client import BlockingClient
from ottla.protocol.ids import TopicPartition


def catch_up(cluster: AgedCluster) -> None:
    cluster.prefer(1, READINGS, BILLS, *WARDS)
    cluster.wait_until_in_sync()


def lead_on_broker_2(cluster: AgedCluster, partition: TopicPartition = BILLS) -> None:
    """Make broker 2 the leader, although broker 1 is preferred."""
    cluster.wait_until_in_sync()
    cluster.lead(2, partition)
    cluster.prefer(1, partition)


def elect(cluster: AgedCluster) -> None:
    _depose_with_unreplicated_records(cluster, BILLS, lambda: cluster.elect(BILLS))
    cluster.nodes.append(BILLS.topic, 100, acks=-1)
    wait_until(lambda: b"Truncating partition bills-0" in cluster.broker(2).output_since_start)


def shut_down(cluster: AgedCluster) -> None:
    broker = cluster.broker(2)
    _depose_with_unreplicated_records(cluster, READINGS, lambda: broker.send(signal.SIGTERM))
    assert broker.process is not None, "the broker was running"
    broker.process.wait(PATIENCE_S)
    broker.stop()


def start(cluster: AgedCluster) -> None:
    cluster.broker(2).start(PATIENCE_S)
    cluster.wait_until_in_sync()


def lead_on_watched_broker_2(cluster: AgedCluster) -> None:
    """Broker 2 has only just restarted, so the controller may not have connected to it yet."""
    lead_on_broker_2(cluster)
    cluster.wait_until_watched(2)


def kill_leader(cluster: AgedCluster) -> None:
    cluster.broker(2).kill()
    cluster.nodes.append(BILLS.topic, 100, acks=-1)


def remove_index(cluster: AgedCluster) -> None:
    cluster.broker(2).stop(PATIENCE_S)
    min(cluster.log(2, BILLS).glob("*.index")).unlink()


def move_coordinators(cluster: AgedCluster) -> None:
    for partition in (OFFSETS, TRANSACTION_STATES):
        cluster.lead(2, partition)
    cluster.wait_for_coordinators(2)


def _depose_with_unreplicated_records(
    cluster: AgedCluster, partition: TopicPartition, depose: Callable[[], None]
) -> None:
    """End broker 2's leadership while it is ahead of its follower, so that it has to truncate.

    This happens routinely under load. To guarantee it here, the follower is suspended during the election.
    """
    frame = produce_frame(partition.topic, 100, acks=1, key=b"unreplicated")
    with closing(BlockingClient(cluster.broker(2).port)) as leader:
        cluster.broker(1).send(signal.SIGSTOP)
        try:
            for _ in range(3):  # a pending fetch still replicates the first record
                error = produce_error(leader.exchange(frame))
                assert not error, "broker 2 is the leader"
            depose()
            with suppress(ConnectionError):  # the broker has already shut down
                wait_until(lambda: produce_error(leader.exchange(frame)), interval_s=0.002)
        finally:
            cluster.broker(1).send(signal.SIGCONT)
