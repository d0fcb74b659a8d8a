"""Finds leaderless partitions, and suggests how to bring each one back online."""

from collections.abc import Iterator, Sequence

from ottla.overview.cluster.state import ClusterState
from ottla.overview.explanations.elections import (
    broker_with_longest_log,
    suggest_longest_log_restart,
    suggest_unclean_election,
)
from ottla.overview.explanations.explanation import status_command
from ottla.overview.findings import Finding, Severity, Suggestion
from ottla.overview.phrases import join_truncated, join_with_or
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition


def offline_findings(state: ClusterState) -> Iterator[Finding]:
    """Yield findings for the offline partitions.

    Partitions with withheld replicas share one finding. The rest are grouped by which brokers they need in
    order to recover.
    """
    if damaged := [name for name in state.offline() if name in state.withheld]:
        yield _finding(damaged, _repair(state, damaged[0]))

    by_holders: dict[tuple[int, ...], list[TopicPartition]] = {}
    for name in state.offline():
        if name not in state.withheld:
            by_holders.setdefault(_holders(state, name), []).append(name)
    for holders, names in by_holders.items():
        yield _finding(names, _recovery(state, names, holders))


def _finding(names: Sequence[TopicPartition], suggestion: Suggestion) -> Finding:
    problem = Text("Clients can't read or write {partitions}: no leader.", partitions=join_truncated(names))
    return Finding(Severity.CRITICAL, problem, suggestion)


def _holders(state: ClusterState, name: TopicPartition) -> tuple[int, ...]:
    """Return the brokers that can lead without data loss: in-sync and eligible leader replicas (KIP-966)."""
    partition = state.partitions[name]
    return tuple(sorted({*partition.isr, *(partition.elr or ())}))


def _repair(state: ClusterState, name: TopicPartition) -> Suggestion:
    log_ends = state.withheld[name]
    if len(log_ends) == len(state.partitions[name].replicas):
        return suggest_longest_log_restart(name, broker_with_longest_log(log_ends), state.bootstrap)
    text = Text(
        "The log of {partition} on broker {id} has lost records. To compare the replicas, and elect one:",
        partition=str(name),
        id=min(log_ends),
    )
    return Suggestion(text, status_command(state.bootstrap, "topic", name.topic))


def _recovery(state: ClusterState, names: Sequence[TopicPartition], holders: Sequence[int]) -> Suggestion:
    """Suggest how to bring partitions back online.

    An unclean election is only suggested if every complete replica is fenced and some other replica isn't.
    """
    fenced = state.fenced
    if holders and fenced.isdisjoint(holders):
        return Suggestion(
            Text("A broker that has all records is not fenced, but its disk may have failed. To find out:"),
            status_command(state.bootstrap, "topic", names[0].topic),
        )

    advice = Text(
        "Start the fenced brokers, but stop any with a new disk. No broker is known to have all records."
    )
    if holders:
        advice = Text(
            "Start broker {ids}, which has all records if its disk is intact.", ids=join_with_or(holders)
        )

    unfenced = {broker.id for broker in state.brokers} - fenced
    electable = [name for name in names if unfenced.intersection(state.partitions[name].replicas)]
    if state.lacks_controller or not fenced.issuperset(holders) or not electable:
        return Suggestion(advice)
    election = suggest_unclean_election(electable[0], state.bootstrap)
    return Suggestion(Text("{first} {rest}", first=advice, rest=election.text), election.command)
