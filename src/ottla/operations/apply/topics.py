"""Plans and exports topics."""

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from functools import partial
from typing import Final

from ottla.client.administering.configs import describe_configs
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import ConfigSource
from ottla.client.core.admin.permissions import cluster_permissions, permissions_by_topic
from ottla.client.core.admin.reassignments import Reassignment, list_reassignments
from ottla.client.core.admin.topics import (
    CLUSTER_DEFAULT,
    DescribedTopic,
    create_partitions,
    create_topic,
    delete_topics,
)
from ottla.operations.apply.change import ApplyRefused, PlannedChange, difference, resource_error_context
from ottla.operations.apply.configs import config_changes, own_config
from ottla.operations.apply.declarations import TopicDeclaration
from ottla.operations.missing_permission import describe_missing_permission
from ottla.operations.mover.fetching import fetch_layout
from ottla.operations.mover.permissions import move_permission_error
from ottla.operations.planner.layout import Goal, Move, PlanningError
from ottla.operations.planner.plan import plan_moves
from ottla.overview.brokers import validate
from ottla.overview.cluster.fetching import all_topics
from ottla.overview.topic_changes import MOVES_KEYS
from ottla.overview.topic_names import is_internal_state_topic
from ottla.protocol.acls import SUPPORTED_OPERATIONS
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import AuthorizationFailed
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import collision_key

_MIN_ISR: Final = "min.insync.replicas"
_NO_TOPICS: Final = (
    "The list of topics is empty, so --prune would delete every topic. Use `topics delete` for that."
)
MoveReplicas = Callable[[Goal], Awaitable[None]]


async def export_topics(cluster: Cluster) -> dict[str, TopicDeclaration]:
    topics = {
        topic.name: topic
        for topic in await _topics_after_moves(cluster)
        if not is_internal_state_topic(topic.name)
    }
    return {
        name: TopicDeclaration(
            len(topics[name].partitions), min(_replica_counts(topics[name])), own_config(entries)
        )
        for name, entries in (await describe_configs(cluster, sorted(topics))).items()
    }


async def internal_state_topics(cluster: Cluster) -> list[str]:
    """Return the topics that hold programs' internal state, which an export skips."""
    return sorted(topic.name for topic in await all_topics(cluster) if is_internal_state_topic(topic.name))


async def plan_topics(
    cluster: Cluster, wanted: Mapping[str, TopicDeclaration], move: MoveReplicas, *, prune: bool
) -> AsyncIterator[PlannedChange]:
    existing = {topic.name: topic for topic in await _topics_after_moves(cluster)}
    configs = await describe_configs(cluster, sorted(wanted.keys() & existing))
    by_metric_name: dict[str, str] = {}

    for name, topic in wanted.items():
        with resource_error_context(f"topic {name}", PlanningError):
            if (other := by_metric_name.setdefault(collision_key(name), name)) != name:
                raise ApplyRefused(
                    f"It collides with {other}, because `.` and `_` are treated as the same character in "
                    "metric names."
                )

            if name not in existing:
                yield await _plan_creation(cluster, name, topic)
                continue

            resource = ConfigResource(ConfigResourceType.TOPIC, name)
            changes = await config_changes(cluster, resource, configs[name], topic.config, prune=prune)
            counts = _replica_counts(existing[name])
            if (factor := topic.replication_factor) and counts != {factor}:
                goal = Goal(topics=frozenset({name}), replication_factor=factor)
                moves = await _moves_for(cluster, goal, await _declared_min_isr(cluster, name, topic))
                old = " or ".join(map(str, sorted(counts)))
                details = difference({"replication_factor": old}, {"replication_factor": factor})
                resize = PlannedChange(
                    "change",
                    f"topic {name}",
                    partial(move, goal),
                    details=details,
                    refusal=await move_permission_error(cluster, moves),
                )
                # Order the changes so that the topic has enough replicas for its min.insync.replicas at every
                # step.
                changes = [*changes, resize] if factor < max(counts) else [resize, *changes]

            if topic.partitions and topic.partitions != len(existing[name].partitions):
                changes.append(await _plan_more_partitions(cluster, existing[name], topic.partitions))
            for change in changes:
                yield change

    undeclared = [name for name in sorted(existing.keys() - wanted) if not is_internal_state_topic(name)]
    refusals = (
        await _refused_deletions(cluster, undeclared) if wanted else dict.fromkeys(undeclared, _NO_TOPICS)
    )
    for name in undeclared:
        yield PlannedChange(
            "delete",
            f"topic {name}",
            partial(cluster.call, delete_topics([name])),
            warnings=["Loses data: all its records are deleted."],
            refusal=refusals.get(name),
        )


