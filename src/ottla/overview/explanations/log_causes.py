"""Explains stalls caused by a partition's log: no leader, a missing offset, or an open transaction."""

from ottla.client.core.admin.groups import GroupType
from ottla.client.core.consumer.deleted_records import reset_command
from ottla.overview.explanations.explanation import Explanation, command
from ottla.overview.explanations.group_facts import (
    GroupFacts,
    Partitions,
    describe_positions,
    group_explanation,
    suggest_topic_status,
)
from ottla.overview.explanations.rebalances import group_tool
from ottla.overview.explanations.transactions import explain_blocker
from ottla.overview.findings import Severity, Suggestion
from ottla.overview.groups import PartitionProgress
from ottla.overview.phrases import join_truncated, joined
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition


def explain_offline(facts: GroupFacts, names: Partitions) -> Explanation:
    answer = Text("It can't read {partitions}: no leader is responding.", partitions=join_truncated(names))
    severity = Severity.CRITICAL if facts.group.members else Severity.INFO
    return group_explanation(
        facts,
        "partition-offline",
        severity,
        answer,
        describe_positions(facts, names),
        suggest_topic_status(facts, names[0]),
    )


def explain_deleted(facts: GroupFacts, names: Partitions) -> Explanation:
    group = facts.group
    positions = [group.partitions[name] for name in names]
    start = Text(
        "{partition} now starts at offset {start}.", partition=str(names[0]), start=positions[0].start
    )
    evidence = [*describe_positions(facts, names), start]

    if group.listing.type is GroupType.SHARE:
        # This is a warning even without members, because no error will tell them when they start. For
        # the same reason, it fails the cluster's status: the application itself looks healthy.
        answer = Text(
            "It may have missed a job: at least {n} offset in {partitions} was deleted before the group "
            "finished it. It continues with the oldest record.|"
            "It may have missed jobs: at least {n} offsets in {partitions} were deleted before the group "
            "finished them. It continues with the oldest record.",
            n=sum(position.deleted for position in positions),
            partitions=join_truncated(names),
        )
        accept = Suggestion(
            Text(
                "Send the lost jobs again, and raise the topic's retention. This warning ends when the group "
                "finishes its next job in the partition, or when you stop the members and run:"
            ),
            reset_command(group.listing.id, facts.bootstrap),
        )
        explanation = group_explanation(facts, "records-deleted", Severity.WARNING, answer, evidence, accept)
        return explanation._replace(counts_for_cluster=group.has_lost_jobs)

    severity = Severity.WARNING if group.members else Severity.INFO
    answer = Text(
        "Records in {partitions} were deleted before the group read them. Ottla's consumers stop, "
        "unless auto.offset.reset is set. Other clients resume according to that setting.",
        partitions=join_truncated(names),
    )
    if all(position.deleted == 1 for position in positions):
        severity = Severity.INFO
        answer = Text(
            "One offset in {partitions} was deleted before the group read it. If producers use "
            "transactions, that was only a marker. Ottla's consumers stop, unless auto.offset.reset "
            "is set.",
            partitions=join_truncated(names),
        )

    skip = Suggestion(
        Text("To continue without the deleted records, stop the members and run:"),
        reset_command(group.listing.id, facts.bootstrap),
    )
    return group_explanation(facts, "records-deleted", severity, answer, evidence, skip)


def _to_earliest(facts: GroupFacts, name: TopicPartition) -> Suggestion:
    group = facts.group
    option = "--input-topic" if group.listing.type is GroupType.STREAMS else "--topic"
    scope = "--group", group.listing.id, option, f"{name.topic}:{name.partition}"
    return Suggestion(
        Text("To continue with the oldest record, stop the members and reset the offset. To preview that:"),
        command(group_tool(group), facts.bootstrap, "--reset-offsets", *scope, "--to-earliest", "--dry-run"),
    )


def explain_beyond_end(facts: GroupFacts, names: Partitions) -> Explanation:
    answer = Text(
        "Its offset is beyond the end of {partitions}: the log was truncated, or a wrong offset was "
        "committed. The group can miss new records.",
        partitions=join_truncated(names),
    )
    return group_explanation(
        facts,
        "offset-beyond-end",
        Severity.WARNING,
        answer,
        describe_positions(facts, names),
        _to_earliest(facts, names[0]),
    )


def waits_for_transaction(facts: GroupFacts, name: TopicPartition, progress: PartitionProgress) -> bool:
    """Return whether the group is at the last stable offset, or at the transaction marker before it."""
    if name not in facts.blockers or not progress.lag or progress.end is None:
        return False
    stable, blocker = facts.blockers[name]
    is_late = explain_blocker(blocker, facts.now_ms, facts.bootstrap).severity is not None
    return is_late and stable - 1 <= progress.end - progress.lag <= stable


def explain_blocked(facts: GroupFacts, names: Partitions) -> Explanation:
    why = explain_blocker(facts.blockers[names[0]][1], facts.now_ms, facts.bootstrap)
    assert why.severity is not None, "only a late transaction counts as blocking a group"
    answer = joined(
        Text("It has read {partitions} up to an open transaction.", partitions=join_truncated(names)),
        why.answer,
    )
    return group_explanation(
        facts,
        why.cause,
        min(why.severity, facts.pause_severity),
        answer,
        [*describe_positions(facts, names), *why.evidence],
        *why.suggestions,
    )
