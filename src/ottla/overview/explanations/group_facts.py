"""The facts about a possibly stalled group, and helpers that all of its explanations share."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from ottla.overview.explanations.explanation import Explanation, command, status_command
from ottla.overview.explanations.movement import Movement
from ottla.overview.explanations.rebalances import describe_group_state, members_command
from ottla.overview.explanations.transactions import Blocker
from ottla.overview.findings import Severity, Suggestion
from ottla.overview.groups import GroupProgress, PartitionProgress
from ottla.overview.phrases import format_duration, joined
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition

SHOWN_PARTITIONS: Final = 5
Partitions = Sequence[TopicPartition]


@dataclass(frozen=True, slots=True)
class GroupFacts:
    """The observations that a group's explanations are based on."""

    group: GroupProgress
    now_ms: int
    bootstrap: str
    movement: Movement | None
    offline: frozenset[TopicPartition]
    missing_topics: Sequence[str]
    blockers: Mapping[TopicPartition, tuple[int, Blocker]]
    """For each partition with an open transaction, the last stable offset and the transaction that is holding
    it back."""
    refusing_shard: TopicPartition | None
    """The `__consumer_offsets` partition that stores the group, if it has too few in-sync replicas."""

    def stalled_ms(self, name: TopicPartition) -> int:
        progress = self.group.partitions[name]
        return 0 if self.movement is None else self.movement.stalled_ms(name, progress, self.now_ms)

    def is_stuck(self, name: TopicPartition) -> bool:
        progress = self.group.partitions[name]
        return self.movement is not None and self.movement.is_stuck(name, progress, self.now_ms)

    @property
    def pause_severity(self) -> Severity:
        """The severity of a state that is normal for a short time, such as a rebalance or a restart."""
        return Severity.WARNING if any(map(self.is_stuck, self.group.partitions)) else Severity.INFO


def group_explanation(
    facts: GroupFacts,
    cause: str,
    severity: Severity | None,
    answer: Text,
    evidence: Sequence[Text],
    *suggestions: Suggestion,
) -> Explanation:
    name = facts.group.listing.id
    question = Text("Why is the group {group} not advancing?", group=name)
    if severity is None:
        question = Text("Is the group {group} advancing?", group=name)
    return Explanation(
        cause, severity, question, answer, (*evidence, describe_group_state(facts.group)), suggestions
    )


def describe_positions(facts: GroupFacts, names: Partitions) -> list[Text]:
    return [_position(name, facts.group.partitions[name]) for name in names[:SHOWN_PARTITIONS]]


def _position(name: TopicPartition, progress: PartitionProgress) -> Text:
    text = Text(
        "{partition}: committed offset {committed}; end offset {end}.",
        partition=str(name),
        committed=Text("none") if progress.committed is None else progress.committed,
        end="?" if progress.end is None else progress.end,
    )
    if progress.may_be_marker:
        return joined(
            text, Text("You don't have permission to read this offset. It may just be a transaction marker.")
        )
    if not progress.behind_ms:
        return text
    return joined(text, Text("The next record is {age} old.", age=format_duration(progress.behind_ms)))


def suggest_listing_members(facts: GroupFacts) -> Suggestion:
    return Suggestion(Text("To see the members:"), members_command(facts.group, facts.bootstrap))


def suggest_watching_lag(facts: GroupFacts) -> Suggestion:
    return Suggestion(
        Text("To watch the lag:"), command("groups", facts.bootstrap, facts.group.listing.id, "--watch")
    )


def suggest_topic_status(facts: GroupFacts, name: TopicPartition) -> Suggestion:
    return Suggestion(Text("To find out why:"), status_command(facts.bootstrap, "topic", name.topic))
