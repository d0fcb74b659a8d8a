"""Entry points that gather the facts about a group, topic or cluster, and then explain them."""

import asyncio
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.cluster_view import ClusterView
from ottla.client.runtime.ports import wall_ms
from ottla.java.hash_order import partition_for_key
from ottla.overview.brokers import Brokers, may_have_leader, probe_brokers
from ottla.overview.explanations.explanation import Explanation, command, sort_by_severity, status_command
from ottla.overview.explanations.group_facts import GroupFacts
from ottla.overview.explanations.movement import SHORT_WATCH_MS, Movements, moved
from ottla.overview.explanations.progress import explain_progress
from ottla.overview.explanations.rebalances import RECENT_MS, explain_rebalances, fetch_histories
from ottla.overview.explanations.replica_facts import add_configs, fetch_replica_facts, unhealthy_among
from ottla.overview.explanations.replicas import describe_replicas, explain_replicas, is_under_min_isr
from ottla.overview.explanations.summaries import explain_gap, merge_by_cause
from ottla.overview.explanations.transactions import (
    Blocker,
    explain_blocker,
    explain_unchecked,
    fetch_blocked,
    fetch_blockers,
)
from ottla.overview.findings import NotFound, Severity, Suggestion
from ottla.overview.groups import OFFSETS_TOPIC, GroupProgress, GroupsState, fetch_groups, with_lag_times
from ottla.overview.readers import Readers
from ottla.overview.text import Text
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_LOOK_INTERVAL_S: Final = 1.0
_DELAYS_S: Final = 0.5
"""The total time allowed for reading the ages of waiting records, across all groups."""
_SHOWN_PARTITIONS: Final = 3
_TRANSACTIONS_TOPIC: Final = "__transaction_state"


class Watched(NamedTuple):
    """The groups' latest state, and how their offsets moved while they were being watched."""

    state: GroupsState
    movements: Movements


async def watch_groups(cluster: Cluster, name: str | None, topic: str | None = None) -> Watched:
    """Watch one group or all groups for up to six seconds.

    Watching ends early once every group that is active and lagging has advanced. If `topic` is given, lag in
    other topics is ignored. Raises ApiError, CallTimedOut or NotFound.
    """
    state = await fetch_groups(cluster, name)
    movements = moved({}, state)
    since_ms = state.now_ms

    for _ in range(int(SHORT_WATCH_MS / 1000 / _LOOK_INTERVAL_S) + 1):
        if state.now_ms - since_ms >= SHORT_WATCH_MS or not _any_waits(
            Watched(state, movements), since_ms, topic
        ):
            break
        await asyncio.sleep(_LOOK_INTERVAL_S)
        state = await fetch_groups(cluster, name)
        movements = moved(movements, state)
    return Watched(await Readers(cluster).attach_to(state), movements)


def _any_waits(watched: Watched, since_ms: int, topic: str | None) -> bool:
    return any(
        seen_ms <= since_ms
        and topic in (None, name.topic)
        and (group.partitions[name].readers or group.partitions[name].is_late)
        for group in watched.state.groups
        for name, (_, seen_ms) in watched.movements[group.listing.id].waiting_since_ms.items()
    )


async def explain_cluster(cluster: Cluster) -> list[Explanation]:
    """Explain every problem with partitions, transactions and groups. Raises ApiError or CallTimedOut."""
    watched = await watch_groups(cluster, None)
    view = await cluster.refresh(None)
    replicas, transactions, blockers = await _explain_partitions(
        cluster, watched.state.brokers, _partitions(view, view.topics)
    )
    explanations = replicas + transactions + await _explain_groups(cluster, watched, blockers)
    return sort_by_severity(explanation for explanation in explanations if explanation.severity is not None)


async def explain_topic(cluster: Cluster, topic: str, watched: Watched | None = None) -> list[Explanation]:
    """Explain the state of a topic's replicas, transactions and consumers.

    If `watched` isn't provided, the groups are watched first. Raises ApiError, CallTimedOut or NotFound.
    """
    brokers = await probe_brokers(cluster) if watched is None else watched.state.brokers
    names = _require_partitions(await cluster.refresh([topic, _TRANSACTIONS_TOPIC]), topic, cluster.address)
    replicas, transactions, blockers = await _explain_partitions(cluster, brokers, names)
    explanations = (replicas or [_healthy(cluster.view, names, cluster.address)]) + transactions
    if not transactions and any(cluster.view.leader(name) in brokers.responding for name in names):
        explanations.append(_not_blocked(topic, cluster.address))

    watched = watched or await watch_groups(cluster, None, topic)
    readers = [group for group in watched.state.groups if not group.partitions.keys().isdisjoint(names)]
    narrowed = [
        group._replace(
            partitions={name: group.partitions[name] for name in names if name in group.partitions},
            waits=tuple(report for report in group.waits if report.record.partition in names),
        )
        for group in readers
    ]
    state = watched.state._replace(groups=narrowed, brokers=brokers)

    await cluster.refresh({OFFSETS_TOPIC, *(name for group in readers for name in _subscribed(group))})
    explanations += [
        explanation
        for explanation in await _explain_groups(cluster, Watched(state, watched.movements), blockers)
        if explanation.severity is not None
    ]
    return sort_by_severity(explanations)


