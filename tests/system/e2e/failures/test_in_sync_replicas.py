"""Tests for ISR changes, min.insync.replicas and leader elections."""

import signal
from pathlib import Path

import pytest
from confluent_kafka import KafkaError, Message, Producer

from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import TIMEOUT_S, Replicated
from tests.support.waiting import wait_until

LONG_SESSIONS = {
    "replica.lag.time.max.ms": "1500",
    "broker.session.timeout.ms": "120000",
    "offsets.topic.replication.factor": "2",
}
"""The session timeout is long, so that the leader removes a paused follower and not the controller."""


def produce_error(orders: Replicated) -> int | None:
    """Produce one record without retries and return its error code, or None."""
    errors: list[KafkaError | None] = []

    def note(error: KafkaError | None, message: Message) -> None:
        errors.append(error)

    producer = Producer({"bootstrap.servers": orders.bootstrap, "acks": "all", "retries": 0})
    producer.produce(orders.topic, b"x", partition=orders.index, on_delivery=note)
    producer.flush(TIMEOUT_S)
    return None if errors[0] is None else errors[0].code()


def test_a_paused_follower_leaves_the_isr_until_it_has_caught_up(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2, properties=LONG_SESSIONS) as cluster:
        orders = Replicated(cluster.nodes[1].bootstrap)
        orders.create(replicas=[1, 2])
        strict = Replicated(orders.bootstrap, "strict")
        strict.create(replicas=[1, 2], min_insync_replicas="2")
        assert produce_error(strict) is None
        cluster.nodes[2].send(signal.SIGSTOP)
        sent = orders.produce(range(5))
        assert orders.isr == [1]
        strict.produce(range(1), acks=1)
        wait_until(lambda: strict.isr, "a smaller ISR", equals=[1])
        assert produce_error(strict) == KafkaError.NOT_ENOUGH_REPLICAS
        cluster.nodes[2].send(signal.SIGCONT)
        wait_until(lambda: orders.isr == strict.isr == [1, 2], "full ISRs")
        assert produce_error(strict) is None
        assert orders.consume(5) == sent


@pytest.mark.parametrize(("allowed", "remaining"), [("true", 1), ("false", 2)])
def test_an_out_of_sync_replica_leads_only_with_unclean_leader_election(
    tmp_path: Path, allowed: str, remaining: int
) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=3) as cluster:
        one, two, _ = cluster.nodes_with("broker")
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[1, 2], unclean_leader_election_enable=allowed)
        orders.produce([1])
        two.kill()
        orders.produce([2])
        one.kill()
        two.start()
        wait_until(lambda: orders.leader == (2 if allowed == "true" else -1), "the election")
        one.start()
        wait_until(lambda: orders.isr, "a full ISR", equals=[1, 2])
        assert len(orders.consume(remaining)) == remaining
        wait_until(lambda: orders.log_of(one) == orders.log_of(two), "equal logs")


def test_an_eligible_leader_replica_is_elected_when_the_isr_is_empty(
    tmp_path: Path,
) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=3) as cluster:
        one, two, _ = cluster.nodes_with("broker")
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[1, 2], min_insync_replicas="2")
        sent = orders.produce(range(5))
        two.stop()
        one.kill()
        wait_until(lambda: orders.leader, "a partition without a leader", equals=-1)
        two.start()
        wait_until(lambda: orders.leader, "a leader from outside the ISR", equals=2)
        one.start()
        wait_until(lambda: orders.isr, "a full ISR", equals=[1, 2])
        assert orders.consume(5) == sent


def test_the_preferred_leader_is_elected_again_after_its_restart(tmp_path: Path) -> None:
    often = {"leader.imbalance.check.interval.seconds": "1"}
    with our_cluster(tmp_path, controllers=1, brokers=2, properties=often) as cluster:
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[1, 2])
        cluster.nodes[1].stop()
        wait_until(lambda: orders.leader, "another leader", equals=2)
        cluster.nodes[1].start()
        wait_until(lambda: orders.leader, "the preferred leader", equals=1)
