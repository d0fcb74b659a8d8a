"""The planner meets its guarantees on generated clusters and rejects impossible goals."""

from collections import Counter
from random import Random

import pytest

from ottla.operations.planner.batches import batches
from ottla.operations.planner.layout import Broker, Goal, Layout, Move, Partition, PlanningError
from ottla.operations.planner.plan import moves_in_progress, plan_moves
from ottla.protocol.ids import TopicPartition
from tests.operations.layouts import (
    applied,
    copies_over_lower_bound,
    grown_cluster,
    partition,
    replica_counts,
)
from tests.support.seeded import EFFORT

BALANCE = Goal(balance=True)
WITHOUT_1 = Goal(leaving=frozenset({1}))
GB = 10**9
UP = Broker()
seeds = pytest.mark.parametrize("seed", range(20 * EFFORT))


def cluster(brokers: list[Broker], *partitions: Partition) -> Layout:
    named = {TopicPartition("orders", index): found for index, found in enumerate(partitions)}
    return Layout(dict(enumerate(brokers, 1)), named)


def generated(seed: int, racks: str = "abcd", free_bytes: int | None = None) -> Layout:
    random = Random(seed)
    brokers = [Broker(random.choice(racks), free_bytes) for _ in range(random.randint(4, 9))]
    used = range(1, random.randint(3, len(brokers)) + 1)
    partitions = (
        partition(*random.sample(used, random.randint(1, 3)), size=int(random.lognormvariate(18, 2)))
        for _ in range(random.randint(1, 60))
    )
    return cluster(brokers, *partitions)


def bytes_of(layout: Layout) -> list[int]:
    return [
        sum(found.size for found in layout.partitions.values() if broker in found.replicas)
        for broker in layout.brokers
    ]


@seeds
def test_a_rebalance_evens_out_the_replicas(seed: int) -> None:
    layout = generated(seed, racks="a")
    counts = replica_counts(applied(layout, plan_moves(layout, BALANCE)))
    assert max(counts) - min(counts) <= 1


@seeds
def test_a_rebalance_preserves_replication_factors_and_maximizes_rack_spread(seed: int) -> None:
    layout = generated(seed)
    racks = {broker.rack for broker in layout.brokers.values()}
    for name, found in applied(layout, plan_moves(layout, BALANCE)).partitions.items():
        assert len(set(found.replicas)) == len(layout.partitions[name].replicas)
        assert len({layout.brokers[broker].rack for broker in found.replicas}) == min(
            len(racks), len(found.replicas)
        )


@seeds
def test_a_second_rebalance_moves_nothing(seed: int) -> None:
    layout = generated(seed)
    assert plan_moves(applied(layout, plan_moves(layout, BALANCE)), BALANCE) == []


@seeds
def test_no_broker_is_assigned_more_data_than_it_has_space_for(seed: int) -> None:
    layout = generated(seed, free_bytes=GB)
    moves = plan_moves(layout, BALANCE)
    assert all(
        sum(move.size for move in moves if broker in move.added) <= 0.8 * GB for broker in layout.brokers
    )


@seeds
def test_decommissioning_copies_only_the_replicas_on_that_broker(seed: int) -> None:
    layout = generated(seed)
    moves = plan_moves(layout, WITHOUT_1)
    assert replica_counts(applied(layout, moves))[0] == 0
    assert sum(len(move.added) for move in moves) == replica_counts(layout)[0]


@seeds
def test_a_new_replication_factor_only_adds_or_only_removes_replicas(seed: int) -> None:
    layout = generated(seed)
    moves = plan_moves(layout, Goal(replication_factor=2))
    assert {len(found.replicas) for found in applied(layout, moves).partitions.values()} == {2}
    assert all(set(move.before) < set(move.after) or set(move.after) < set(move.before) for move in moves)


@pytest.mark.parametrize("racks", [1, 3])
def test_new_brokers_receive_a_fair_share_of_bytes_and_leaders_with_minimal_copying(racks: int) -> None:
    layout = grown_cluster(old=6, new=3, replicas=1_500, racks=racks)
    moves = plan_moves(layout, BALANCE)
    after = applied(layout, moves)
    leaders = Counter(found.leader for found in after.partitions.values())
    assert max(leaders.values()) - min(leaders[broker] for broker in layout.brokers) <= 1
    assert max(bytes_of(after)) <= 1.12 * min(bytes_of(after))
    assert copies_over_lower_bound(layout, moves) <= 1.2


def test_brokers_with_equal_counts_exchange_large_replicas_for_small_ones() -> None:
    layout = cluster([UP, UP], *[partition(1, size=GB)] * 4, *[partition(2)] * 4)
    assert bytes_of(applied(layout, plan_moves(layout, BALANCE))) == [2 * GB, 2 * GB]


def test_a_new_replica_avoids_a_broker_loaded_by_other_topics() -> None:
    partitions = {TopicPartition("orders", 0): partition(1), TopicPartition("other", 0): partition(2)}
    goal = Goal(topics=frozenset({"orders"}), replication_factor=2)
    [move] = plan_moves(Layout({1: UP, 2: UP, 3: UP}, partitions), goal)
    assert move.after == (1, 3)


def test_a_move_in_progress_is_continued() -> None:
    layout = cluster([UP] * 3, partition(1)._replace(moving_to=(3,)))
    assert plan_moves(layout, WITHOUT_1) == moves_in_progress(layout, WITHOUT_1) != []


def test_a_move_to_a_lost_broker_is_redirected() -> None:
    [move] = plan_moves(cluster([Broker(is_up=False), UP], partition(2)._replace(moving_to=(1,))), WITHOUT_1)
    assert move.after == (2,)


@pytest.mark.parametrize(
    ("layout", "goal", "reason"),
    [
        (cluster([UP, UP], partition(1, 2)), WITHOUT_1, "orders needs 2 brokers"),
        (cluster([UP]), WITHOUT_1, "No running broker"),
        (cluster([UP, Broker(free_bytes=GB)], partition(1, size=GB)), WITHOUT_1, "broker 2 has no room"),
        (cluster([UP, UP], partition(1)._replace(leader=None)), WITHOUT_1, "orders-0 has no leader"),
        (
            cluster([UP, Broker(is_up=False)], partition(1, 2)),
            BALANCE,
            "Broker 2 hosts replicas, but is down",
        ),
        (cluster([UP, Broker("a")]), BALANCE, "Broker 1 has no broker.rack"),
        (cluster([UP]), Goal(topics=frozenset({"typo"})), "no topic typo"),
        (cluster([UP, UP], partition(1, 2)._replace(min_isr=2)), Goal(replication_factor=1), "min.insync"),
    ],
)
def test_an_impossible_goal_is_rejected_with_a_reason(layout: Layout, goal: Goal, reason: str) -> None:
    with pytest.raises(PlanningError, match=reason):
        plan_moves(layout, goal)


def test_a_batch_limits_the_bytes_moved_per_broker() -> None:
    moves = [Move(TopicPartition("orders", index), (1,), (2 + index % 2,), GB) for index in range(4)]
    assert list(batches(moves, bytes_per_broker=1)) == [moves[:2], moves[2:]]
