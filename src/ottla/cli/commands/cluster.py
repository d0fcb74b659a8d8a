"""`ottla cluster`: show the state of a cluster and its problems."""

from typing import Any, Final

from ottla.cli.shared.overview.command import Overview, show, suggestion_text
from ottla.cli.shared.overview.options import OPTIONS
from ottla.cli.shared.overview.table import Colour, Paint, number_text, table
from ottla.client.cluster import Cluster
from ottla.overview.cluster.fetching import fetch_cluster
from ottla.overview.cluster.findings import findings
from ottla.overview.cluster.state import ClusterState, NodeState
from ottla.overview.findings import Finding, Severity

HELP: Final = f"""\
Show the nodes of a cluster with their roles, leaders and lag, and the problems of the cluster.

usage: ottla cluster [HOST:PORT] [OPTIONS]
       ottla cluster cluster-id | list-endpoints | api-versions | unregister | unregister-controller
                                                                as kafka-cluster does

{OPTIONS}
The exit code is 3 if clients are refused or one more failure could stop them, and 1 if no broker answers.
"""
_KAFKA_SUBCOMMANDS: Final = (
    "api-versions",
    "cluster-id",
    "list-endpoints",
    "unregister",
    "unregister-controller",
)
_TITLES: Final = ("NODE", "ROLES", "ADDRESS", "STATE", "LEADS", "REPLICAS", "LAG", "METADATA LAG")
_COLOURS: Final = {
    Severity.BAD: Colour.RED,
    Severity.RISKY: Colour.YELLOW,
    Severity.UNTIDY: Colour.CYAN,
}


def run(arguments: list[str]) -> int:
    if arguments and arguments[0] in _KAFKA_SUBCOMMANDS:
        from ottla.cli.kafka.cluster import main as cluster_tool

        return cluster_tool.run(arguments)

    return show(
        Overview("cluster", HELP, _fetch_state, screen, as_json, has_problems=_has_problems), arguments
    )


def _has_problems(state: ClusterState) -> bool:
    return any(finding.severity is not Severity.UNTIDY for finding in findings(state))


async def _fetch_state(cluster: Cluster, name: str | None) -> ClusterState:
    return await fetch_cluster(cluster)


def screen(state: ClusterState, paint: Paint) -> list[str]:
    """Return the lines of the overview."""
    topics = len({topic_partition.topic for topic_partition in state.partitions})
    lines = [
        f"Cluster {paint(state.id, Colour.BOLD)}: {len(state.partitions)} partitions of {topics} topics",
        "",
    ]
    lines += table(_TITLES, [_row(state, node) for node in state.nodes])
    lines += ["", _counts(state), ""]
    found = findings(state)
    for finding in found:
        lines.append(f"{paint('!', _COLOURS[finding.severity])} {finding.what}")
        lines += [f"  {suggestion_text(finding.suggestion)}"] if finding.suggestion else []
    if not found:
        lines.append(paint("No problems found.", Colour.GREEN))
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
            "moving": [str(name) for name in sorted(state.moving)],
        },
        "findings": [_finding_json(finding) for finding in findings(state)],
    }


def _row(state: ClusterState, node: NodeState) -> tuple[str, ...]:
    condition = "up" if node.alive else "down"
    if node.leads_quorum:
        condition += ", active controller"
    metadata = number_text(node.metadata_lag)
    of_broker = ("", "", "")
    if "broker" in node.roles:
        lag = number_text(state.lag_of(node.id))
        of_broker = (str(state.led_by(node.id)), str(state.replicas_at(node.id)), lag)
    return (str(node.id), ", ".join(node.roles), node.address, condition, *of_broker, metadata)


def _counts(state: ClusterState) -> str:
    return (
        f"Partitions offline: {len(state.offline())}, under-replicated: {len(state.under_replicated())}, "
        f"below min.insync.replicas: {len(state.under_min_isr())}, moving: {len(state.moving)}"
    )


def _node_json(state: ClusterState, node: NodeState) -> dict[str, Any]:
    found: dict[str, Any] = {
        "id": node.id,
        "roles": list(node.roles),
        "address": node.address,
        "rack": node.rack,
        "alive": node.alive,
        "activeController": node.leads_quorum,
        "metadataLag": node.metadata_lag,
    }
    if "broker" in node.roles:
        found |= {
            "leads": state.led_by(node.id),
            "replicas": state.replicas_at(node.id),
            "lag": state.lag_of(node.id),
        }
    return found


def _finding_json(finding: Finding) -> dict[str, str]:
    return {
        "severity": finding.severity.name.lower(),
        "what": finding.what,
        "help": suggestion_text(finding.suggestion),
    }
