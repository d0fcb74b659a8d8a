"""Findings in the overview of a cluster."""

import pytest

from ottla.client.core.admin.topics import DescribedPartition
from ottla.overview.cluster.findings import findings
from ottla.overview.cluster.state import ClusterState, NodeState
from ottla.overview.findings import Severity
from tests.overview.states import ORDERS, cluster


def findings_of(state: ClusterState) -> list[str]:
    return [finding.what for finding in findings(state)]


def test_a_healthy_cluster_has_no_findings() -> None:
    assert findings_of(cluster()) == []


def test_a_finding_names_a_fenced_broker_and_its_replicas() -> None:
    assert findings_of(cluster(isr=(1,), down=2)) == [
        "Broker 2 (b:9092) is fenced, so its replicas of 1 partition are offline."
    ]


def controllers(*down: int, count: int = 3) -> ClusterState:
    """Return a cluster of `count` controllers. The first one that is not `down` is active."""
    running = [each for each in range(1, count + 1) if each not in down]
    nodes = [
        NodeState(
            each,
            ("controller",),
            f"c{each}:9093",
            is_out_of_quorum=each in down,
            leads_quorum=each == running[0],
        )
        for each in range(1, count + 1)
    ]
    return ClusterState("id", "a:9092", nodes, {})


def test_a_finding_names_controllers_that_are_down_and_how_many_more_can_fail() -> None:
    [finding] = findings(controllers(3))
    assert finding.severity is Severity.RISKY
    assert finding.what == (
        "Out of quorum: controller 3 (c3:9093). The cluster needs 2 of its 3 controllers: no more can fail."
    )
    [finding] = findings(controllers(3, count=5))
    assert finding.severity is Severity.UNTIDY
    assert finding.what.endswith("needs 3 of its 5 controllers: 1 more can fail.")


def test_a_quorum_is_at_risk_until_a_removed_controller_is_added_again() -> None:
    [finding] = findings(controllers(count=2))
    assert (finding.severity, "needs both" in finding.what) == (Severity.RISKY, True)
    assert findings(controllers(count=1)) == findings(controllers(count=3)) == []


def test_a_suggested_command_names_the_cluster() -> None:
    [finding] = findings(cluster(leader=2))
    assert finding.suggestion is not None
    assert finding.suggestion.command[:5] == (
        "leader-election",
        "--bootstrap-server",
        "a:9092",
        "--election-type",
        "preferred",
    )


def test_no_unclean_election_is_suggested_while_a_replica_in_sync_runs() -> None:
    worst, *_ = findings(cluster(leader=None, isr=(2, 1), down=2))
    assert worst.suggestion is not None
    assert worst.suggestion.command == ()


def test_a_partition_without_a_leader_comes_first_with_the_brokers_to_restart() -> None:
    worst, *_ = findings(cluster(leader=None, isr=(2,), down=2))
    assert worst.severity is Severity.BAD
    assert worst.what == "Clients can't read or write orders-0: no leader."
    assert worst.suggestion is not None
    assert worst.suggestion.text.startswith("Start broker 2")


@pytest.mark.parametrize(
    ("elr", "advice"),
    [
        ((2,), "Start broker 2, which has all records"),
        ((2, 1), "Start broker 1 or 2, which has all records"),
        ((), "Start the fenced brokers, but stop any with a new disk. None is known"),
    ],
)
def test_the_advice_for_an_empty_isr_names_only_eligible_leader_replicas(
    elr: tuple[int, ...], advice: str
) -> None:
    partitions = {ORDERS: DescribedPartition(0, None, (1, 2), (), elr, (1,))}
    worst, *_ = findings(ClusterState("id", "a:9092", cluster(down=2).nodes, partitions))
    assert worst.suggestion is not None
    assert worst.suggestion.text.startswith(advice)


def test_partitions_below_min_insync_replicas_have_their_own_finding() -> None:
    assert any("acks=all" in each for each in findings_of(cluster(isr=(1,), down=2, min_isr={"orders": 2})))


def test_a_lagging_replica_on_a_running_broker_is_a_finding() -> None:
    assert findings_of(cluster(isr=(1,))) == ["Replicas on unfenced brokers don't keep up with orders-0."]


def test_a_replica_that_is_being_added_is_not_missing() -> None:
    assert findings_of(cluster(isr=(1,), moving=frozenset({ORDERS}))) == [
        "Being moved to other brokers: orders-0."
    ]


def test_a_leader_that_is_not_the_preferred_one_is_a_finding() -> None:
    assert findings_of(cluster(leader=2)) == ["The preferred leader does not lead orders-0."]


def test_the_lag_of_a_broker_is_the_largest_of_its_replicas() -> None:
    assert cluster(lags={(2, ORDERS): 7}).lag_of(2) == 7


def test_a_missing_lag_is_unknown() -> None:
    assert cluster().lag_of(2) is None


def test_a_broker_that_runs_with_a_failed_disk_is_neither_to_be_started_nor_catching_up() -> None:
    partitions = {ORDERS: DescribedPartition(0, None, (1,), (), (1,), (1,))}
    [finding] = findings(ClusterState("id", "a:9092", cluster().nodes, partitions))
    assert finding.suggestion is not None
    assert "disk may have failed" in finding.suggestion.text
    assert finding.suggestion.command[:3] == ("status", "topic", "orders")


def test_a_replicated_topic_that_needs_all_its_replicas_is_at_risk() -> None:
    [finding] = findings(cluster(min_isr={"orders": 2}))
    assert finding.severity is Severity.RISKY
    assert finding.what.startswith("Stopping one broker blocks writes to orders")