async def explain_group(cluster: Cluster, name: str) -> list[Explanation]:
    """Watch a group, and explain its progress and rebalances.

    Raises ApiError, CallTimedOut or NotFound.
    """
    try:
        watched = await watch_groups(cluster, name)
    except NotFound:
        if (explanation := await explain_missing_group(cluster, name)) is None:
            raise
        return [explanation]
    return await explain_watched_group(cluster, watched)


async def explain_watched_group(cluster: Cluster, watched: Watched) -> list[Explanation]:
    """Explain a single group, which `fetch_groups` must have just fetched using the same `cluster`."""
    (group,) = watched.state.groups
    lagging = [name for name, progress in group.partitions.items() if progress.lag]
    if lagging:
        await cluster.refresh([_TRANSACTIONS_TOPIC])
    blocked, _ = await fetch_blocked(cluster, watched.state.brokers, lagging)
    blockers = await fetch_blockers(cluster, watched.state.brokers, blocked)
    return sort_by_severity(await _explain_groups(cluster, watched, blockers))


async def explain_missing_group(cluster: Cluster, name: str) -> Explanation | None:
    """Explain that a group was not found because it has no coordinator.

    Returns None if the metadata lists a coordinator, even one that is unreachable from here.
    """
    await probe_brokers(cluster)
    view = await cluster.refresh([OFFSETS_TOPIC])
    shard = _shard(view, name)
    if shard is None or not _is_offline(view, shard):
        return None
    return Explanation(
        "no-coordinator",
        Severity.CRITICAL,
        Text("Why is the group {group} not advancing?", group=name),
        Text(
            "It has no coordinator: {partition}, which stores the group, has no responding leader.",
            partition=str(shard),
        ),
        (_replicas_of(view, shard),),
        (Suggestion(Text("To find out why:"), status_command(cluster.address, "topic", shard.topic)),),
    )


async def _explain_partitions(
    cluster: Cluster, brokers: Brokers, names: Collection[TopicPartition]
) -> tuple[list[Explanation], list[Explanation], list[Blocker]]:
    """Return the explanations about replicas, those about transactions, and the blocking transactions."""
    facts = await fetch_replica_facts(cluster, brokers, names)
    blocked, unchecked = await fetch_blocked(cluster, brokers, names)
    blockers = await fetch_blockers(cluster, brokers, blocked)

    transactions = [explain_blocker(blocker, wall_ms(), cluster.address) for blocker in blockers]
    if unchecked:
        transactions.append(explain_unchecked(unchecked, cluster.address))
    return list(explain_replicas(facts, cluster.address)), transactions, blockers


async def _explain_groups(
    cluster: Cluster, watched: Watched, blockers: Sequence[Blocker]
) -> list[Explanation]:
    state = watched.state
    view = cluster.view
    groups = state.groups if state.is_one else await _with_delays(cluster, state)
    names = {name for group in groups for name in group.partitions if _exists(view, name)}
    offline = frozenset(name for name in names if _is_offline(view, name))
    blocked = {
        blocked.partition: (blocked.stable, blocker) for blocker in blockers for blocked in blocker.partitions
    }

    shards = {group.listing.id: shard for group in groups if (shard := _shard(view, group.listing.id))}
    refusing = await _shards_rejecting_writes(cluster, state.brokers, set(shards.values()))
    histories = await fetch_histories(
        cluster, [group for group in groups if state.is_one or _has_rebalanced(group, state.now_ms)]
    )
    missing = await _missing_topics(cluster, groups)

    by_group: dict[str, list[Explanation]] = {}
    for group in groups:
        if group.is_unanswered and not state.is_one:
            continue  # `state.gap` covers all of these groups
        id_ = group.listing.id
        facts = GroupFacts(
            group,
            now_ms=state.now_ms,
            bootstrap=cluster.address,
            movement=watched.movements.get(id_),
            offline=offline,
            missing_topics=[topic for topic in _subscribed(group) if topic in missing],
            blockers=blocked,
            refusing_shard=shards[id_] if shards.get(id_) in refusing else None,
        )
        by_group[id_] = explain_progress(facts)
        if state.is_one or id_ in histories:
            by_group[id_].append(
                explain_rebalances(group, histories.get(id_, ()), state.now_ms, cluster.address)
            )

    gaps = [] if state.is_one or state.gap is None else [explain_gap(state.gap, cluster.address)]
    explanations = merge_by_cause(by_group, cluster.address) + gaps
    return [explanation._replace(is_about_groups=True) for explanation in explanations]


