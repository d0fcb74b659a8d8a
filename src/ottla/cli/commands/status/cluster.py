"""Formats a cluster's nodes, partitions and problems for `ottla status`."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any, Final

from ottla.cli.targets.hints import format_hint, with_config
from ottla.cli.terminal.output import (
    SEVERITY_STYLES,
    Screen,
    format_number,
    format_suggestion,
    styled,
    table,
)
from ottla.client.connecting.cluster import Cluster
from ottla.overview.cluster.diagnosis import diagnose
from ottla.overview.cluster.durability import BROKER_SETTING, TOPIC_SETTING, fetch_durability
from ottla.overview.cluster.findings import findings, unchecked
from ottla.overview.cluster.state import ClusterState, NodeState
from ottla.overview.dead_letters import DeadLetterTopics
from ottla.overview.findings import Finding, Suggestion, verdict_of
from ottla.overview.phrases import format_duration
from ottla.overview.tier_findings import fetch_tier_findings
from ottla.overview.tiering.copies import RemoteCopies

_COUNTING_S: Final = 4
_TITLES: Final = ("NODE", "ROLES", "ADDRESS", "STATE", "LEADS", "REPLICAS", "LAG", "METADATA LAG")


async def fetch(cluster: Cluster, copies: RemoteCopies, letters: DeadLetterTopics) -> ClusterState:
    state = await diagnose(cluster)
    return replace(
        state,
        dead_letters=tuple(await letters.findings(_COUNTING_S)),
        durability=await fetch_durability(cluster, state),
        tier_findings=await fetch_tier_findings(cluster, state, copies),
    )


def exit_code(state: ClusterState) -> int:
    return verdict_of(finding.severity for finding in findings(state)).value


def screen(state: ClusterState, *, has_other_problems: bool = False, config: str | None = None) -> Screen:
    """Return the cluster overview as lines of text. `config` is the path of the user's client properties."""
    topics = len({topic_partition.topic for topic_partition in state.partitions})
    partitions = len(state.partitions)
    size = f"{partitions} partition{'s' * (partitions != 1)} in {topics} topic{'s' * (topics != 1)}"
    lines: Screen = [styled(f"Cluster {state.id}", "bold", f": {size}")]
    lines += ["", table(_TITLES, [_row(state, node) for node in state.nodes])]
    lines += ["", _counts(state), *_power_cut(state, config), *_backup(state)]
    lines += [*unchecked_lines(unchecked(state)), ""]

    problems = findings(state)
    lines += finding_lines(problems)
    if not problems and not has_other_problems:
        is_complete = not unchecked(state)
        lines.append(styled("No problems found.", "green") if is_complete else "The remaining checks passed.")
    return lines


def finding_lines(found: Iterable[Finding]) -> Screen:
    lines: Screen = []
    for finding in found:
        lines.append(styled("! ", SEVERITY_STYLES[finding.severity], finding.what))
        lines += [f"  {format_hint(finding.suggestion)}"] if finding.suggestion else []
    return lines


def as_json(state: ClusterState) -> dict[str, Any]:
    return {
        "id": state.id,
        "nodes": [_node_json(state, node) for node in state.nodes],
        "partitions": {
            "count": len(state.partitions),
            "offline": [str(name) for name in state.offline()],
            "underReplicated": [str(name) for name in state.under_replicated()],
            "underMinIsr": [str(name) for name in state.under_min_isr()],
            "reassigning": [str(name) for name in sorted(state.moving)],
        },
        "survivesPowerCut": state.durability and state.durability.survives_power_cut,
        "backupAgeMs": state.backup and state.backup.age_ms,
        "notChecked": unchecked(state),
        "findings": [finding_json(finding) for finding in findings(state)],
    }


def _row(state: ClusterState, node: NodeState) -> tuple[str, ...]:
    condition: str = state.condition_of(node)
    if node.leads_quorum:
        condition += ", active controller"
    metadata = format_number(node.metadata_lag)
    broker_columns = ("", "", "")
    if "broker" in node.roles:
        lag = format_number(state.lag_of(node.id))
        broker_columns = (str(state.led_by(node.id)), str(state.replicas_at(node.id)), lag)
    return (str(node.id), ", ".join(node.roles), node.address, condition, *broker_columns, metadata)


def _counts(state: ClusterState) -> str:
    knows_minimums = all(name.topic in state.min_isr for name in state.under_replicated())
    below_minimum = len(state.under_min_isr()) if knows_minimums else "unknown"
    moving = len(state.moving) if state.has_active_controller else "unknown"
    return (
        f"Partitions offline: {len(state.offline())}, under-replicated: {len(state.under_replicated())}, "
        f"below min.insync.replicas: {below_minimum}, moving: {moving}"
    )


def unchecked_lines(names: Sequence[str]) -> list[str]:
    return [f"Not checked (missing permissions or data): {'; '.join(names)}."] if names else []


def _backup(state: ClusterState) -> list[str]:
    if state.backup is None:
        return []
    return [f"The latest restore point is {format_duration(state.backup.age_ms)} old."]


def _power_cut(state: ClusterState, config: str | None) -> list[str]:
    if state.durability is None:
        return ["Whether a power cut can lose records is unknown: some flush settings could not be read."]
    if state.durability.survives_power_cut:
        return ["Acknowledged records survive a power cut on all nodes."]

    if state.durability.unsynced_brokers:
        advice = "To fsync each write before it is acknowledged:"
        change = f"--entity-type brokers --entity-default --add-config {BROKER_SETTING}=1"
    else:
        topic, *others = state.durability.unsynced_topics
        advice = f"Topics that override {TOPIC_SETTING}: {1 + len(others)}. To reset the first:"
        change = f"--topic {topic} --delete-config {TOPIC_SETTING}"
    command = ("configs", "--bootstrap-server", state.bootstrap, "--alter", *change.split())
    return [
        "A power cut on all nodes can lose acknowledged records.",
        f"  {format_suggestion(Suggestion(advice, with_config(command, config)))}",
    ]


def _node_json(state: ClusterState, node: NodeState) -> dict[str, Any]:
    fields: dict[str, Any] = {
        "id": node.id,
        "roles": list(node.roles),
        "address": node.address,
        "rack": node.rack,
        "state": state.condition_of(node),
        "activeController": node.leads_quorum,
        "metadataLag": node.metadata_lag,
    }
    if "broker" in node.roles:
        fields |= {
            "leaders": state.led_by(node.id),
            "replicas": state.replicas_at(node.id),
            "lag": state.lag_of(node.id),
        }
    return fields


def finding_json(finding: Finding) -> dict[str, str]:
    return {
        "severity": finding.severity.name.lower(),
        "message": finding.what,
        "remedy": format_suggestion(finding.suggestion),
    }
