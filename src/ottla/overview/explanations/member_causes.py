"""Explains lag caused by a group's members: an empty group, unassigned partitions, a stuck member."""

from ottla.client.core.admin.groups import GroupType
from ottla.client.dead_letters.reader_entries import WaitReport
from ottla.overview.explanations.explanation import Explanation, command
from ottla.overview.explanations.group_facts import (
    GroupFacts,
    Partitions,
    describe_positions,
    group_explanation,
    suggest_listing_members,
    suggest_watching_lag,
)
from ottla.overview.explanations.movement import LONG_WATCH_MS
from ottla.overview.explanations.rebalances import is_rebalancing
from ottla.overview.findings import Severity, Suggestion
from ottla.overview.groups import PartitionProgress
from ottla.overview.phrases import format_duration, join_truncated
from ottla.overview.readers import NEEDS_DEAD_LETTERS, describe_wait, reader_of, wait_finding
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition


def is_unread(facts: GroupFacts, name: TopicPartition, progress: PartitionProgress) -> bool:
    """Return whether a partition is lagging while the group has no consumers.

    A group without members can still have consumers: those that use manual assignment, such as Flink's,
    commit offsets without joining.
    """
    group = facts.group
    movement = facts.movement
    has_moved = movement is not None and movement.last.processed > movement.first.processed
    commits = not group.listing.protocol_type and has_moved and facts.stalled_ms(name) < LONG_WATCH_MS
    return bool(progress.lag) and not group.members and not commits


def explain_no_members(facts: GroupFacts, names: Partitions) -> Explanation:
    answer = Text(
        "It has no members, and {n} record is waiting.|It has no members, and {n} records are waiting.",
        n=sum(facts.group.partitions[name].lag or 0 for name in names),
    )
    check = Suggestion(
        Text(
            "Start its consumers. If they are running, read their logs, and try `ottla status` with their "
            "settings."
        ),
    )

    kind, _, connector = reader_of(facts.group.listing).partition(":")
    if kind == "sink":
        text = Text(
            "If this is the group of the sink connector {connector}, check that the connector and its "
            "worker are running. A deleted connector leaves its group behind: delete the group if you "
            "don't need its offsets.",
            connector=connector,
        )
        check = Suggestion(text)

    evidence = describe_positions(facts, names)
    if not facts.group.listing.protocol_type:
        evidence.append(Text("Consumers that assign partitions themselves can read without being members."))
    return group_explanation(
        facts, "no-members", facts.pause_severity, answer, evidence, check, suggest_watching_lag(facts)
    )


def explain_unowned(facts: GroupFacts, names: Partitions) -> Explanation:
    read = {name.topic for member in facts.group.member_details for name in member.assignment}
    if all(name.topic not in read for name in names):
        answer = Text(
            "No member reads {topics} any more, but the group still has offsets there.",
            topics=join_truncated(sorted({name.topic for name in names})),
        )
        return group_explanation(
            facts,
            "topic-abandoned",
            Severity.INFO,
            answer,
            describe_positions(facts, names),
            suggest_listing_members(facts),
        )

    names = [name for name in names if name.topic in read]
    answer = Text(
        "No member reads {partitions}. Members notice new partitions only after metadata.max.age.ms, and a "
        "custom assignor can leave partitions unassigned.",
        partitions=join_truncated(names),
    )
    restart = Suggestion(Text("Restart one member: that starts a rebalance."))
    return group_explanation(
        facts,
        "no-owner",
        Severity.WARNING,
        answer,
        describe_positions(facts, names),
        restart,
        suggest_listing_members(facts),
    )


def is_stalled(facts: GroupFacts, name: TopicPartition, progress: PartitionProgress) -> bool:
    has_other_cause = facts.refusing_shard is not None or is_rebalancing(facts.group)
    return not has_other_cause and bool(progress.readers) and facts.is_stuck(name)


