"""Decides whether a node can be stopped without causing an outage for clients."""

from collections.abc import Iterable, Iterator
from typing import Literal, NamedTuple

from ottla.overview.cluster.state import SILENT_CONTROLLER_MS, ClusterState, NodeState
from ottla.overview.explanations.explanation import command
from ottla.overview.findings import Suggestion
from ottla.overview.phrases import join_truncated, join_with_and
from ottla.overview.text import Text


class StopBlocker(NamedTuple):
    """A reason why a node must not stop now."""

    cause: Literal["replicas", "space", "quorum", "permission"]
    what: str
    suggestion: Suggestion | None = None
    topics: tuple[str, ...] = ()
    is_permanent: bool = False
    """Whether the blocker would remain even if all nodes were running and in sync."""


def stop_blockers(state: ClusterState, node: NodeState) -> list[StopBlocker]:
    """Return the reasons why the node must not stop, or an empty list if it is safe to stop.

    Once the node is gone, each of its partitions must still have `min.insync.replicas` in-sync replicas, and
    a majority of the controllers must still be up to date. In addition, stopping the node must not cause a
    broker with a full disk to reject producers.
    """
    if state.is_quorum_hidden or any(name.topic not in state.min_isr for name in state.partitions):
        what = Text("The check needs Describe on the cluster, and DescribeConfigs on all topics.")
        return [StopBlocker("permission", what, is_permanent=True)]
    if not state.has_active_controller:
        what = Text("No controller is active, so no other node can take over.")
        is_running = node.alive or node.id in state.responding  # TLS listeners always fail the probe
        return [StopBlocker("quorum", what)] if is_running else []

    return [*_replica_blockers(state, node), *_space_blockers(state, node), *_quorum_blockers(state, node)]


def suggest_more_replicas(state: ClusterState, topics: Iterable[str]) -> Suggestion:
    """Suggest how to give the first of these topics a spare replica."""
    topic = min(topics)
    factor = state.min_isr[topic] + 1
    if factor > len(state.brokers):
        return Suggestion(
            Text("A topic needs more replicas than its min.insync.replicas. Add a broker first.")
        )
    options = ("--bootstrap-server", state.bootstrap, "--topic", topic, "--replication-factor", str(factor))
    return Suggestion(Text("To add replicas to {topic}:", topic=topic), ("rebalance", *options))


def _replica_blockers(state: ClusterState, node: NodeState) -> Iterator[StopBlocker]:
    # A broker that has just crashed stays in the ISR until its session expires.
    others = {broker.id for broker in state.brokers if broker.alive} - state.silent_brokers - {node.id}
    lost_leaders = {None, *(broker.id for broker in state.brokers if not broker.alive)}

    out_of_sync = set()
    without_spare = set()
    for name, partition in state.partitions.items():
        if node.id not in partition.isr or (partition.leader in lost_leaders and not node.alive):
            continue
        min_isr = state.min_isr[name.topic]
        if len(others.intersection(partition.isr)) < min(min_isr, len(partition.replicas) - 1):
            out_of_sync.add(name.topic)
        if not state.has_spare_replica(name):
            without_spare.add(name.topic)

    if topics := tuple(sorted(out_of_sync)):
        yield StopBlocker(
            "replicas",
            Text("Too few other replicas of {topics} are in sync.", topics=join_truncated(topics)),
            Suggestion(Text("To see what is wrong:"), ("status", state.bootstrap)),
            topics,
        )
    if topics := tuple(sorted(without_spare)):
        what = Text("Writes to {topics} need every replica.", topics=join_truncated(topics))
        yield StopBlocker("replicas", what, suggest_more_replicas(state, topics), topics, is_permanent=True)


def _space_blockers(state: ClusterState, node: NodeState) -> Iterator[StopBlocker]:
    """Yield a blocker if another broker is low on disk space.

    Leaders can continue without the broker that is low on space, but only as long as no broker is fenced.
    """
    short = {disk.broker for disk in state.disk_survey.disks if disk.is_low_on_space}
    if len(short) != 1 or node.id in short or node.is_fenced or not state.replicas_at(node.id):
        return

    (broker,) = short
    what = Text(
        "Broker {id} is low on disk space. If another broker stops, producers will be rejected.", id=broker
    )
    advice = Text(
        "Make room without a restart: enlarge its volume, or lower retention.ms or retention.bytes of its "
        "largest topics. To see their sizes:"
    )
    sizes = command("log-dirs", state.bootstrap, "--describe", "--broker-list", broker)
    yield StopBlocker("space", what, Suggestion(advice, sizes), is_permanent=True)


def _quorum_blockers(state: ClusterState, node: NodeState) -> Iterator[StopBlocker]:
    if "controller" not in node.roles:
        return

    majority = len(state.controllers) // 2 + 1
    others = [controller for controller in state.controllers if controller.id != node.id]
    behind = [controller.id for controller in others if not _is_up_to_date(controller)]
    if behind and len(others) - len(behind) < majority:
        yield StopBlocker(
            "quorum",
            Text(
                "The quorum would lose its majority. Down or behind: controller {ids}.",
                ids=join_with_and(behind),
            ),
        )
    if len(others) < majority:
        what = Text("A quorum of fewer than three controllers needs all of them.")
        yield StopBlocker("quorum", what, is_permanent=True)


def _is_up_to_date(controller: NodeState) -> bool:
    ago_ms = controller.caught_up_ms_ago
    was_caught_up_recently = ago_ms is not None and ago_ms <= SILENT_CONTROLLER_MS
    return controller.alive and (controller.metadata_lag == 0 or was_caught_up_recently)
