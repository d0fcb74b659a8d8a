"""Why does this group not advance? Each rule names one cause. A partition has only its first cause."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from ottla.client.core.admin.groups import GroupState, GroupType
from ottla.overview.explanations.explanation import Explanation, command, explain_command
from ottla.overview.explanations.movement import LONG_WATCH_MS, SHORT_WATCH_MS, Movement
from ottla.overview.explanations.rebalances import group_tool, is_rebalancing, members_command, state_of
from ottla.overview.explanations.transactions import Blocker, explain_blocker
from ottla.overview.findings import Severity, Suggestion
from ottla.overview.groups import GroupProgress, Progress
from ottla.overview.phrases import duration_text, joined, listed
from ottla.overview.text import Text
from ottla.protocol.ids import TopicPartition

LATE_MS: Final = 60_000
"""A record that has waited for a shorter time is no problem: Streams applications commit every 30 s."""
_SHOWN_PARTITIONS: Final = 5
Partitions = Sequence[TopicPartition]


@dataclass(frozen=True, slots=True)
class GroupFacts:
    """What is known about a group and its partitions."""

    group: GroupProgress
    now_ms: int
    bootstrap: str
    movement: Movement | None
    offline: frozenset[TopicPartition]
    missing_topics: Sequence[str]
    blockers: Mapping[TopicPartition, tuple[int, Blocker]]
    """The last stable offset of partitions with an open transaction, and that transaction."""
    refusing_shard: TopicPartition | None
    """The group's partition of `__consumer_offsets`, if it has too few replicas in sync."""

    def standstill_ms(self, name: TopicPartition) -> int:
        progress = self.group.partitions[name]
        return 0 if self.movement is None else self.movement.standstill_ms(name, progress, self.now_ms)


def explain_progress(facts: GroupFacts) -> list[Explanation]:
    """Return all causes for which a group does not advance, or else how it advances."""
    group = facts.group
    if group.error is not None:
        return [_undescribed(facts)]
    if group.members is None:
        return []
    found = list(_group_causes(facts))
    rest = dict(group.partitions)
    for applies, explain in _RULES:
        if names := [name for name, each in rest.items() if applies(facts, name, each)]:
            found.append(explain(facts, sorted(names, key=lambda name: -(rest[name].lag or 0))))
            for name in names:
                del rest[name]
    return found or [_advancing(facts)]


def _answer(
    facts: GroupFacts,
    cause: str,
    severity: Severity | None,
    answer: Text,
    evidence: Sequence[Text],
    *suggestions: Suggestion,
) -> Explanation:
    name = facts.group.listing.id
    question = Text("Why does the group {group} not advance?", group=name)
    if severity is None:
        question = Text("Does the group {group} advance?", group=name)
    return Explanation(cause, severity, question, answer, (*evidence, state_of(facts.group)), suggestions)


def _positions(facts: GroupFacts, names: Partitions) -> list[Text]:
    return [_position(name, facts.group.partitions[name]) for name in names[:_SHOWN_PARTITIONS]]


def _position(name: TopicPartition, progress: Progress) -> Text:
    text = Text(
        "{partition}: committed offset {committed}; end offset {end}.",
        partition=str(name),
        committed=Text("none") if progress.committed is None else progress.committed,
        end="?" if progress.end is None else progress.end,
    )
    if not progress.behind_ms:
        return text
    return joined(text, Text("The next record is {age} old.", age=duration_text(progress.behind_ms)))


def _see_members(facts: GroupFacts) -> Suggestion:
    return Suggestion(Text("To see the members:"), members_command(facts.group, facts.bootstrap))


def _watch(facts: GroupFacts) -> Suggestion:
    return Suggestion(
        Text("To watch the lag:"), command("groups", facts.bootstrap, facts.group.listing.id, "--watch")
    )


def _explain_partition(facts: GroupFacts, name: TopicPartition) -> Suggestion:
    return Suggestion(Text("To find out why:"), explain_command(facts.bootstrap, "partition", name))


def _undescribed(facts: GroupFacts) -> Explanation:
    error = Text("The coordinator answered: {error}", error=facts.group.error)
    explanation = _answer(
        facts,
        "not-described",
        Severity.UNTIDY,
        Text("That is unknown, because its coordinator did not describe the group."),
        [],
        Suggestion(Text("To see what is wrong:"), command("cluster", facts.bootstrap)),
    )
    return explanation._replace(evidence=(error,))


