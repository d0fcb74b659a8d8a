"""Explains why partitions are offline or under-replicated, grouping those with the same causes."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ottla.overview.brokers import may_have_leader
from ottla.overview.explanations.elections import (
    broker_with_longest_log,
    suggest_longest_log_restart,
    suggest_unclean_election,
)
from ottla.overview.explanations.explanation import Explanation, command
from ottla.overview.explanations.replica_facts import ReplicaFacts
from ottla.overview.findings import Severity, Suggestion
from ottla.overview.phrases import join_truncated, join_with_or, joined
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition

_CANNOT_LEAD = ("broker-fenced", "broker-unlisted", "broker-unreachable", "disk-failed", "log-shortened")


class _Diagnosis(NamedTuple):
    state: str
    """One of `offline`, `leader-unreachable`, `leader-unknown`, `below-min-isr`, `at-min-isr`,
    `min-isr-unknown`, `under-replicated` or `reassigning`."""
    causes: tuple[tuple[int, str], ...]
    """The brokers whose replicas are missing, each paired with the reason."""
    complete: tuple[int, ...] = ()
    """For an offline partition, the brokers that have all committed records."""
    needs_election: bool = False
    """Whether the cluster reports that no complete replica can lead, although an incomplete one could."""
    to_release: int | None = None
    """If all replicas are withheld, the broker with the longest log."""


def explain_replicas(facts: ReplicaFacts, bootstrap: str) -> list[Explanation]:
    """Explain all unhealthy partitions."""
    alike: dict[_Diagnosis, list[TopicPartition]] = {}
    for name in sorted(facts.partitions, key=lambda name: (name.topic.startswith("__"), name)):
        alike.setdefault(_diagnose(facts, name), []).append(name)
    return [_explain(facts, diagnosis, names, bootstrap) for diagnosis, names in alike.items()]


def blames_only_fenced_brokers(explanation: Explanation) -> bool:
    """Return whether an explanation's only cause is that some replicas are on fenced brokers."""
    _, *reasons = explanation.cause.split("+")
    return reasons == ["broker-fenced"]


def is_under_min_isr(facts: ReplicaFacts, name: TopicPartition) -> bool:
    """Return whether an unhealthy partition has fewer in-sync replicas than `min.insync.replicas`."""
    return len(facts.partitions[name].isr) < _min_isr(facts, name)


def _diagnose(facts: ReplicaFacts, name: TopicPartition) -> _Diagnosis:
    partition = facts.partitions[name]
    reasons = {broker: _reason(facts, name, broker) for broker in sorted(partition.replicas)}
    failed = tuple(cause for cause in reasons.items() if cause[1] in _CANNOT_LEAD)

    if partition.leader < 0 and may_have_leader(partition):
        return _Diagnosis("leader-unknown", failed)
    if set(reasons.values()) == {"log-shortened"}:
        log_ends = {broker: facts.log_ends[broker, name] for broker in reasons}
        return _Diagnosis("offline", failed, to_release=broker_with_longest_log(log_ends))
    if partition.leader < 0:
        eligible = {*partition.isr, *facts.eligible.get(name, ())}
        complete = tuple(broker for broker in sorted(eligible) if reasons.get(broker) != "log-shortened")
        are_lost = all(reasons.get(broker) in ("broker-fenced", "disk-failed") for broker in complete)
        has_survivor = len(failed) < len(reasons)
        return _Diagnosis(
            "offline", failed, complete, needs_election=facts.has_controller and are_lost and has_survivor
        )
    if partition.leader not in facts.brokers.responding:
        return _Diagnosis("leader-unreachable", ((partition.leader, reasons[partition.leader]),))

    causes = tuple(cause for cause in reasons.items() if cause[0] not in partition.isr)
    spare = len(partition.isr) - _min_isr(facts, name)
    if spare >= 0 and all(reason == "being-added" for _, reason in causes):
        return _Diagnosis("reassigning", causes)
    if name.topic not in facts.configs:
        return _Diagnosis("min-isr-unknown", causes)
    if spare < 0:
        return _Diagnosis("below-min-isr", causes)
    return _Diagnosis("under-replicated" if spare else "at-min-isr", causes)


def _min_isr(facts: ReplicaFacts, name: TopicPartition) -> int:
    configured = int(facts.configs.get(name.topic, {}).get("min.insync.replicas") or 1)
    return min(configured, len(facts.partitions[name].replicas))


