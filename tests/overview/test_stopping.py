"""Tests for deciding whether a node can be stopped safely."""

from dataclasses import replace

import pytest

from ottla.client.core.admin.topics import DescribedPartition
from ottla.overview.cluster.state import ClusterState, NodeState
from ottla.overview.cluster.stopping import stop_blockers
from ottla.overview.disks import Disk, DiskSurvey
from tests.overview.states import BOTH, ORDERS

NODES = [NodeState(node, BOTH, "", leads_quorum=node == 1, metadata_lag=0) for node in (1, 2, 3)]
TEMPORARY = ("replicas", False)
PERMANENT = ("replicas", True)


def cluster(factor: int = 3, isr: tuple[int, ...] = (1, 2, 3), min_isr: int = 2) -> ClusterState:
    partition = DescribedPartition(0, isr[0], (1, 2, 3)[:factor], isr, None, None)
    return ClusterState("id", "a:9092", NODES, {ORDERS: partition}, min_isr={"orders": min_isr})


def causes(state: ClusterState) -> list[tuple[str, bool]]:
    return [(blocker.cause, blocker.is_permanent) for blocker in stop_blockers(state, state.nodes[0])]


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        (cluster(), []),
        (cluster(isr=(2, 3)), []),
        (cluster(isr=(1, 2)), [TEMPORARY]),
        (cluster(isr=(1, 2), min_isr=1), []),
        (cluster(factor=2, isr=(1, 2)), [PERMANENT]),
        (cluster(factor=2, isr=(1,)), [TEMPORARY, PERMANENT]),
        (cluster(factor=1, isr=(1,)), [PERMANENT]),
    ],
)
def test_a_broker_may_stop_if_enough_other_replicas_are_in_sync(
    state: ClusterState, expected: list[tuple[str, bool]]
) -> None:
    assert causes(state) == expected


def test_a_controller_that_is_catching_up_does_not_count_towards_the_majority() -> None:
    nodes = [*NODES[:2], NODES[2]._replace(metadata_lag=5_000)]
    assert causes(replace(cluster(), nodes=nodes)) == [("quorum", False)]


@pytest.mark.parametrize("count", [1, 2])
def test_a_quorum_of_one_or_two_never_lets_a_controller_stop(count: int) -> None:
    assert causes(replace(cluster(), nodes=NODES[:count], partitions={})) == [("quorum", True)]


def test_no_running_node_may_stop_without_an_active_controller() -> None:
    assert causes(replace(cluster(), nodes=NODES[1:])) == [("quorum", False)]


@pytest.mark.parametrize(("silent", "expected"), [((), [("quorum", False)]), ((2,), [])])
def test_a_tls_broker_counts_as_running_even_if_it_fails_the_plaintext_probe(
    silent: tuple[int, ...], expected: list[tuple[str, bool]]
) -> None:
    nodes = [node._replace(has_failed_probe=True) for node in NODES[1:]]
    assert causes(replace(cluster(), nodes=nodes, silent_brokers=frozenset(silent))) == expected


def test_an_unreadable_configuration_is_not_guessed() -> None:
    assert causes(replace(cluster(), min_isr={})) == [("permission", True)]


def low_on_space(*brokers: int) -> ClusterState:
    disks = [
        Disk(broker, "/data", is_offline=False, total_bytes=1_000, usable_bytes=10, sizes={ORDERS: 990})
        for broker in brokers
    ]
    return replace(cluster(), disk_survey=DiskSurvey(disks))


@pytest.mark.parametrize("brokers", [(2,), (2, 2)], ids=["one directory", "two directories"])
def test_a_broker_must_not_stop_while_another_is_low_on_space(brokers: tuple[int, ...]) -> None:
    assert causes(low_on_space(*brokers)) == [("space", True)]


@pytest.mark.parametrize(
    "state",
    [
        pytest.param(low_on_space(1), id="the full broker itself"),
        pytest.param(low_on_space(2, 3), id="two are full"),
        pytest.param(replace(low_on_space(2), partitions={}), id="no replicas"),
        pytest.param(
            replace(low_on_space(2), nodes=[NODES[0]._replace(is_fenced=True), *NODES[1:]]), id="fenced"
        ),
    ],
)
def test_a_full_disk_does_not_block_a_shutdown_unless_more_writes_would_be_rejected(
    state: ClusterState,
) -> None:
    assert not causes(state)
