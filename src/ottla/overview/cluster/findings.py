"""Finds a cluster's problems, and suggests how to fix them.

A node that doesn't respond isn't necessarily down. For that reason, any advice that could lose data must be
based on the controller's own report.
"""

from collections.abc import Iterator

from ottla.overview import disks
from ottla.overview.cluster.damage import damage_findings
from ottla.overview.cluster.high_watermarks import WATCH_S
from ottla.overview.cluster.offline import offline_findings
from ottla.overview.cluster.setup import setup_findings
from ottla.overview.cluster.state import ClusterState, NodeState, Writes
from ottla.overview.cluster.stopping import suggest_more_replicas
from ottla.overview.cluster.unchosen_retention import unchosen_retention_findings
from ottla.overview.explanations.elections import suggest_preferred_election
from ottla.overview.explanations.explanation import command, status_command
from ottla.overview.findings import Finding, Severity, Suggestion
from ottla.overview.phrases import format_duration, join_truncated, join_with_and
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC

_METADATA_LATE_MS = 10_000
_ADVISED_REPLICAS = 3
_NAMED_TOPICS_MAX = 5


def findings(state: ClusterState) -> list[Finding]:
    """Return a cluster's problems, most severe first."""
    problems = [*_nodes(state), *_cut_off_brokers(state), *_controllers(state), *_partitions(state)]
    problems += [
        *_disks(state.disk_survey),
        *damage_findings(state),
        *_writes(state, state.writes),
        *setup_findings(state),
        *_topics(state),
        *_unreplicated_topics(state),
        *_backup(state),
        *unchosen_retention_findings(state),
    ]
    problems += _unreachable_brokers(state)
    problems += [*state.tier_findings, *_remote_log_metadata(state), *state.dead_letters]
    return sorted(problems, key=lambda finding: finding.severity)


def topic_findings(state: ClusterState, topic: str) -> list[Finding]:
    """Return a topic's problems that don't show up in its metadata, such as full disks or damage."""
    names = {name for name in state.partitions if name.topic == topic}
    brokers = {broker for name in names for broker in state.partitions[name].replicas}

    survey = disks.DiskSurvey(
        disks=[disk for disk in state.disk_survey.disks if not names.isdisjoint(disk.sizes)],
        silent=sorted(brokers.intersection(state.disk_survey.silent)),
    )
    writes = Writes(
        hanging=sorted(names.intersection(state.writes.hanging)),
        unknown=sorted(names.intersection(state.writes.unknown)),
    )

    problems = [*_disks(survey), *damage_findings(state, topic), *_writes(state, writes)]
    return sorted(problems, key=lambda finding: finding.severity)


def unchecked(state: ClusterState) -> list[Text]:
    """List the checks that were skipped because of missing permissions or missing broker data."""
    names = []
    if state.is_quorum_hidden:
        names.append(Text("the controllers"))
    if state.disk_survey.lacks_data:
        names.append(Text("the disks"))
    if not all(state.setup.settings.values()):
        names.append(Text("the brokers' settings"))
    if state.setup.has_hidden_topics:
        names.append(Text("hidden topics such as __consumer_offsets"))
    if topics := sorted({name.topic for name in state.partitions} - state.min_isr.keys()):
        names.append(Text("min.insync.replicas of {topics}", topics=join_truncated(topics)))
    return names


def _disks(survey: disks.DiskSurvey) -> Iterator[Finding]:
    yield from disks.findings(survey.disks)
    for broker in survey.silent:
        problem = Text("Broker {id} did not report the state of its disks in time.", id=broker)
        yield Finding(
            Severity.UNKNOWN, problem, Suggestion(Text("If this persists, check its disks and its log."))
        )


def _writes(state: ClusterState, writes: Writes) -> Iterator[Finding]:
    if names := writes.hanging:
        brokers = sorted({broker for name in names for broker in state.partitions[name].replicas})
        yield Finding(
            Severity.CRITICAL,
            Text(
                "Records in {partitions} have waited for replication or fsync for more than {seconds} s.",
                partitions=join_truncated(names),
                seconds=WATCH_S,
            ),
            Suggestion(
                Text("Check the disks, the network and the logs of broker {ids}.", ids=join_with_and(brokers))
            ),
        )
    if names := writes.unknown:
        yield Finding(
            Severity.UNKNOWN,
            Text("No leader has reported the offsets of {partitions}.", partitions=join_truncated(names)),
            Suggestion(
                Text(
                    "If this persists, check the network between the brokers, and their advertised.listeners."
                )
            ),
        )