async def _with_delays(cluster: Cluster, state: GroupsState) -> list[GroupProgress]:
    """Add the ages of unprocessed records within a time budget, starting with groups that have members."""
    loop = asyncio.get_running_loop()
    groups = {}
    deadline_s = loop.time() + _DELAYS_S
    for group in sorted(state.groups, key=lambda group: (not group.members, -(group.lag or 0))):
        has_time = loop.time() < deadline_s
        groups[group.listing.id] = (
            await with_lag_times(cluster, state.brokers, group, state.now_ms) if has_time else group
        )
    return [groups[group.listing.id] for group in state.groups]


async def _shards_rejecting_writes(
    cluster: Cluster, brokers: Brokers, shards: Collection[TopicPartition]
) -> set[TopicPartition]:
    facts = unhealthy_among(cluster.view, brokers, shards)
    await add_configs(cluster, facts)
    return {name for name in facts.partitions if is_under_min_isr(facts, name)}


def _has_rebalanced(group: GroupProgress, now_ms: int) -> bool:
    last = group.listing.last_rebalance
    return last is not None and now_ms - last.since_ms <= RECENT_MS


def _subscribed(group: GroupProgress) -> list[str]:
    return sorted({topic for member in group.member_details for topic in member.topics})


def _is_hidden(view: ClusterView, topic: str) -> bool:
    return topic in view.topics and view.topics[topic].error == ErrorCode.TOPIC_AUTHORIZATION_FAILED


async def _missing_topics(cluster: Cluster, groups: Sequence[GroupProgress]) -> set[str]:
    """Return the subscribed topics that don't exist.

    Unlisted topics are requested by name, because that is the only way to tell a hidden topic from a missing
    one.
    """
    subscribed = {topic for group in groups for topic in _subscribed(group)}
    unlisted = {topic for topic in subscribed if not cluster.view.partitions_of(topic)}
    view = await cluster.refresh(unlisted) if unlisted else cluster.view
    return {topic for topic in unlisted if not view.partitions_of(topic) and not _is_hidden(view, topic)}


def _is_offline(view: ClusterView, name: TopicPartition) -> bool:
    return not may_have_leader(view.topics[name.topic].partitions[name.partition])


def _exists(view: ClusterView, name: TopicPartition) -> bool:
    return name.topic in view.topics and name.partition in view.topics[name.topic].partitions


def _partitions(view: ClusterView, topics: Collection[str]) -> list[TopicPartition]:
    return [TopicPartition(topic, number) for topic in topics for number in view.partitions_of(topic)]


def _shard(view: ClusterView, group: str) -> TopicPartition | None:
    """Return the `__consumer_offsets` partition that stores a group, using the same formula as Kafka."""
    offsets = view.topics.get(OFFSETS_TOPIC)
    if offsets is None or not offsets.partitions:
        return None
    return TopicPartition(OFFSETS_TOPIC, partition_for_key(group, len(offsets.partitions)))


def _require_partitions(view: ClusterView, topic: str, bootstrap: str) -> list[TopicPartition]:
    if _is_hidden(view, topic):
        raise ApiError(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    names = _partitions(view, [topic])
    if not names:
        raise NotFound(
            Text("There is no topic {name}.", name=topic),
            Suggestion(Text("To list all:"), command("topics", bootstrap)),
        )
    return names


def _replicas_of(view: ClusterView, name: TopicPartition) -> Text:
    partition = view.topics[name.topic].partitions[name.partition]
    return describe_replicas(name, partition.leader, partition.replicas, partition.isr)


def _healthy(view: ClusterView, names: Sequence[TopicPartition], bootstrap: str) -> Explanation:
    return Explanation(
        "in-sync",
        None,
        Text(
            "Is {name} offline or under-replicated?", name=names[0].topic if len(names) > 1 else str(names[0])
        ),
        Text("No. Leaders are responding, and all replicas are in sync."),
        tuple(_replicas_of(view, name) for name in names[:_SHOWN_PARTITIONS]),
        (Suggestion(Text("To see all partitions:"), command("topics", bootstrap, names[0].topic)),),
    )


def _not_blocked(name: str, bootstrap: str) -> Explanation:
    return Explanation(
        "no-transaction",
        None,
        Text("Are read_committed consumers of {name} stuck?", name=name),
        Text("No. No open transaction is blocking them."),
        (Text("On every leader that responded, the last stable offset is at the end of the log."),),
        (Suggestion(Text("To see the transactions of all topics:"), command("transactions", bootstrap)),),
    )