async def _refused_deletions(cluster: Cluster, names: list[str]) -> dict[str, str]:
    """Return an error message for each topic that the user may not delete. Deletion has no dry run."""
    permissions = await cluster.call(permissions_by_topic(names))
    refused = [name for name, operations in permissions.items() if Operation.DELETE not in operations]

    # The All permission on the cluster also allows deletion, but brokers report it only as the individual
    # operations that it includes.
    parts = SUPPORTED_OPERATIONS[ResourceType.CLUSTER]
    if refused and (await cluster.call(cluster_permissions())).issuperset(parts):
        return {}
    return {name: describe_missing_permission(cluster, Operation.DELETE, name) for name in refused}


async def _topics_after_moves(cluster: Cluster) -> list[DescribedTopic]:
    """Describe all topics, with the replicas that they will have once ongoing reassignments finish."""
    moving = await _reassignments(cluster)
    topics = await all_topics(cluster)
    moving |= await _reassignments(cluster)  # include any that started in the meantime

    for topic in topics:
        for index, partition in enumerate(topic.partitions):
            if move := moving.get(TopicPartition(topic.name, partition.partition)):
                staying = tuple(broker for broker in move.replicas if broker not in move.removing)
                topic.partitions[index] = partition._replace(replicas=staying)
    return topics


async def _reassignments(cluster: Cluster) -> dict[TopicPartition, Reassignment]:
    try:
        return await cluster.call(list_reassignments())
    except (AuthorizationFailed, CallTimedOut):
        # A team may manage its topics without Describe on the cluster, and an export shouldn't need a
        # controller quorum.
        return {}


def _replica_counts(topic: DescribedTopic) -> set[int]:
    return {len(partition.replicas) for partition in topic.partitions}


async def _plan_creation(cluster: Cluster, name: str, topic: TopicDeclaration) -> PlannedChange:
    call = create_topic(
        name,
        topic.partitions or CLUSTER_DEFAULT,
        topic.replication_factor or CLUSTER_DEFAULT,
        configs=topic.config,
    )
    await validate(cluster, call)

    shown = {"partitions": topic.partitions, "replication_factor": topic.replication_factor, **topic.config}
    return PlannedChange(
        "create", f"topic {name}", partial(cluster.call, call), details=difference({}, shown)
    )


async def _plan_more_partitions(cluster: Cluster, topic: DescribedTopic, count: int) -> PlannedChange:
    old = len(topic.partitions)
    if count < old:
        raise ApplyRefused(
            f"It has {old} partitions, and partitions can't be removed. Use partitions: {old}."
        )

    call = create_partitions({topic.name: count})
    await validate(cluster, call)
    return PlannedChange(
        "change",
        f"topic {topic.name}",
        partial(cluster.call, call),
        details=difference({"partitions": old}, {"partitions": count}),
        warnings=[MOVES_KEYS],
    )


async def _declared_min_isr(cluster: Cluster, name: str, topic: TopicDeclaration) -> int:
    """Return the declared `min.insync.replicas`, falling back to the brokers' default."""
    entries = (await describe_configs(cluster, [name], synonyms=True))[name]
    synonyms = next(entry.synonyms for entry in entries if entry.name == _MIN_ISR)
    defaults = (synonym.value for synonym in synonyms if synonym.source != ConfigSource.DYNAMIC_TOPIC_CONFIG)
    return int(topic.config.get(_MIN_ISR) or next(defaults, None) or 1)


async def _moves_for(cluster: Cluster, goal: Goal, min_isr: int) -> list[Move]:
    """Plan the moves for a goal, assuming its topic has this minimum ISR. Raises PlanningError."""
    layout = await fetch_layout(cluster)
    changed = {
        name: old._replace(min_isr=min_isr) for name, old in layout.partitions.items() if goal.covers(name)
    }
    return plan_moves(layout._replace(partitions={**layout.partitions, **changed}), goal)