def _group_causes(facts: GroupFacts) -> Iterator[Explanation]:
    group = facts.group
    if facts.refusing_shard is not None and group.members:
        answer = Text(
            "It can't commit offsets or rebalance: {partition}, which stores the group, has fewer replicas "
            "in sync than min.insync.replicas.",
            partition=str(facts.refusing_shard),
        )
        yield _answer(
            facts,
            "commits-refused",
            Severity.BAD,
            answer,
            [],
            _explain_partition(facts, facts.refusing_shard),
        )
    if facts.missing_topics:
        answer = Text(
            "Members subscribe to topics that do not exist, or that you may not see: {topics}.",
            topics=listed(facts.missing_topics),
        )
        create = Suggestion(
            Text("Correct the name, or create the topic:"),
            command("topics", facts.bootstrap, "--create", "--topic", facts.missing_topics[0]),
        )
        severity = Severity.UNTIDY if group.partitions else Severity.BAD
        yield _answer(facts, "topic-missing", severity, answer, [], create)
    elif group.listing.state is GroupState.NOT_READY:
        answer = Text(
            "Its topics are not ready: one is missing, or topics that are joined differ in their number of "
            "partitions. The log of the application says which."
        )
        topics = Suggestion(Text("To see the topics:"), command("topics", facts.bootstrap))
        yield _answer(facts, "topics-not-ready", Severity.BAD, answer, [], topics)
    if is_rebalancing(group):
        yield _rebalancing(facts)


def _rebalancing(facts: GroupFacts) -> Explanation:
    group, last = facts.group, facts.group.listing.last_rebalance
    evidence = [
        Text(
            "{client} on {host} must still give up {partitions}.",
            client=each.name,
            host=each.host.lstrip("/"),
            partitions=listed(held),
        )
        for each in group.member_details
        if each.target is not None and (held := sorted(set(each.assignment) - set(each.target)))
    ][:_SHOWN_PARTITIONS]
    duration_ms = max(map(facts.standstill_ms, group.partitions), default=0)
    if last is not None:
        duration_ms = max(0, facts.now_ms - last.since_ms)
        evidence.append(Text("The rebalance began {age} ago.", age=duration_text(duration_ms)))
    answer = Text(
        "It is rebalancing. The coordinator waits for a busy member for up to its max.poll.interval.ms, "
        "and for one that has vanished until its session times out."
    )
    severity = Severity.BAD if duration_ms >= LATE_MS else Severity.UNTIDY
    return _answer(facts, "rebalancing", severity, answer, evidence, _see_members(facts))


def _offline(facts: GroupFacts, names: Partitions) -> Explanation:
    answer = Text("It can't read {partitions}: there is no leader that answers.", partitions=listed(names))
    severity = Severity.BAD if facts.group.members else Severity.UNTIDY
    return _answer(
        facts,
        "partition-offline",
        severity,
        answer,
        _positions(facts, names),
        _explain_partition(facts, names[0]),
    )


def _reset(facts: GroupFacts, name: TopicPartition, text: Text, *target: object) -> Suggestion:
    group = facts.group
    option = "--input-topic" if group.listing.type is GroupType.STREAMS else "--topic"
    scope = "--group", group.listing.id, option, f"{name.topic}:{name.partition}"
    return Suggestion(
        text, command(group_tool(group), facts.bootstrap, "--reset-offsets", *scope, *target, "--dry-run")
    )


def _to_earliest(facts: GroupFacts, name: TopicPartition) -> Suggestion:
    text = Text("To continue with the oldest record, stop the members and reset the offset. To preview that:")
    return _reset(facts, name, text, "--to-earliest")


def _deleted(facts: GroupFacts, names: Partitions) -> Explanation:
    answer = Text(
        "Records of {partitions} were deleted before the group read them. Consumers continue where "
        "auto.offset.reset says, and fail if it is none.",
        partitions=listed(names),
    )
    positions = [facts.group.partitions[name] for name in names]
    start = Text(
        "{partition} now starts at offset {start}.", partition=str(names[0]), start=positions[0].start
    )
    severity = Severity.RISKY if facts.group.members else Severity.UNTIDY
    if all(each.first - 1 == each.committed for each in positions):
        severity = Severity.UNTIDY
        answer = Text(
            "One offset of {partitions} was deleted before the group read it. If producers use transactions, "
            "that was only a marker. Consumers continue where auto.offset.reset says.",
            partitions=listed(names),
        )
    evidence = [*_positions(facts, names), start]
    if facts.group.listing.type is GroupType.SHARE:
        answer = Text(
            "Records of {partitions} were deleted before the group read them. It continues with the oldest "
            "record.",
            partitions=listed(names),
        )
        return _answer(facts, "records-deleted", severity, answer, evidence, _watch(facts))
    return _answer(facts, "records-deleted", severity, answer, evidence, _to_earliest(facts, names[0]))


