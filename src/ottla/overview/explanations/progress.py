"""Explains why a group isn't advancing, using one rule for each possible cause.

For each partition, only the first matching cause is reported.
"""

from collections.abc import Callable, Sequence
from typing import Final

from ottla.client.core.admin.groups import GroupState
from ottla.overview.explanations.explanation import Explanation
from ottla.overview.explanations.group_causes import explain_abandoned, explain_undescribed, group_causes
from ottla.overview.explanations.group_facts import GroupFacts, Partitions
from ottla.overview.explanations.log_causes import (
    explain_beyond_end,
    explain_blocked,
    explain_deleted,
    explain_offline,
    waits_for_transaction,
)
from ottla.overview.explanations.member_causes import (
    explain_no_members,
    explain_stuck,
    explain_unowned,
    explain_upstream_wait,
    explain_wait,
    is_held,
    is_stalled,
    is_unread,
)
from ottla.overview.explanations.pace import explain_pace, explain_unknown_lag
from ottla.overview.groups import PartitionProgress
from ottla.protocol.ids import TopicPartition


def explain_progress(facts: GroupFacts) -> list[Explanation]:
    """Return every reason why a group isn't advancing or, if there are none, explain its pace."""
    group = facts.group
    if group.is_forbidden:
        return [explain_unknown_lag(facts)]
    if group.error is not None:
        return [explain_undescribed(facts)]
    if group.members is None:
        return []
    if group.is_abandoned and not group.has_lost_jobs:  # a week's retention only deletes jobs after a week
        return [explain_abandoned(facts)]

    explanations = list(group_causes(facts))
    explanations += (explain_wait(facts, report) for report in group.waits)
    stalled = {report.record.partition for report in group.waits}
    rest = {name: progress for name, progress in group.partitions.items() if name not in stalled}

    for applies, explain in _RULES:
        if names := [name for name, progress in rest.items() if applies(facts, name, progress)]:
            explanations.append(explain(facts, sorted(names, key=lambda name: -(rest[name].lag or 0))))
            for name in names:
                del rest[name]
    return explanations or [explain_pace(facts)]


_Condition = Callable[[GroupFacts, TopicPartition, PartitionProgress], bool]
_RULES: Final[Sequence[tuple[_Condition, Callable[[GroupFacts, Partitions], Explanation]]]] = (
    (lambda facts, name, _: name in facts.offline, explain_offline),
    (lambda _, __, at: at.deleted > 0, explain_deleted),
    (lambda _, __, at: at.end is not None and (at.committed or 0) > at.end, explain_beyond_end),
    (is_unread, explain_no_members),
    (
        lambda facts, _, at: (
            facts.group.listing.state is GroupState.STABLE and not at.readers and bool(at.lag)
        ),
        explain_unowned,
    ),
    (waits_for_transaction, explain_blocked),
    (is_held, explain_upstream_wait),
    (is_stalled, explain_stuck),
)
