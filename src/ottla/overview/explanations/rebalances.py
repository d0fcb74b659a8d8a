"""Explains why a group rebalanced, using the last ten reasons that Ottla's coordinators record."""

import asyncio
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupState, GroupType, LastRebalance
from ottla.client.core.call import Call, Node
from ottla.overview.brokers import call_or_none
from ottla.overview.explanations.explanation import Explanation, command
from ottla.overview.findings import Severity, Suggestion
from ottla.overview.groups import GroupProgress
from ottla.overview.phrases import format_duration
from ottla.overview.text import Text
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.list_groups_response import ListGroupsResponse

RECENT_MS: Final = 600_000
_OFTEN: Final = 3
"""Losing this many members within RECENT_MS is treated as a problem."""
_RETURN_MS: Final = 300_000
"""If a member joins this soon after one was lost, it is assumed to be the same member returning."""
History = Sequence[LastRebalance]
"""A group's rebalances, newest first."""


class _Cause(NamedTuple):
    name: str
    pattern: str
    """A regular expression that matches the reason reported by the coordinator."""
    answer: Text
    advice: Text | None = None
    is_failure: bool = False


_JOINED: Final = _Cause("member-joined", "Adding new member|joins the", Text("A member joined."))
_OTHER: Final = _Cause("other-reason", "", Text("The coordinator gave the reason below."))
_CAUSES: Final = (
    _Cause(
        "slow-processing",
        "poll timeout has expired|the application takes too long",
        Text("A member left, because its application did not poll within max.poll.interval.ms."),
        Text("Make processing faster, lower max.poll.records, or raise max.poll.interval.ms."),
        is_failure=True,
    ),
    _Cause(
        "session-expired",
        "heartbeat expiration|session expired",
        Text("A member stopped sending heartbeats: it crashed, was killed, paused or lost its network."),
        Text("Read that member's log. Close consumers when they stop, so that they leave at once."),
        is_failure=True,
    ),
    _Cause(
        "rebalance-timeout",
        "failed to transition|failed to join|failed to sync|pending sync request expiration",
        Text("A member was removed, because it did not finish the previous rebalance in time."),
        Text("Look for slow processing or a slow rebalance listener in that member."),
        is_failure=True,
    ),
    _Cause(
        "member-left",
        "`LeaveGroup`|left the|member leaving",
        Text("A member left: it was closed, or its application took too long to poll."),
        Text(
            "If members restart often, give each a group.instance.id: a quick restart then won't move any "
            "partitions."
        ),
    ),
    _JOINED,
    _Cause(
        "subscription-changed",
        "updated its subscribed|Updating metadata|selectedProtocol will change",
        Text("A member asked for a new assignment, for example after its topics changed."),
    ),
    _Cause("topics-changed", "Topics of the group", Text("The group's topics or their partitions changed.")),
    _Cause(
        "warmed-up",
        "after a warm-up",
        Text("A member restored the state for tasks that are now moving to it."),
    ),
    _OTHER,
)
"""The known causes of rebalances. The first cause whose pattern matches is used."""


async def fetch_histories(cluster: Cluster, groups: Sequence[GroupProgress]) -> Mapping[str, History]:
    """Fetch each group's recent rebalances, which Apache Kafka doesn't report."""
    rebalanced = [group for group in groups if group.listing.last_rebalance is not None]
    histories: dict[str, History] = {}

    async def ask(node: int) -> None:
        names = [group.listing.id for group in rebalanced if group.coordinator == node]
        request = ListGroupsRequest(include_last_rebalance=True, include_earlier_rebalances_of=names)
        histories.update(await call_or_none(cluster, Call("listGroups", Node(node), request, _read)) or {})

    await asyncio.gather(*map(ask, sorted({group.coordinator for group in rebalanced})))
    return histories


def _read(response: ListGroupsResponse) -> dict[str, History]:
    return {
        group.group_id: (
            LastRebalance(group.last_rebalance_ms, group.last_rebalance_reason),
            *map(LastRebalance, group.earlier_rebalances_ms, group.earlier_rebalance_reasons),
        )
        for group in response.groups
        if group.last_rebalance_reason
    }