def is_held(facts: GroupFacts, name: TopicPartition, progress: PartitionProgress) -> bool:
    """Return whether a Streams repartition topic is stalled behind an earlier record that is stuck."""
    return _is_repartition(facts, name) and is_stalled(facts, name, progress) and bool(_holders(facts))


def _is_repartition(facts: GroupFacts, name: TopicPartition) -> bool:
    """Return whether a topic is named like one of this Streams application's repartition topics."""
    listing = facts.group.listing
    is_internal = listing.type is GroupType.STREAMS and name.topic.startswith(f"{listing.id}-")
    return is_internal and name.topic.endswith("-repartition")


def _holders(facts: GroupFacts) -> list[tuple[TopicPartition, int]]:
    """Return the positions of the records that are blocking the group.

    These are the records that the group reports as blocked, plus the next record in each stalled input
    partition.
    """
    partitions = facts.group.partitions
    waiting = (report.record for report in facts.group.waits)
    reported = [(record.partition, record.offset) for record in waiting if record.partition in partitions]
    return reported + [
        (name, progress.first)
        for name, progress in sorted(partitions.items())
        if not _is_repartition(facts, name) and is_stalled(facts, name, progress)
    ]


def explain_upstream_wait(facts: GroupFacts, names: Partitions) -> Explanation:
    holder, offset = _holders(facts)[0]
    answer = Text(
        "The steps that read {partitions} wait for offset {offset} of {holder}. Windows and joins after a "
        "repartition continue only when no older record can arrive.",
        partitions=join_truncated(names),
        offset=str(offset),
        holder=str(holder),
    )
    remedy = Suggestion(Text("They continue when that record is processed or skipped."))
    return group_explanation(
        facts, "held-by-input", Severity.WARNING, answer, describe_positions(facts, names), remedy
    )


def explain_stuck(facts: GroupFacts, names: Partitions) -> Explanation:
    first = facts.group.partitions[names[0]]
    owner = first.readers[0]
    standstill_ms = min(map(facts.stalled_ms, names))
    severity = Severity.CRITICAL if standstill_ms >= LONG_WATCH_MS else Severity.WARNING
    answer = Text(
        "The member {client} on {host} owns {partition}, but isn't committing offsets for it. It may be "
        "blocked at the next record, be busy with other partitions, commit rarely, or have stopped within "
        "its session timeout.",
        client=owner.name,
        host=owner.host.lstrip("/"),
        partition=str(names[0]),
    )

    where = "--topic", names[0].topic, "--partition", names[0].partition, "--offset", first.first
    show = Suggestion(
        Text("Read that member's log. To see the next record:"),
        command("console-consumer", facts.bootstrap, *where, "--max-messages", 1),
    )

    evidence = [describe_stall(facts, names), *describe_positions(facts, names)]
    if _is_repartition(facts, names[0]):
        evidence.append(
            Text(
                "After a repartition, windows also wait for open transactions in the inputs, and for "
                "results awaiting the idle timeout. The application's health check identifies that input "
                "partition."
            )
        )
    levers = () if facts.group.reader else (Suggestion(NEEDS_DEAD_LETTERS),)
    return group_explanation(facts, "member-stuck", severity, answer, evidence, show, *levers)


def explain_wait(facts: GroupFacts, report: WaitReport) -> Explanation:
    """Explain a record that the group itself reports as waiting."""
    severity, _, remedy = wait_finding(report, facts.bootstrap)
    assert remedy is not None, "wait_finding always suggests a remedy"
    names = [report.record.partition] if report.record.partition in facts.group.partitions else []
    cause = "consumer-stalled" if report.record.stalls_partition else "record-waits"
    return group_explanation(
        facts, cause, severity, describe_wait(report), describe_positions(facts, names), remedy
    )


def describe_stall(facts: GroupFacts, names: Partitions) -> Text:
    return Text(
        "The offset of {partitions} has not moved for at least {duration}.",
        partitions=join_truncated(names),
        duration=format_duration(min(map(facts.stalled_ms, names))),
    )
