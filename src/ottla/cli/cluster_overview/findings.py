"""Finds the problems of a cluster, and suggests what to do."""

from collections.abc import Iterator
from enum import IntEnum
from typing import NamedTuple

from ottla.cli.cluster_overview.state import ClusterState, NodeState, shown
from ottla.server.node.ottla_command import ottla_command

_METADATA_LATE_MS = 10_000


class Severity(IntEnum):
    """Severity of a problem."""

    BAD = 0
    """Clients cannot read or write some partitions."""
    RISKY = 1
    """After one more failure, clients cannot read or write some partitions."""
    UNTIDY = 2
    """Everything works, but not as configured."""


class Finding(NamedTuple):
    """A problem, and a suggestion."""

    severity: Severity
    what: str
    help: str = ""


def findings(state: ClusterState) -> list[Finding]:
    return sorted(
        (*_nodes(state), *_controllers(state), *_partitions(state)), key=lambda finding: finding.severity
    )


def _nodes(state: ClusterState) -> Iterator[Finding]:
    for node in state.nodes:
        if not node.alive and "broker" in node.roles:
            lost = state.replicas_at(node.id)
            yield Finding(
                Severity.RISKY if lost else Severity.UNTIDY,
                f"Broker {node.id} ({node.address}) is down, and with it the replicas of {_count(lost)}.",
                "Start it. If it will never come back: "
                + ottla_command("cluster", "unregister", *_bootstrap_option(state), "--id", str(node.id)),
            )
        elif node.alive and _is_late(node):
            seconds = (node.caught_up_ms_ago or 0) // 1000
            yield Finding(
                Severity.RISKY,
                f"Node {node.id} ({node.address}) is {node.metadata_lag} metadata records behind, since "
                f"{seconds} s.",
                "It is down, or can't reach the active controller: see its log.",
            )


def _controllers(state: ClusterState) -> Iterator[Finding]:
    controllers = [node for node in state.nodes if "controller" in node.roles]
    down = [node for node in controllers if not node.alive]
    names = " and ".join(f"{node.id} ({node.address})" for node in down)
    if not any(node.leads_quorum for node in controllers):
        unreachable = f" These do not answer: {names}." if down else ""
        yield Finding(
            Severity.BAD,
            "No controller is active. Clients can still read and write, but topics and configurations can't "
            "change, and a partition whose leader fails gets no new leader.",
            f"Start controllers until more than half of them run.{unreachable}",
        )
    elif down:
        majority = len(controllers) // 2 + 1
        spare = len(controllers) - len(down) - majority
        yield Finding(
            Severity.UNTIDY if spare else Severity.RISKY,
            f"Controllers down: {names}. The cluster needs {majority} of its {len(controllers)} controllers: "
            f"{spare or 'no'} more can fail.",
            "Start the controllers that are down.",
        )


def _bootstrap_option(state: ClusterState) -> tuple[str, str]:
    return "--bootstrap-server", state.bootstrap


def _is_late(node: NodeState) -> bool:
    return bool(node.metadata_lag) and (node.caught_up_ms_ago or 0) > _METADATA_LATE_MS


def _partitions(state: ClusterState) -> Iterator[Finding]:
    offline, under_min = state.offline(), state.under_min_isr()
    if offline:
        holders = sorted({broker for name in offline for broker in state.partitions[name].isr})
        yield Finding(
            Severity.BAD,
            f"Clients can't read or write {shown(offline)}: no leader.",
            f"Start broker {' or '.join(map(str, holders))}, which has all records. To elect another replica "
            "and lose the newest records: " + _election_command(state, "unclean"),
        )
    refusing = [name for name in under_min if name not in offline]
    if refusing:
        yield Finding(
            Severity.BAD,
            f"Producers with acks=all are refused by {shown(refusing)}: fewer replicas in sync than "
            "min.insync.replicas.",
            "Start the brokers that are down.",
        )
    lagging = state.lagging()
    if lagging:
        yield Finding(
            Severity.RISKY,
            f"Replicas on running brokers don't keep up with {shown(lagging)}.",
            "They may be catching up after a start: check again later. If not, see the brokers' logs.",
        )
    elsewhere = state.led_elsewhere()
    if elsewhere:
        yield Finding(
            Severity.UNTIDY,
            f"The preferred leader does not lead {shown(elsewhere)}.",
            "The controller corrects this every few minutes. To do it now: "
            + _election_command(state, "preferred"),
        )
    if state.moving:
        yield Finding(Severity.UNTIDY, f"Being moved to other brokers: {shown(sorted(state.moving))}.")


def _election_command(state: ClusterState, kind: str) -> str:
    options = *_bootstrap_option(state), "--election-type", kind, "--all-topic-partitions"
    return ottla_command("leader-election", *options)


def _count(partitions: int) -> str:
    return "1 partition" if partitions == 1 else f"{partitions} partitions"