def _beyond_end(facts: GroupFacts, names: Partitions) -> Explanation:
    answer = Text(
        "Its offset is beyond the end of {partitions}: the log was truncated, or a wrong offset was "
        "committed. The group can miss new records.",
        partitions=listed(names),
    )
    return _answer(
        facts,
        "offset-beyond-end",
        Severity.RISKY,
        answer,
        _positions(facts, names),
        _to_earliest(facts, names[0]),
    )


def _is_unread(facts: GroupFacts, name: TopicPartition, progress: Progress) -> bool:
    """Consumers that assign partitions themselves, as those of Flink do, commit without being members."""
    group, movement = facts.group, facts.movement
    has_moved = movement is not None and movement.last.processed > movement.first.processed
    commits = not group.listing.protocol_type and has_moved and facts.standstill_ms(name) < LONG_WATCH_MS
    return bool(progress.lag) and not group.members and not commits


def _without_members(facts: GroupFacts, names: Partitions) -> Explanation:
    answer = Text(
        "It has no members, and {n} record waits.|It has no members, and {n} records wait.",
        n=sum(facts.group.partitions[name].lag or 0 for name in names),
    )
    check = Suggestion(
        Text("Start its consumers. If they run, check that they can connect with their configuration:"),
        (
            "doctor",
            facts.bootstrap.partition(",")[0],
            "--group",
            facts.group.listing.id,
            "--topic",
            names[0].topic,
        ),
    )
    evidence = _positions(facts, names)
    if not facts.group.listing.protocol_type:
        evidence.append(Text("Consumers that assign partitions themselves can read without being members."))
    return _answer(facts, "no-members", Severity.UNTIDY, answer, evidence, check)


def _unowned(facts: GroupFacts, names: Partitions) -> Explanation:
    read = {name.topic for each in facts.group.member_details for name in each.assignment}
    if all(name.topic not in read for name in names):
        answer = Text(
            "No member reads {topics} any more, but the group still has offsets there.",
            topics=listed(sorted({name.topic for name in names})),
        )
        return _answer(
            facts, "topic-abandoned", Severity.UNTIDY, answer, _positions(facts, names), _see_members(facts)
        )
    names = [name for name in names if name.topic in read]
    answer = Text(
        "No member reads {partitions}. Members notice new partitions only after metadata.max.age.ms, "
        "and a custom assignor can leave partitions out.",
        partitions=listed(names),
    )
    restart = Suggestion(Text("Restart one member: that starts a rebalance."))
    return _answer(
        facts, "no-owner", Severity.RISKY, answer, _positions(facts, names), restart, _see_members(facts)
    )


def _waits_for_transaction(facts: GroupFacts, name: TopicPartition, progress: Progress) -> bool:
    """The group is at the last stable offset, or before the marker of the previous transaction."""
    if name not in facts.blockers or not progress.lag or progress.end is None:
        return False
    stable, blocker = facts.blockers[name]
    is_late = explain_blocker(blocker, facts.now_ms, facts.bootstrap).severity is not None
    return is_late and stable - 1 <= progress.end - progress.lag <= stable


def _blocked(facts: GroupFacts, names: Partitions) -> Explanation:
    why = explain_blocker(facts.blockers[names[0]][1], facts.now_ms, facts.bootstrap)
    answer = joined(
        Text("It has read {partitions} up to an open transaction.", partitions=listed(names)), why.answer
    )
    return _answer(
        facts, why.cause, why.severity, answer, [*_positions(facts, names), *why.evidence], *why.suggestions
    )


def is_stuck(movement: Movement | None, name: TopicPartition, progress: Progress, now_ms: int) -> bool:
    """Return whether a member has a partition, but has not moved past a record that is late."""
    if movement is None or not progress.readers:
        return False
    standstill_ms = movement.standstill_ms(name, progress, now_ms)
    waited_ms = max(standstill_ms, progress.behind_ms or 0)  # a timestamp can be in the future
    return standstill_ms >= movement.patience_ms and waited_ms >= LATE_MS


def _stands_still(facts: GroupFacts, name: TopicPartition, progress: Progress) -> bool:
    has_other_cause = facts.refusing_shard is not None or is_rebalancing(facts.group)
    return not has_other_cause and is_stuck(facts.movement, name, progress, facts.now_ms)