def _reason(facts: ReplicaFacts, name: TopicPartition, broker: int) -> str:
    """Return the most likely reason for a broker's replica to be out of sync."""
    if broker in facts.brokers.silent:
        return "broker-unreachable"
    if broker not in facts.brokers.responding:
        return "broker-fenced" if broker in facts.fenced else "broker-unlisted"
    if broker in facts.partitions[name].offline:
        return "log-shortened" if (broker, name) in facts.log_ends else "disk-failed"
    if name in facts.moving and broker in facts.moving[name].adding:
        return "being-added"
    return "throttled" if _is_throttled(facts, name) else "follower-behind"


def _is_throttled(facts: ReplicaFacts, name: TopicPartition) -> bool:
    configs = facts.configs.get(name.topic, {})
    replicas = ",".join(
        configs.get(f"{side}.replication.throttled.replicas") or "" for side in ("leader", "follower")
    )
    return any(
        replica.strip().partition(":")[0] in ("*", str(name.partition)) for replica in replicas.split(",")
    )


def _explain(
    facts: ReplicaFacts, diagnosis: _Diagnosis, names: Sequence[TopicPartition], bootstrap: str
) -> Explanation:
    severity, question, effect = _effect(diagnosis.state, join_truncated(names, most=3), len(names))
    if diagnosis.state == "leader-unreachable" and not facts.has_controller:
        severity = Severity.CRITICAL
        effect = Text("If it has failed, clients can't read or write.")

    causes = [_cause(broker, reason) for broker, reason in diagnosis.causes]
    suggestions = [_advice(facts, names[0], *cause, bootstrap) for cause in diagnosis.causes]
    if diagnosis.to_release is not None:
        suggestions = [suggest_longest_log_restart(names[0], diagnosis.to_release, bootstrap)]

    if not facts.has_controller:
        causes.append(
            Text("No active controller is responding, so leaders and in-sync replicas can't change.")
        )
        start = Text("Check that more than half of the controllers are running. To list them:")
        suggestions.insert(0, Suggestion(start, command("status", bootstrap)))
    if diagnosis.state == "offline":
        causes.append(_holders(diagnosis.complete))
        if diagnosis.needs_election:
            suggestions.append(suggest_unclean_election(names[0], bootstrap))

    return Explanation(
        "+".join((diagnosis.state, *sorted({reason for _, reason in diagnosis.causes}))),
        severity,
        question,
        joined(*causes, effect),
        tuple(_evidence(facts, diagnosis, names[0])),
        tuple(dict.fromkeys(suggestions)),
    )


def _effect(state: str, partitions: str, n: int) -> tuple[Severity, Text, Text]:
    if state == "offline":
        question = Text(
            "Why is {partitions} offline?|Why are {partitions} offline?", partitions=partitions, n=n
        )
        return Severity.CRITICAL, question, Text("Without a leader, clients can't read or write.")
    if state == "leader-unknown":
        return (
            Severity.UNKNOWN,
            Text("Why is the state of {partitions} unknown?", partitions=partitions),
            Text("The queried broker has lost its connection to the leader."),
        )
    if state == "leader-unreachable":
        return (
            Severity.UNKNOWN,
            Text("Why is the state of {partitions} unknown?", partitions=partitions),
            Text(
                "It is still the leader. If the controller does not hear from it either, another in-sync "
                "replica takes over after broker.session.timeout.ms."
            ),
        )

    question = Text(
        "Why is {partitions} under-replicated?|Why are {partitions} under-replicated?",
        partitions=partitions,
        n=n,
    )
    severity, effect = {
        "below-min-isr": (
            Severity.CRITICAL,
            Text(
                "Fewer replicas are in sync than min.insync.replicas, so producers with acks=all are "
                "rejected."
            ),
        ),
        "min-isr-unknown": (
            Severity.WARNING,
            Text("Whether writes are rejected depends on min.insync.replicas."),
        ),
        "at-min-isr": (Severity.WARNING, Text("One more failure will block writes.")),
    }.get(state, (Severity.INFO, Text("Clients can still read and write.")))
    return severity, question, effect


