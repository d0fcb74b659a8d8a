"""Explains problems that stall a whole group: its coordinator, its topics, or a rebalance."""

from collections.abc import Iterator

from ottla.client.core.admin.groups import GroupState
from ottla.overview.explanations.explanation import Explanation, command
from ottla.overview.explanations.group_facts import (
    SHOWN_PARTITIONS,
    GroupFacts,
    describe_positions,
    group_explanation,
    suggest_listing_members,
    suggest_topic_status,
)
from ottla.overview.explanations.rebalances import is_rebalancing
from ottla.overview.findings import Severity, Suggestion
from ottla.overview.groups import LATE_MS
from ottla.overview.phrases import format_duration, join_truncated
from ottla.overview.text import Text


def explain_undescribed(facts: GroupFacts) -> Explanation:
    error = Text("The coordinator responded: {error}", error=facts.group.error)
    explanation = group_explanation(
        facts,
        "not-described",
        Severity.INFO,
        Text("The cause is unknown, because its coordinator did not describe the group."),
        [],
        Suggestion(Text("To see what is wrong:"), command("status", facts.bootstrap)),
    )
    return explanation._replace(evidence=(error,))


def explain_abandoned(facts: GroupFacts) -> Explanation:
    answer = Text("It has had no members for more than a week. Its offsets are kept, but raise no alerts.")
    name = facts.group.listing.id
    escape = ("--",) if name.startswith("-") else ()
    delete = Suggestion(
        Text("If it won't be used again, delete it:"),
        ("groups", *command("delete", facts.bootstrap, *escape, name)),
    )
    lagging = [name for name, progress in facts.group.partitions.items() if progress.lag]
    return group_explanation(
        facts, "abandoned", Severity.INFO, answer, describe_positions(facts, lagging), delete
    )


def group_causes(facts: GroupFacts) -> Iterator[Explanation]:
    group = facts.group
    if facts.refusing_shard is not None and group.members:
        answer = Text(
            "It can't commit offsets or rebalance: {partition}, which stores the group, has fewer in-sync "
            "replicas than min.insync.replicas.",
            partition=str(facts.refusing_shard),
        )
        yield group_explanation(
            facts,
            "commits-refused",
            Severity.CRITICAL,
            answer,
            [],
            suggest_topic_status(facts, facts.refusing_shard),
        )

    if facts.missing_topics:
        answer = Text(
            "Members subscribe to topics that do not exist: {topics}.",
            topics=join_truncated(facts.missing_topics),
        )
        create = Suggestion(
            Text("Correct the name, or create the topic:"),
            command("topics", facts.bootstrap, "--create", "--topic", facts.missing_topics[0]),
        )
        severity = Severity.INFO if group.partitions else Severity.CRITICAL
        yield group_explanation(facts, "topic-missing", severity, answer, [], create)
    elif group.listing.state is GroupState.NOT_READY:
        answer = Text(
            "Its topics are not ready: one is missing, or joined topics have different partition counts. "
            "The application log says which."
        )
        topics = Suggestion(Text("To see the topics:"), command("topics", facts.bootstrap))
        yield group_explanation(facts, "topics-not-ready", Severity.CRITICAL, answer, [], topics)

    if any(member.has_stopped for member in group.member_details):
        yield _stopped(facts)
    elif is_rebalancing(group):
        yield _rebalancing(facts)


def _stopped(facts: GroupFacts) -> Explanation:
    """Explain that a static member has stopped.

    Such a member keeps the group in the Reconciling state, even though no rebalance is in progress.
    """
    stopped = [member for member in facts.group.member_details if member.has_stopped]
    answer = Text(
        "Static members have shut down: {names}. They keep their partitions until they restart, or until "
        "their session times out.",
        names=join_truncated([member.instance_id or member.name for member in stopped]),
    )
    duration_ms = max(map(facts.stalled_ms, facts.group.partitions), default=0)
    severity = Severity.CRITICAL if duration_ms >= LATE_MS else facts.pause_severity
    return group_explanation(facts, "member-stopped", severity, answer, [], suggest_listing_members(facts))


def _rebalancing(facts: GroupFacts) -> Explanation:
    group = facts.group
    last = facts.group.listing.last_rebalance
    evidence = [
        Text(
            "{client} on {host} has yet to release {partitions}.",
            client=member.name,
            host=member.host.lstrip("/"),
            partitions=join_truncated(held),
        )
        for member in group.member_details
        if member.target is not None and (held := sorted(set(member.assignment) - set(member.target)))
    ][:SHOWN_PARTITIONS]

    duration_ms = max(map(facts.stalled_ms, group.partitions), default=0)
    if last is not None:
        duration_ms = max(0, facts.now_ms - last.since_ms)
        evidence.append(Text("The rebalance began {age} ago.", age=format_duration(duration_ms)))

    answer = Text(
        "It is rebalancing. The coordinator waits for a busy member for up to its max.poll.interval.ms, "
        "and for one that has vanished until its session times out."
    )
    severity = Severity.CRITICAL if duration_ms >= LATE_MS else facts.pause_severity
    return group_explanation(facts, "rebalancing", severity, answer, evidence, suggest_listing_members(facts))