def _stuck(facts: GroupFacts, names: Partitions) -> Explanation:
    first = facts.group.partitions[names[0]]
    owner = first.readers[0]
    standstill_ms = min(map(facts.standstill_ms, names))
    severity = Severity.BAD if standstill_ms >= LONG_WATCH_MS else Severity.RISKY
    answer = Text(
        "The member {client} on {host} has {partition}, but commits nothing. It may fail on the next record "
        "again and again, wait for another system, commit rarely, or have stopped within its session "
        "timeout.",
        client=owner.name,
        host=owner.host.lstrip("/"),
        partition=str(names[0]),
    )
    where = "--topic", names[0].topic, "--partition", names[0].partition, "--offset", first.first
    show = Suggestion(
        Text("Read the log of that member. To see the next record:"),
        command("console-consumer", facts.bootstrap, *where, "--max-messages", 1),
    )
    evidence = [_standstill(facts, names), *_positions(facts, names)]
    return _answer(facts, "member-stuck", severity, answer, evidence, show)


def _standstill(facts: GroupFacts, names: Partitions) -> Text:
    return Text(
        "The offset of {partitions} has not moved for at least {duration}.",
        partitions=listed(names),
        duration=duration_text(min(map(facts.standstill_ms, names))),
    )


def _advancing(facts: GroupFacts) -> Explanation:
    group = facts.group
    lagging = sorted(
        (name for name, each in group.partitions.items() if each.lag),
        key=lambda name: -(group.partitions[name].lag or 0),
    )
    if lagging:
        return _behind(facts, lagging)
    uncommitted = [
        name
        for name, each in group.partitions.items()
        if each.committed is None and (each.end or 0) > each.first
    ]
    if uncommitted:
        answer = Text(
            "That is unknown: it has committed no offset for {partitions}. Its members have just started, "
            "never commit, or began at the end because auto.offset.reset is latest.",
            partitions=listed(uncommitted),
        )
        return _answer(facts, "no-commits", None, answer, _positions(facts, uncommitted), _watch(facts))
    return _answer(facts, "caught-up", None, Text("No record waits for it."), [], _watch(facts))


def _behind(facts: GroupFacts, lagging: Partitions) -> Explanation:
    group, movement = facts.group, facts.movement
    waiting = Text("{n} record waits.|{n} records wait.", n=group.lag or 0)
    evidence = _positions(facts, lagging)
    if movement is None or movement.last.processed == movement.first.processed:
        answer = joined(waiting, Text("No commit was seen yet. That is normal for up to a minute."))
        return _answer(facts, "waiting", None, answer, evidence, _watch(facts))
    duration_ms, processed, written = (
        last - first for first, last in zip(movement.first, movement.last, strict=True)
    )
    evidence.insert(
        0,
        Text(
            "In {duration} the group processed {processed} records, and {written} were written.",
            duration=duration_text(duration_ms),
            processed=processed,
            written=written,
        ),
    )
    if written <= processed or (group.behind_ms or 0) < LATE_MS:
        if resting := [name for name in lagging if facts.standstill_ms(name) >= SHORT_WATCH_MS]:
            answer = joined(waiting, _standstill(facts, resting), Text("That is normal for up to a minute."))
            return _answer(facts, "waiting", None, answer, evidence, _watch(facts))
        return _answer(facts, "advancing", None, joined(Text("Yes."), waiting), evidence, _watch(facts))
    can_grow = group.listing.type is GroupType.SHARE or len(group.member_details) < len(group.partitions)
    advice = (
        Text("Start more members, or make processing faster.")
        if can_grow
        else Text("More members would get no partition. Make processing faster, or add partitions.")
    )
    answer = joined(Text("It advances, but more slowly than producers write."), waiting)
    return _answer(facts, "too-slow", Severity.RISKY, answer, evidence, Suggestion(advice), _watch(facts))


_Condition = Callable[[GroupFacts, TopicPartition, Progress], bool]
_RULES: Final[Sequence[tuple[_Condition, Callable[[GroupFacts, Partitions], Explanation]]]] = (
    (lambda facts, name, _: name in facts.offline, _offline),
    (lambda _, __, at: at.committed is not None and at.committed < at.first, _deleted),
    (lambda _, __, at: at.end is not None and (at.committed or 0) > at.end, _beyond_end),
    (_is_unread, _without_members),
    (
        lambda facts, _, at: (
            facts.group.listing.state is GroupState.STABLE and not at.readers and bool(at.lag)
        ),
        _unowned,
    ),
    (_waits_for_transaction, _blocked),
    (_stands_still, _stuck),
)
