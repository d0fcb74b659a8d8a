"""Explains the pace of a group that isn't blocked: caught up, waiting to commit, or too slow."""

from ottla.client.core.admin.groups import GroupType
from ottla.overview.explanations.explanation import Explanation
from ottla.overview.explanations.group_facts import (
    GroupFacts,
    Partitions,
    describe_positions,
    group_explanation,
    suggest_watching_lag,
)
from ottla.overview.explanations.member_causes import describe_stall
from ottla.overview.explanations.movement import SHORT_WATCH_MS
from ottla.overview.findings import Severity, Suggestion
from ottla.overview.groups import LATE_MS
from ottla.overview.phrases import format_duration, join_truncated, joined
from ottla.overview.text import Text


def explain_pace(facts: GroupFacts) -> Explanation:
    group = facts.group
    lagging = sorted(
        (name for name, progress in group.partitions.items() if progress.lag),
        key=lambda name: -(group.partitions[name].lag or 0),
    )
    if lagging:
        return _behind(facts, lagging)

    uncommitted = [
        name
        for name, progress in group.partitions.items()
        if progress.committed is None and (progress.end or 0) > progress.first
    ]
    if uncommitted:
        answer = Text(
            "The cause is unknown: it hasn't committed an offset for {partitions}. Its members have just "
            "started, never commit, or started at the end because auto.offset.reset is latest.",
            partitions=join_truncated(uncommitted),
        )
        return group_explanation(
            facts,
            "no-commits",
            None,
            answer,
            describe_positions(facts, uncommitted),
            suggest_watching_lag(facts),
        )

    if not group.partitions or any(progress.end is None for progress in group.partitions.values()):
        return explain_unknown_lag(facts)
    return group_explanation(
        facts, "caught-up", None, Text("No records are waiting for it."), [], suggest_watching_lag(facts)
    )


def explain_unknown_lag(facts: GroupFacts) -> Explanation:
    answer = Text(
        "The cause is unknown: it has no offsets, you don't have Describe permission on its topics, or "
        "their leaders are unreachable from here."
    )
    # Coordinators omit the offsets in hidden topics, so an offset without an end means that a leader failed.
    positions = facts.group.partitions.values()
    is_unchecked = any(position.committed is not None and position.end is None for position in positions)
    severity = Severity.UNKNOWN if is_unchecked else None

    explanation = group_explanation(facts, "lag-unknown", severity, answer, [], suggest_watching_lag(facts))
    explanation = explanation._replace(counts_for_cluster=True)
    if facts.group.error is None:
        return explanation
    return explanation._replace(
        evidence=(Text("The coordinator responded: {error}", error=facts.group.error),)
    )


def _behind(facts: GroupFacts, lagging: Partitions) -> Explanation:
    group = facts.group
    movement = facts.movement
    waiting = Text("{n} record is waiting.|{n} records are waiting.", n=group.lag or 0)
    evidence = describe_positions(facts, lagging)
    if movement is None or movement.last.processed == movement.first.processed:
        answer = joined(waiting, Text("No commits seen yet. That is normal for up to a minute."))
        return group_explanation(facts, "waiting", None, answer, evidence, suggest_watching_lag(facts))

    duration_ms, processed, written = (
        last - first for first, last in zip(movement.first, movement.last, strict=True)
    )
    evidence.insert(
        0,
        Text(
            "In {duration} the group processed {processed} records, and {written} were written.",
            duration=format_duration(duration_ms),
            processed=processed,
            written=written,
        ),
    )

    if written <= processed or (group.behind_ms or 0) < LATE_MS:
        if resting := [name for name in lagging if facts.stalled_ms(name) >= SHORT_WATCH_MS]:
            answer = joined(
                waiting, describe_stall(facts, resting), Text("That is normal for up to a minute.")
            )
            return group_explanation(facts, "waiting", None, answer, evidence, suggest_watching_lag(facts))
        return group_explanation(
            facts, "advancing", None, joined(Text("Yes."), waiting), evidence, suggest_watching_lag(facts)
        )

    can_grow = group.listing.type is GroupType.SHARE or len(group.member_details) < len(group.partitions)
    advice = (
        Text("Start more members, or speed up processing.")
        if can_grow
        else Text("Additional members would sit idle. Make processing faster, or add partitions.")
    )
    answer = joined(Text("It is advancing, but not keeping up with producers."), waiting)
    return group_explanation(
        facts, "too-slow", Severity.WARNING, answer, evidence, Suggestion(advice), suggest_watching_lag(facts)
    )
