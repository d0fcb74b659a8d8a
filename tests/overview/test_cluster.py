"""Tests for the findings in the cluster overview."""

from dataclasses import replace

import pytest

from ottla.client.core.admin.topics import DescribedPartition
from ottla.overview.cluster.findings import findings
from ottla.overview.cluster.state import ClusterState, NodeState
from ottla.overview.findings import Severity, Suggestion
from ottla.protocol.ids import TopicPartition
from tests.overview.states import BROKER, ORDERS, cluster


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
    assert finding.severity is Severity.WARNING
    assert finding.what == (
        "Out of quorum: controller 3 (c3:9093). The cluster needs 2 of its 3 controllers: no more can fail."
    )
    [finding] = findings(controllers(3, count=5))
    assert finding.severity is Severity.INFO
    assert finding.what.endswith("needs 3 of its 5 controllers: 1 more can fail.")


def test_a_quorum_is_at_risk_until_a_removed_controller_is_added_again() -> None:
    [finding] = findings(controllers(count=2))
    assert (finding.severity, "needs both" in finding.what) == (Severity.WARNING, True)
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


def test_a_suggested_preferred_election_targets_a_partition_that_needs_it() -> None:
    [finding] = findings(cluster(leader=2))
    assert finding.suggestion is not None
    assert finding.suggestion.command[5:] == ("--topic", "orders", "--partition", "0")


def test_unclean_election_is_not_suggested_while_an_in_sync_replica_is_running() -> None:
    worst, *_ = findings(cluster(leader=None, isr=(2, 1), down=2))
    assert worst.suggestion is not None
    assert worst.suggestion.command == ()


def test_a_leaderless_partition_is_listed_first_with_the_brokers_to_restart() -> None:
    worst, *_ = findings(cluster(leader=None, isr=(2,), down=2))
    assert worst.severity is Severity.CRITICAL
    assert worst.what == "Clients can't read or write orders-0: no leader."
    assert worst.suggestion is not None
    assert worst.suggestion.text.startswith("Start broker 2")


@pytest.mark.parametrize(
    ("elr", "advice"),
    [
        ((2,), "Start broker 2, which has all records"),
        ((2, 1), "Start broker 1 or 2, which has all records"),
        ((), "Start the fenced brokers, but stop any with a new disk. No broker is known"),
    ],
)
def test_the_advice_for_an_empty_isr_names_only_eligible_leader_replicas(
    elr: tuple[int, ...], advice: str
) -> None:
    partitions = {ORDERS: DescribedPartition(0, None, (1, 2), (), elr, (1,))}
    worst, *_ = findings(ClusterState("id", "a:9092", cluster(down=2).nodes, partitions))
    assert worst.suggestion is not None
    assert worst.suggestion.text.startswith(advice)


def test_partitions_below_min_insync_replicas_are_reported_separately() -> None:
    assert any("acks=all" in each for each in findings_of(cluster(isr=(1,), down=2, min_isr={"orders": 2})))


def test_a_lagging_replica_on_a_running_broker_is_reported() -> None:
    assert findings_of(cluster(isr=(1,))) == ["Replicas on unfenced brokers aren't keeping up with orders-0."]


def test_a_replica_being_added_is_not_reported_as_missing() -> None:
    assert findings_of(cluster(isr=(1,), moving=frozenset({ORDERS}))) == [
        "Being moved to other brokers: orders-0."
    ]


def test_a_non_preferred_leader_is_reported() -> None:
    assert findings_of(cluster(leader=2)) == ["The preferred leader is not leading orders-0."]


def test_broker_lag_is_the_maximum_replica_lag() -> None:
    assert cluster(lags={(2, ORDERS): 7}).lag_of(2) == 7


def test_a_missing_lag_is_unknown() -> None:
    assert cluster().lag_of(2) is None


def test_a_running_broker_with_a_failed_disk_is_not_reported_as_down_or_catching_up() -> None:
    partitions = {ORDERS: DescribedPartition(0, None, (1,), (), (1,), (1,))}
    [finding] = findings(ClusterState("id", "a:9092", cluster().nodes, partitions))
    assert finding.suggestion is not None
    assert "disk may have failed" in finding.suggestion.text
    assert finding.suggestion.command[:3] == ("status", "topic", "orders")


def test_a_topic_whose_min_isr_equals_its_replica_count_is_at_risk() -> None:
    [finding] = findings(cluster(min_isr={"orders": 2}))
    assert finding.severity is Severity.WARNING
    assert finding.what.startswith("Stopping one broker blocks writes to orders")


def advice_for_offline(*assignments: tuple[int, ...]) -> list[Suggestion]:
    """Brokers 2 and 3 are fenced. Only the first replica of each partition has all records."""
    nodes = [*cluster(down=2).nodes, NodeState(3, BROKER, "c:9092", is_fenced=True)]
    partitions = {
        TopicPartition("orders", number): DescribedPartition(number, None, replicas, (), replicas[:1], ())
        for number, replicas in enumerate(assignments)
    }
    found = findings(ClusterState("id", "a:9092", nodes, partitions))
    return [finding.suggestion for finding in found if finding.suggestion and "no leader" in finding.what]


@pytest.mark.parametrize("replicas", [(2,), (2, 3), (2, 9)], ids=["none", "fenced", "unregistered"])
def test_election_is_not_suggested_without_another_running_replica(replicas: tuple[int, ...]) -> None:
    [advice] = advice_for_offline(replicas)
    assert not advice.command


def test_election_is_suggested_only_for_a_partition_that_needs_it() -> None:
    [advice] = advice_for_offline((2,), (2, 1))
    assert advice.command[-5:] == ("unclean", "--topic", "orders", "--partition", "1")


def test_the_advice_lists_every_broker_needed_to_bring_offline_partitions_back() -> None:
    texts = [advice.text.partition(",")[0] for advice in advice_for_offline((2,), (3,), (2,))]
    assert texts == ["Start broker 2", "Start broker 3"]


def unreplicated(*topics: str) -> ClusterState:
    partition = DescribedPartition(0, 1, (1,), (1,), None, None)
    return replace(cluster(), partitions={TopicPartition(topic, 0): partition for topic in topics})


def test_unreplicated_topics_share_one_hint_with_the_fix() -> None:
    [finding] = findings(unreplicated("labs", "orders"))
    assert finding.severity is Severity.INFO
    assert finding.suggestion is not None
    assert " ".join(finding.suggestion.command[3:]) == "--topic labs --topic orders --replication-factor 2"


def test_two_replicas_are_not_advised_while_a_third_broker_is_restarting() -> None:
    state = unreplicated("labs")
    nodes = [*state.nodes, NodeState(4, BROKER, "d:9092", is_fenced=True)]
    partitions = {**state.partitions, ORDERS: DescribedPartition(0, 1, (1, 2, 4), (1, 2), None, None)}
    assert findings_of(replace(state, nodes=nodes, partitions=partitions)) == [
        "Broker 4 (d:9092) is fenced, so its replicas of 1 partition are offline."
    ]


def test_one_replica_is_enough_for_a_single_broker() -> None:
    assert not findings(replace(unreplicated("orders"), nodes=cluster().nodes[:1]))
