"""Finds the problems of a cluster, and suggests what to do."""

from collections.abc import Iterable, Iterator

from ottla.overview.cluster.state import ClusterState, NodeState
from ottla.overview.findings import Finding, Severity, Suggestion
from ottla.protocol.ids import TopicPartition

_METADATA_LATE_MS = 10_000


def findings(state: ClusterState) -> list[Finding]:
    """Return the problems of a cluster, the worst first."""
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
                Suggestion(
                    "Start it. If it will never come back:",
                    ("cluster", "unregister", *_bootstrap_option(state), "--id", str(node.id)),
                ),
            )
        elif node.alive and _is_late(node):
            seconds = (node.caught_up_ms_ago or 0) // 1000
            yield Finding(
                Severity.RISKY,
                f"Node {node.id} ({node.address}) is {node.metadata_lag} metadata records behind, since "
                f"{seconds} s.",
                Suggestion("It is down, or can't reach the active controller: see its log."),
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
            Suggestion(f"Start controllers until more than half of them run.{unreachable}"),
        )
    elif down:
        majority = len(controllers) // 2 + 1
        spare = len(controllers) - len(down) - majority
        yield Finding(
            Severity.UNTIDY if spare else Severity.RISKY,
            f"Controllers down: {names}. The cluster needs {majority} of its {len(controllers)} controllers: "
            f"{spare or 'no'} more can fail.",
            Suggestion("Start the controllers that are down."),
        )


def _bootstrap_option(state: ClusterState) -> tuple[str, str]:
    return "--bootstrap-server", state.bootstrap


def _is_late(node: NodeState) -> bool:
    return bool(node.metadata_lag) and (node.caught_up_ms_ago or 0) > _METADATA_LATE_MS


def _partitions(state: ClusterState) -> Iterator[Finding]:
    offline, under_min = state.offline(), state.under_min_isr()
    if offline:
        yield Finding(
            Severity.BAD,
            f"Clients can't read or write {_joined(offline)}: no leader.",
            Suggestion(
                f"{_recovery_advice(state, offline)} To elect another replica and lose the newest records:",
                _election_command(state, "unclean"),
            ),
        )
    refusing = [name for name in under_min if name not in offline]
    if refusing:
        yield Finding(
            Severity.BAD,
            f"Producers with acks=all are refused by {_joined(refusing)}: fewer replicas in sync than "
            "min.insync.replicas.",
            Suggestion("Start the brokers that are down."),
        )
    lagging = state.lagging()
    if lagging:
        yield Finding(
            Severity.RISKY,
            f"Replicas on running brokers don't keep up with {_joined(lagging)}.",
            Suggestion(
                "They may be catching up after a start: check again later. If not, see the brokers' logs."
            ),
        )
    elsewhere = state.led_elsewhere()
    if elsewhere:
        yield Finding(
            Severity.UNTIDY,
            f"The preferred leader does not lead {_joined(elsewhere)}.",
            Suggestion(
                "The controller corrects this every few minutes. To do it now:",
                _election_command(state, "preferred"),
            ),
        )
    if state.moving:
        yield Finding(Severity.UNTIDY, f"Being moved to other brokers: {_joined(sorted(state.moving))}.")


def _recovery_advice(state: ClusterState, offline: Iterable[TopicPartition]) -> str:
    """Name the brokers that can lead without a loss: in-sync and eligible leader replicas (KIP-966)."""
    partitions = [state.partitions[name] for name in offline]
    holders = sorted({broker for each in partitions for broker in (*each.isr, *(each.elr or ()))})
    if not holders:
        return "Start the brokers that are down. None is known to have all records."
    return f"Start broker {' or '.join(map(str, holders))}, which has all records if its disk is intact."


def _election_command(state: ClusterState, kind: str) -> tuple[str, ...]:
    options = *_bootstrap_option(state), "--election-type", kind, "--all-topic-partitions"
    return "leader-election", *options


def _count(partitions: int) -> str:
    return "1 partition" if partitions == 1 else f"{partitions} partitions"


def _joined(partitions: Iterable[TopicPartition], most: int = 5) -> str:
    """Join names, like `orders-0, orders-1 and 3 more`."""
    listed = [str(name) for name in partitions]
    rest = len(listed) - most
    return ", ".join(listed) if rest <= 0 else f"{', '.join(listed[:most])} and {rest} more"
