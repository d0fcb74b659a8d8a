"""Keeps reports on many groups short, by merging explanations that have the same cause."""

from collections.abc import Iterable, Mapping
from typing import Final

from ottla.overview.explanations.explanation import Explanation, command, sort_by_severity, status_command
from ottla.overview.findings import Severity, Suggestion
from ottla.overview.phrases import join_truncated
from ottla.overview.text import Text

_SHOWN_GROUPS: Final = 5
_COMMON: Final = {
    "abandoned": Text("They have had no members for more than a week."),
    "lag-unknown": Text("The cause is unknown, because leaders did not report their offsets."),
    "no-members": Text("They have no members."),
    "partition-offline": Text("Partitions that they read have no responding leader."),
    "commits-refused": Text(
        "They can't commit offsets, because __consumer_offsets has too few in-sync replicas."
    ),
}
"""Causes that often affect many groups at once, mapped to the combined answer."""


def merge_by_cause(by_group: Mapping[str, Iterable[Explanation]], bootstrap: str) -> list[Explanation]:
    """Return the explanations for all groups, merging those that share a common cause."""
    results: list[Explanation] = []
    shared: dict[str, dict[str, Explanation]] = {}
    for group, explanations in by_group.items():
        for explanation in explanations:
            if explanation.cause in _COMMON and explanation.severity is not None:
                shared.setdefault(explanation.cause, {})[group] = explanation
            else:
                results.append(explanation)

    for alike in shared.values():
        results += alike.values() if len(alike) == 1 else [_summary(alike, bootstrap)]
    return results


def _summary(alike: Mapping[str, Explanation], bootstrap: str) -> Explanation:
    groups = list(alike)
    worst = sort_by_severity(alike.values())[0]
    explain = Suggestion(Text("To explain one of them:"), status_command(bootstrap, "group", groups[0]))
    delete = Suggestion(Text("To preview their deletion:"), _preview_deletion(bootstrap))
    return Explanation(
        worst.cause,
        worst.severity,
        Text("Why are the groups {groups} not advancing?", groups=join_truncated(groups, most=3)),
        _COMMON[worst.cause],
        tuple(
            Text("{group}: {answer}", group=group, answer=alike[group].answer)
            for group in groups[:_SHOWN_GROUPS]
        ),
        (delete, explain) if worst.cause == "abandoned" else (explain,),
        counts_for_cluster=worst.counts_for_cluster,
    )


def explain_gap(gap: Text, bootstrap: str) -> Explanation:
    """Explain that some groups are missing from the answers."""
    return Explanation(
        "groups-missing",
        Severity.UNKNOWN,
        Text("Are all groups included?"),
        Text("No. Groups whose coordinator is not responding are missing from these results."),
        (gap,),
        (
            Suggestion(Text("To see what is wrong:"), command("status", bootstrap)),
            Suggestion(
                Text("Thousands of abandoned groups can make this check time out. To list them:"),
                _preview_deletion(bootstrap),
            ),
        ),
        counts_for_cluster=True,
    )


def _preview_deletion(bootstrap: str) -> tuple[str, ...]:
    return "groups", *command("delete", bootstrap, "--abandoned", "--dry-run")