def explain_rebalances(group: GroupProgress, history: History, now_ms: int, bootstrap: str) -> Explanation:
    """Explain a group's last rebalance, or why it keeps rebalancing."""
    question = Text("Why did the group {group} rebalance?", group=group.listing.id)
    members = Suggestion(Text("To see the members:"), members_command(group, bootstrap))
    if not history:
        return _unknown(group, question, members)

    evidence = tuple(
        Text(
            "{age} ago: {reason}",
            age=format_duration(max(0, now_ms - rebalance.since_ms)),
            reason=rebalance.reason,
        )
        for rebalance in history
    )

    recent = [_cause_of(rebalance) for rebalance in history if now_ms - rebalance.since_ms <= RECENT_MS]
    losses = Counter(cause for cause in recent if cause.is_failure or cause.name == "member-left")
    cause = _cause_of(history[0])
    severity = None
    answer = cause.answer
    if _has_come_back(history) or losses.total() >= _OFTEN:
        cause = losses.most_common(1)[0][0] if losses.total() >= _OFTEN else _cause_of(history[1])
        answer = Text("{cause} Then a member joined again.", cause=cause.answer)
    if losses.total() >= _OFTEN:
        severity = Severity.WARNING if cause.is_failure else _severity_of_restarts(group)
        answer = Text(
            "It lost a member {count} times in the last 10 minutes. The most frequent cause: {cause}",
            count=losses.total(),
            cause=cause.answer,
        )

    advice = () if cause.advice is None else (Suggestion(cause.advice),)
    if cause.name == "member-left" and group.listing.type is GroupType.SHARE:
        advice = ()  # share groups don't have static members
    return Explanation(cause.name, severity, question, answer, evidence, (*advice, members))


def _severity_of_restarts(group: GroupProgress) -> Severity:
    """Return the severity to report when a group's members are restarting.

    It is UNKNOWN for consumers that haven't committed any offsets, because for them a crash loop looks the
    same as a rolling restart.
    """
    has_offsets = any(progress.committed is not None for progress in group.partitions.values())
    return Severity.INFO if has_offsets or group.members is None else Severity.UNKNOWN


def _cause_of(rebalance: LastRebalance) -> _Cause:
    return next(cause for cause in _CAUSES if re.search(cause.pattern, rebalance.reason))


def _has_come_back(history: History) -> bool:
    """Return whether the last rebalance was just a failed member rejoining."""
    if len(history) < 2 or history[0].since_ms - history[1].since_ms > _RETURN_MS:
        return False
    return _cause_of(history[0]) is _JOINED and _cause_of(history[1]).is_failure


def _unknown(group: GroupProgress, question: Text, members: Suggestion) -> Explanation:
    answer = Text(
        "The coordinator did not report a reason. Apache Kafka writes the reason only to its log. Ottla "
        "remembers reasons until the coordinator restarts or moves."
    )
    advice = Text(
        "Search the log of broker {id} for the group name and for the words 'rebalance' or 'fenced'.",
        id=group.coordinator,
    )
    return Explanation(
        "reason-unknown",
        None,
        question,
        answer,
        (describe_group_state(group),),
        (Suggestion(advice), members),
    )


def describe_group_state(group: GroupProgress) -> Text:
    """Describe a group's state, for use as evidence."""
    return Text(
        "Broker {id} coordinates the group. Its state is {state}, with {n} member."
        "|Broker {id} coordinates the group. Its state is {state}, with {n} members.",
        id=group.coordinator,
        state=group.listing.state.value,
        n=len(group.member_details),
    )


def is_rebalancing(group: GroupProgress) -> bool:
    return group.listing.state in (
        GroupState.PREPARING_REBALANCE,
        GroupState.COMPLETING_REBALANCE,
        GroupState.ASSIGNING,
        GroupState.RECONCILING,
    )


def group_tool(group: GroupProgress) -> str:
    """Return the name of Kafka's tool for this kind of group."""
    tools = {GroupType.SHARE: "share-groups", GroupType.STREAMS: "streams-groups"}
    return tools.get(group.listing.type, "consumer-groups")


def members_command(group: GroupProgress, bootstrap: str) -> tuple[str, ...]:
    if not group.members:  # Kafka's tools would print nothing, or reject groups such as Connect's
        return command("groups", bootstrap, group.listing.id)
    return command(group_tool(group), bootstrap, "--describe", "--members", "--group", group.listing.id)
