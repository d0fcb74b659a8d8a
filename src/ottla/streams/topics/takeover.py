"""Checks that a new version of an application can take over, while the old one is still running.

The coordinator checks a topology only after the old version has left, and a task checks its topics only when
it starts. By then, an orchestrator has already stopped the old version, so we also run these checks in
advance.
"""

from collections.abc import Mapping

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.admin.permissions import permissions_by_topic
from ottla.client.core.admin.topics import CLUSTER_DEFAULT, create_topic
from ottla.client.diagnostics.diagnosis import permission_advice
from ottla.ottla_command import tool_command, with_runnable_commands
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.streams_topic_plan import plan_topics
from ottla.protocol.streams_topology import InternalTopic, topology_of
from ottla.streams.group.problems import Problem, ProblemCode
from ottla.streams.group.topology_message import topology_message
from ottla.streams.settings import StreamsSettings
from ottla.streams.topics.start_offsets import StartOffsets, check_writers
from ottla.streams.topology.graph import Sink, Topology, TopologyError
from ottla.streams.topology.ordering import ordered_topics


async def check_tasks(
    cluster: Cluster,
    topology: Topology,
    settings: StreamsSettings,
    committed: Mapping[TopicPartition, CommittedOffset],
) -> None:
    """Raise TopologyError if a missing permission or a table's input would make a task fail.

    This must run on every startup, because a version with the same inputs and stores joins the old version's
    group immediately, and reports that it is ready before it has any tasks. Raises CallTimedOut if the
    brokers don't respond.
    """
    inputs = topology_of(topology_message(topology, settings)).topics
    outputs = {topology.topic(node.topic) for node in topology.nodes.values() if isinstance(node, Sink)}
    if settings.dead_letter_topic:
        outputs.add(settings.dead_letter_topic)

    await _check_permission(cluster, Operation.READ, inputs)
    await _check_permission(cluster, Operation.WRITE, outputs | topology.internal_topics())
    await StartOffsets(cluster, topology, settings.auto_offset_reset, committed).check_tables(committed)


async def check_takeover(cluster: Cluster, topology: Topology, settings: StreamsSettings) -> None:
    """Raise TopologyError if the topics' partitions are incompatible with this version.

    This doesn't change anything. Raises CallTimedOut if the brokers don't respond.
    """
    described = topology_of(topology_message(topology, settings))
    view = await cluster.refresh(sorted(described.topics))
    plan = plan_topics(described, lambda topic: len(view.partitions_of(topic)) or None)
    if plan.problem is not None and not plan.missing:
        problem = Problem(ProblemCode(plan.problem.status), plan.problem.detail)
        raise TopologyError(problem.text(tool_command("topics")))

    for topic in plan.missing:
        await _check_creation(cluster, topic)
    for name, writer in ordered_topics(topology).items():
        check_writers(name, plan.task_counts[str(writer.id)])


async def _check_creation(cluster: Cluster, topic: InternalTopic) -> None:
    replicas = topic.replication_factor or CLUSTER_DEFAULT
    call = create_topic(
        topic.name, topic.partitions, replicas, configs=dict(topic.configs), validate_only=True
    )
    try:
        await cluster.call(call)
    except ApiError as error:
        if error.code is not ErrorCode.TOPIC_ALREADY_EXISTS:
            raise TopologyError(f"The internal topic {topic.name} can't be created: {error}") from error


async def _check_permission(cluster: Cluster, operation: Operation, topics: set[str]) -> None:
    """Check a permission, ignoring topics for which the brokers don't report any permissions."""
    permitted = await cluster.call(permissions_by_topic(sorted(topics)))
    if denied := [
        topic for topic, operations in permitted.items() if operations and operation not in operations
    ]:
        options = [word for topic in denied for word in ("--topic", topic)]
        advice = with_runnable_commands(permission_advice(cluster, [operation], *options))
        raise TopologyError(
            f"The application needs the {operation.name} permission for {', '.join(denied)}. {advice}"
        )