def _cause(broker: int, reason: str) -> Text:
    match reason:
        case "broker-fenced":
            return Text("Broker {id} is fenced: it is down, cut off, or its disk is hanging.", id=broker)
        case "broker-unlisted":
            return Text(
                "Broker {id} is not in the metadata: it may be fenced, or lack this listener.", id=broker
            )
        case "broker-unreachable":
            return Text("Broker {id} is unreachable from here.", id=broker)
        case "disk-failed":
            return Text(
                "The log directory that holds the replica on broker {id} has failed or is full.", id=broker
            )
        case "log-shortened":
            return Text("The log on broker {id} has lost records, so it must not lead.", id=broker)
        case "being-added":
            return Text("Broker {id} is still copying records, because of a reassignment.", id=broker)
        case "throttled":
            return Text("Broker {id} is behind, and the topic has a replication throttle.", id=broker)
    return Text("Broker {id} is running, but is catching up or can't fetch from the leader.", id=broker)


def _holders(complete: Sequence[int]) -> Text:
    if not complete:
        return Text("No replica is known to have all records.")
    return Text("Only broker {ids} can lead without losing records.", ids=join_with_or(complete))


def _advice(
    facts: ReplicaFacts, name: TopicPartition, broker: int, reason: str, bootstrap: str
) -> Suggestion:
    match reason:
        case "broker-unreachable" | "broker-unlisted":
            return Suggestion(
                Text(
                    "Check that broker {id} is running, and check its advertised.listeners and the "
                    "firewalls. To try again:",
                    id=broker,
                ),
                command("status", bootstrap),
            )
        case "broker-fenced":
            address = facts.addresses.get(broker)
            return Suggestion(
                Text("Start broker {id}, or read its log. To check whether it is back:", id=broker),
                command("status", bootstrap) if address is None else ("status", address),
            )
        case "disk-failed":
            return Suggestion(
                Text("Free or replace the disk, and restart broker {id}. To see its directories:", id=broker),
                command("log-dirs", bootstrap, "--describe", "--broker-list", broker),
            )
        case "log-shortened":
            return Suggestion(
                Text(
                    "Compare where the other logs end. An election picks the first one whose broker is "
                    "running, and loses only the records that are missing from that log."
                )
            )
        case "being-added":
            return Suggestion(
                Text("Wait. To list the reassignments:"), command("reassign-partitions", bootstrap, "--list")
            )
        case "throttled":
            return Suggestion(
                Text("Raise or remove the throttle. To see the brokers' rates:"),
                command("configs", bootstrap, "--describe", "--entity-type", "brokers"),
            )
    return Suggestion(
        Text(
            "If its lag does not shrink, check the log, disk and network of broker {id}. To watch the lag:",
            id=broker,
        ),
        command("status", bootstrap, "--watch"),
    )


def _evidence(facts: ReplicaFacts, diagnosis: _Diagnosis, name: TopicPartition) -> Iterator[Text]:
    partition = facts.partitions[name]
    yield describe_replicas(name, partition.leader, partition.replicas, partition.isr)
    if name.topic in facts.configs:
        yield Text(
            "min.insync.replicas for {topic} is {count}.", topic=name.topic, count=_min_isr(facts, name)
        )
    else:
        yield Text("min.insync.replicas is unknown: you don't have permission to see the configuration.")

    for broker, reason in diagnosis.causes:
        address = facts.addresses.get(broker, "?")
        if reason == "broker-fenced":
            yield Text("The controller has fenced broker {id} ({address}).", id=broker, address=address)
        elif reason == "broker-unreachable":
            yield Text("Broker {id} ({address}) did not respond within 2 s.", id=broker, address=address)
        elif paths := facts.failed_directories.get(broker):
            yield Text("Broker {id} reports that {paths} is offline.", id=broker, paths=", ".join(paths))

    for broker in partition.replicas:
        if (broker, name) in facts.log_ends:
            yield Text(
                "The log of {partition} on broker {id} ends at offset {end}.",
                partition=str(name),
                id=broker,
                end=facts.log_ends[broker, name],
            )


def describe_replicas(name: TopicPartition, leader: int, replicas: Sequence[int], isr: Sequence[int]) -> Text:
    """Describe a partition's leader, replicas and ISR, for use as evidence."""
    return Text(
        "{partition}: leader {leader}; replicas {replicas}; in sync {isr}.",
        partition=str(name),
        leader=Text("none") if leader < 0 else leader,
        replicas=", ".join(map(str, replicas)),
        isr=", ".join(map(str, isr)) or Text("none"),
    )