def _backup(state: ClusterState) -> Iterator[Finding]:
    if state.backup and state.backup.is_replaced:
        problem = Text("This cluster has been replaced by a cluster that was restored from its backup.")
        yield Finding(
            Severity.CRITICAL, problem, Suggestion(Text("Stop its nodes, so that no client writes here."))
        )
        return

    advice = Suggestion(Text("Check that the backup is running, and read its log."))
    if state.backup_error:
        problem = Text("The age of the backup is unknown. {error}", error=state.backup_error)
        yield Finding(Severity.UNKNOWN, problem, advice)
    if state.backup and state.backup.age_ms > state.backup.age_max_ms:
        age = format_duration(state.backup.age_ms)
        yield Finding(
            Severity.INFO, Text("The backup has not created a restore point for {age}.", age=age), advice
        )
    if state.backup and state.backup.omissions:
        yield Finding(
            Severity.INFO, Text("The latest restore point is incomplete or may be unreliable."), advice
        )


def _nodes(state: ClusterState) -> Iterator[Finding]:
    for node in state.nodes:
        if node.is_fenced:
            lost = state.replicas_at(node.id)
            yield Finding(
                Severity.WARNING if lost else Severity.INFO,
                Text(
                    "Broker {id} ({address}) is fenced, so its replicas of {partitions} are offline.",
                    id=node.id,
                    address=node.address,
                    partitions=Text("{n} partition|{n} partitions", n=lost),
                ),
                _unfencing(state, node),
            )
        elif node.alive and _is_late(node):
            seconds = (node.caught_up_ms_ago or 0) // 1000
            yield Finding(
                Severity.WARNING,
                Text(
                    "Node {id} ({address}) is {lag} metadata records behind, and has been lagging for "
                    "{seconds} s.",
                    id=node.id,
                    address=node.address,
                    lag=node.metadata_lag,
                    seconds=seconds,
                ),
                Suggestion(Text("It is down or can't reach the active controller: see its log.")),
            )


def _unfencing(state: ClusterState, node: NodeState) -> Suggestion:
    advice = Text("Start it. If it is running, check its disks and its connection to the controllers.")
    if state.lacks_controller:
        return Suggestion(advice)
    command = "decommission", str(node.id), *_bootstrap_option(state)
    return Suggestion(advice, command, condition=Text("If it will never come back"))


def _unreachable_brokers(state: ClusterState) -> Iterator[Finding]:
    names = [f"{node.id} ({node.address})" for node in state.brokers if node.id in state.silent_brokers]
    if names:
        yield Finding(
            Severity.UNKNOWN,
            Text("Unreachable from here, but not fenced: broker {names}.", names=join_with_and(names)),
            Suggestion(
                Text(
                    "Such a broker may still serve other clients, so do not stop it. Check that it is "
                    "running, and check advertised.listeners, its certificate and the firewalls."
                )
            ),
        )


def _cut_off_brokers(state: ClusterState) -> Iterator[Finding]:
    """Find brokers that appear to be cut off from their followers.

    Such a broker keeps its partitions, because it can still reach the controller.
    """
    advice = Text(
        "If this persists, check its network and its log. Stopping it can lose records with acks=1, and "
        "take partitions offline."
    )
    for node in state.brokers:
        if state.has_lost_all_followers(node.id):
            problem = Text(
                "No other broker is keeping up with broker {id} ({address}). It may be cut off.",
                id=node.id,
                address=node.address,
            )
            yield Finding(Severity.WARNING, problem, Suggestion(advice))


def _controllers(state: ClusterState) -> Iterator[Finding]:
    controllers = state.controllers
    missing = [node for node in controllers if _is_missing(state, node)]
    names = join_with_and(f"{node.id} ({node.address})" for node in missing) if missing else ""

    if state.lacks_controller:
        advice = Text(
            "Check that more than half of the controllers are running, and that the brokers can reach them."
        )
        if missing:
            advice = Text("{advice} These can't be checked from here: {names}.", advice=advice, names=names)
        yield Finding(
            Severity.CRITICAL,
            Text(
                "No active controller is responding through the reachable brokers. Without it, topics and "
                "leaders can't change, and the state shown here may be outdated."
            ),
            Suggestion(advice),
        )
    elif missing:
        majority = len(controllers) // 2 + 1
        spare = max(0, len(controllers) - len(missing) - majority)
        yield Finding(
            Severity.INFO if spare else Severity.WARNING,
            Text(
                "Out of quorum: controller {names}. The cluster needs {majority} of its {all} controllers: "
                "{margin}",
                names=names,
                majority=majority,
                all=len(controllers),
                margin=Text("{n} more can fail.", n=spare) if spare else Text("no more can fail."),
            ),
            Suggestion(
                Text("Start these controllers. If they are running, check their network and their logs.")
            ),
        )
    elif len(controllers) == 2:
        yield Finding(
            Severity.WARNING,
            Text("Only two controllers are voters, and the cluster needs both."),
            Suggestion(Text("Start a third, and make it a voter with add-controller.")),
        )


