"""Checks that a new version of an application can take over, while the old version still runs.

The coordinator checks a topology only when the old version has left, and a task checks its topics only when
it starts. An orchestrator has stopped the old version by then. So these checks are made in advance too.
"""

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.permissions import permissions_by_topic
from ottla.client.core.admin.topics import CLUSTER_DEFAULT, create_topic
from ottla.ottla_command import tool_command
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.streams_topic_plan import plan_topics
from ottla.protocol.streams_topology import InternalTopic, topology_of
from ottla.streams.group.problems import Problem, ProblemCode
from ottla.streams.group.topology_message import topology_message
from ottla.streams.settings import StreamsSettings
from ottla.streams.topics.start_offsets import StartOffsets
from ottla.streams.topology.graph import Sink, Topology, TopologyError


async def check_takeover(cluster: Cluster, topology: Topology, settings: StreamsSettings) -> None:
    """Raise TopologyError if the topics would end this version. Changes nothing. Raises CallTimedOut."""
    described = topology_of(topology_message(topology, settings))
    view = await cluster.refresh(sorted(described.topics))
    plan = plan_topics(described, lambda topic: len(view.partitions_of(topic)) or None)
    if plan.problem is not None and not plan.missing:
        problem = Problem(ProblemCode(plan.problem.status), plan.problem.detail)
        raise TopologyError(problem.text(tool_command("topics")))
    for topic in plan.missing:
        await _check_creation(cluster, topic)
    outputs = {topology.topic(node.topic) for node in topology.nodes.values() if isinstance(node, Sink)}
    await _check_permission(cluster, Operation.READ, described.topics)
    await _check_permission(cluster, Operation.WRITE, outputs | topology.internal_topics())
    task_counts = {int(id_): count for id_, count in plan.task_counts.items()}
    await StartOffsets(cluster, topology, settings.auto_offset_reset, committed={}).check_all(task_counts)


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
    """Check the topics for which the brokers report any permission. Those of other topics are unknown."""
    permitted = await cluster.call(permissions_by_topic(sorted(topics)))
    if denied := [topic for topic, known in permitted.items() if known and operation not in known]:
        raise TopologyError(f"The application needs the permission {operation.name} for {', '.join(denied)}.")