def _is_missing(state: ClusterState, controller: NodeState) -> bool:
    """Return whether a voter is missing, according to the quorum's own report if there is one.

    Being fenced as a broker doesn't stop a node from voting.
    """
    return state.condition_of(controller) != "up" if state.lacks_controller else controller.is_out_of_quorum


def _bootstrap_option(state: ClusterState) -> tuple[str, str]:
    return "--bootstrap-server", state.bootstrap


def _is_late(node: NodeState) -> bool:
    return bool(node.metadata_lag) and (node.caught_up_ms_ago or 0) > _METADATA_LATE_MS


def _partitions(state: ClusterState) -> Iterator[Finding]:
    offline = state.offline()
    under_min = state.under_min_isr()
    yield from offline_findings(state)

    refusing = [name for name in under_min if name not in offline]
    if refusing:
        yield Finding(
            Severity.CRITICAL,
            Text(
                "Producers with acks=all are rejected by {partitions}: fewer replicas in sync than "
                "min.insync.replicas.",
                partitions=join_truncated(refusing),
            ),
            _more_in_sync(state, refusing[0]),
        )

    lagging = state.lagging()
    if lagging:
        yield Finding(
            Severity.WARNING,
            Text(
                "Replicas on unfenced brokers aren't keeping up with {partitions}.",
                partitions=join_truncated(lagging),
            ),
            Suggestion(
                Text(
                    "They may be catching up after a restart: check again later. If not, see the brokers' "
                    "logs."
                )
            ),
        )

    elsewhere = state.with_non_preferred_leader()
    if elsewhere:
        yield Finding(
            Severity.INFO,
            Text("The preferred leader is not leading {partitions}.", partitions=join_truncated(elsewhere)),
            suggest_preferred_election(elsewhere[0], state.bootstrap),
        )

    if state.moving:
        yield Finding(
            Severity.INFO,
            Text(
                "Being moved to other brokers: {partitions}.", partitions=join_truncated(sorted(state.moving))
            ),
        )


def _topics(state: ClusterState) -> Iterator[Finding]:
    """Find replicated topics that would nevertheless reject writes if one of their brokers stopped."""
    topics = {
        name.topic
        for name, partition in state.partitions.items()
        if len(partition.replicas) > 1 and name.topic in state.min_isr and not state.has_spare_replica(name)
    }
    if topics:
        yield Finding(
            Severity.WARNING,
            Text(
                "Stopping one broker blocks writes to {topics}: min.insync.replicas requires every replica.",
                topics=join_truncated(sorted(topics)),
            ),
            suggest_more_replicas(state, topics),
        )


def _unreplicated_topics(state: ClusterState) -> Iterator[Finding]:
    """Find topics that have a single replica, such as those created before the other brokers were added.

    They are only reported if there are enough brokers to add more replicas.
    """
    names = [name for name, partition in state.partitions.items() if len(partition.replicas) == 1]
    topics = sorted({name.topic for name in names} - {REMOTE_LOG_METADATA_TOPIC})
    factor = min(_ADVISED_REPLICAS, len(state.brokers) - len(state.fenced))
    lacks_broker = any(state.replicas_at(broker) for broker in state.fenced)  # if so, `factor` is too low
    if not topics or factor < 2 or lacks_broker or state.offline():
        return

    problem = Text(
        "A single broker failure would take partitions of {topics} offline: they have only one replica.",
        topics=join_truncated(topics, most=_NAMED_TOPICS_MAX),
    )
    options = [word for topic in topics[:_NAMED_TOPICS_MAX] for word in ("--topic", topic)]
    rebalance = command("rebalance", state.bootstrap, *options, "--replication-factor", factor)
    yield Finding(Severity.INFO, problem, Suggestion(Text("To add replicas:"), rebalance))


def _remote_log_metadata(state: ClusterState) -> Iterator[Finding]:
    """Warn if the remote log metadata topic has too few replicas.

    This happens when brokers are added after the topic was created.
    """
    topic = REMOTE_LOG_METADATA_TOPIC
    factor = min(_ADVISED_REPLICAS, len(state.brokers))
    if any(
        name.topic == topic and len(partition.replicas) < factor
        for name, partition in state.partitions.items()
    ):
        options = *_bootstrap_option(state), "--topic", topic, "--replication-factor", str(factor)
        yield Finding(
            Severity.WARNING,
            Text("{topic} has too few replicas. Without it, all tiered history is lost.", topic=topic),
            Suggestion(Text("To add replicas to {topic}:", topic=topic), ("rebalance", *options)),
        )


def _more_in_sync(state: ClusterState, partition: TopicPartition) -> Suggestion:
    if not state.fenced:
        return Suggestion(
            Text("No broker is fenced. To find the cause:"),
            status_command(state.bootstrap, "topic", partition.topic),
        )
    return Suggestion(Text("Start or repair the fenced brokers."))
