"""StreamsGroupHeartbeat (key 88): join a streams group, and get the tasks to run (KIP-1071).

Versions: in v1, the response can ask the member for its topology description (KIP-1331).

Errors: INVALID_REQUEST, STREAMS_INVALID_TOPOLOGY, GROUP_ID_NOT_FOUND, GROUP_MAX_SIZE_REACHED,
UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH, FENCED_INSTANCE_ID, UNRELEASED_INSTANCE_ID, UNSUPPORTED_VERSION
(without `streams.version` 1), COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permissions: READ on the group, DESCRIBE on the topics, and CREATE on any missing internal topics.
"""

from collections.abc import Iterable, Mapping, Sequence

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.member_epochs import JOINING, LEAVING_FOR_RESTART
from ottla.protocol.streams_topic_plan import Problem, StreamsStatusCode
from ottla.protocol.streams_topology import InternalTopic, Topology, topology_of
from ottla.protocol.topics import is_internal, topic_name_error
from ottla.protocol.wire.messages import streams_group_heartbeat_response
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreatableTopicConfig
from ottla.protocol.wire.messages.streams_group_heartbeat_request import (
    StreamsGroupHeartbeatRequest,
    TaskOffset,
)
from ottla.protocol.wire.messages.streams_group_heartbeat_response import (
    Endpoint,
    EndpointToPartitions,
    StreamsGroupHeartbeatResponse,
    TopicPartition,
)
from ottla.server.core.groups.streams.endpoints import TopicPartitions
from ottla.server.core.groups.streams.heartbeat import HeartbeatResponse, StreamsHeartbeat
from ottla.server.core.groups.tasks.task import TaskId, TaskIds, by_subtopology
from ottla.server.core.groups.types.streams_records import tasks_of
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.group_protocols import supports_streams_protocol
from ottla.server.requests.permission_log import TRACE
from ottla.server.requests.permissions import check_group, permitted_topics

_UNCHANGED_TIMEOUT = -1


def streams_group_heartbeat(
    request: StreamsGroupHeartbeatRequest, context: RequestContext
) -> Deferred[StreamsGroupHeartbeatResponse]:
    if not supports_streams_protocol(context):
        raise ApiError(ErrorCode.UNSUPPORTED_VERSION)
    check_group(Operation.READ, request.group_id, context)

    topology = None if request.topology is None else topology_of(request.topology)
    if topology is not None:
        _check_topics(topology, context)
    _check(request, topology)
    heartbeat = _command(request, topology, context)

    def translate(response: HeartbeatResponse | CommandRefused) -> StreamsGroupHeartbeatResponse:
        if isinstance(response, CommandRefused):
            return StreamsGroupHeartbeatResponse(error_code=response.error, error_message=response.message)
        if response.missing_topics:
            response = _create_topics(response, context)
        return _response(response)

    return context.broker.groups.submit(request.group_id, heartbeat).then(translate)


# Validating and translating the request


def _check_topics(topology: Topology, context: RequestContext) -> None:
    """Raise ApiError if the topology includes topics that the client may not use."""
    names = sorted(topology.used_topics)
    internal = [name for name in names if is_internal(name)]
    if internal:
        raise ApiError(
            ErrorCode.STREAMS_INVALID_TOPOLOGY,
            f"Use of Kafka internal topics {','.join(internal)} in a Kafka Streams topology is prohibited.",
        )

    invalid = [name for name in names if topic_name_error(name) is not None]
    if invalid:
        raise ApiError(
            ErrorCode.STREAMS_INVALID_TOPOLOGY, f"Topic names {','.join(invalid)} are not valid topic names."
        )

    if len(permitted_topics(Operation.DESCRIBE, names, context)) < len(names):
        raise ApiError(ErrorCode.TOPIC_AUTHORIZATION_FAILED)


def _check(request: StreamsGroupHeartbeatRequest, topology: Topology | None) -> None:
    """Raise ApiError for a request that a well-behaved client would never send."""
    if topology is not None and any(subtopology.source_topic_regex for subtopology in topology.subtopologies):
        raise _invalid("Regular expressions for source topics are not supported yet.")

    fields = {
        "MemberId": request.member_id,
        "GroupId": request.group_id,
        "InstanceId": request.instance_id,
        "RackId": request.rack_id,
    }
    for name, text in fields.items():
        if text is not None and not text.strip():
            raise _invalid(f"{name} can't be empty.")

    _check_epoch(request)
    tasks = (request.active_tasks, request.standby_tasks, request.warmup_tasks)
    if any(task_ids is None for task_ids in tasks) and any(task_ids is not None for task_ids in tasks):
        raise _invalid("If one task-type is non-null, all must be non-null.")
    if request.member_epoch != JOINING and topology is not None:
        raise _invalid("Topology can only be provided when (re-)joining.")


def _check_epoch(request: StreamsGroupHeartbeatRequest) -> None:
    epoch = request.member_epoch
    if epoch == JOINING:
        if request.rebalance_timeout_ms == _UNCHANGED_TIMEOUT:
            raise _invalid("RebalanceTimeoutMs must be provided in first request.")
        tasks = {
            "ActiveTasks": request.active_tasks,
            "StandbyTasks": request.standby_tasks,
            "WarmupTasks": request.warmup_tasks,
        }
        for name, owned in tasks.items():
            if owned is None or owned:
                raise _invalid(f"{name} must be empty when (re-)joining.")
        if request.topology is None:
            raise _invalid("Topology must be non-null when (re-)joining.")
    elif epoch == LEAVING_FOR_RESTART and request.instance_id is None:
        raise _invalid("InstanceId can't be null.")
    elif epoch < LEAVING_FOR_RESTART:
        raise _invalid(f"MemberEpoch is {epoch}, but must be greater than or equal to -2.")


def _command(
    request: StreamsGroupHeartbeatRequest, topology: Topology | None, context: RequestContext
) -> StreamsHeartbeat:
    endpoint = request.user_endpoint
    tags = request.client_tags
    timeout_ms = request.rebalance_timeout_ms
    return StreamsHeartbeat(
        group_id=request.group_id,
        member_id=request.member_id,
        member_epoch=request.member_epoch,
        endpoint_epoch=request.endpoint_information_epoch,
        instance_id=request.instance_id,
        rack_id=request.rack_id,
        rebalance_timeout_ms=None if timeout_ms == _UNCHANGED_TIMEOUT else timeout_ms,
        topology=topology,
        owned=None if request.active_tasks is None else tasks_of(request),
        process_id=request.process_id,
        endpoint=None if endpoint is None else (endpoint.host, endpoint.port),
        client_tags=None if tags is None else tuple(sorted((tag.key, tag.value) for tag in tags)),
        restored_offsets=_offsets(request.task_offsets),
        end_offsets=_offsets(request.task_end_offsets),
        stops_application=request.shutdown_application,
        can_describe=context.version >= 1,
        client_id=context.client_id or "",
        client_host=f"/{context.client_host}",
    )


def _offsets(offsets: Sequence[TaskOffset] | None) -> Mapping[TaskId, int] | None:
    if offsets is None:
        return None
    by_task = {TaskId(task.subtopology_id, task.partition): task.offset for task in offsets}
    if len(by_task) < len(offsets):
        raise _invalid("Task offsets contain a duplicate entry.")
    return by_task


# Building the response


def _create_topics(response: HeartbeatResponse, context: RequestContext) -> HeartbeatResponse:
    """Create the application's missing topics, or report that the client may not create them."""
    names = [topic.name for topic in response.missing_topics]
    if not context.authorize(Operation.CREATE, CLUSTER, if_denied=TRACE):
        refused = sorted(set(names) - permitted_topics(Operation.CREATE, names, context))
        if refused:
            text = f"; Unauthorized to CREATE on topics {', '.join(refused)}."
            return response._replace(
                problems=tuple(
                    problem._replace(detail=problem.detail + text)
                    if problem.status is StreamsStatusCode.MISSING_INTERNAL_TOPICS
                    else problem
                    for problem in response.problems
                )
            )

    context.broker.auto_creation.create_topics(map(_creatable, response.missing_topics), context.session)
    return response


def _creatable(topic: InternalTopic) -> CreatableTopic:
    return CreatableTopic(
        name=topic.name,
        num_partitions=topic.partitions,
        replication_factor=topic.replication_factor or -1,
        configs=[CreatableTopicConfig(name=name, value=value) for name, value in topic.configs],
    )


def _response(response: HeartbeatResponse) -> StreamsGroupHeartbeatResponse:
    active, standby, warmup = map(_tasks, response.tasks or (None, None, None))
    endpoints = None
    if response.endpoints is not None:
        endpoints = [
            EndpointToPartitions(
                user_endpoint=Endpoint(host=endpoint.host, port=endpoint.port),
                active_partitions=_partitions(endpoint.active),
                standby_partitions=_partitions(endpoint.standby),
            )
            for endpoint in response.endpoints
        ]

    return StreamsGroupHeartbeatResponse(
        member_id=response.member_id,
        member_epoch=response.member_epoch,
        heartbeat_interval_ms=response.interval_ms,
        acceptable_recovery_lag=response.acceptable_recovery_lag,
        task_offset_interval_ms=response.task_offset_interval_ms,
        status=[_status(problem) for problem in response.problems],
        active_tasks=active,
        standby_tasks=standby,
        warmup_tasks=warmup,
        topology_description_required=response.needs_description,
        endpoint_information_epoch=response.endpoint_epoch,
        partitions_by_user_endpoint=endpoints,
    )


def _status(problem: Problem) -> streams_group_heartbeat_response.Status:
    return streams_group_heartbeat_response.Status(status_code=problem.status, status_detail=problem.detail)


def _tasks(tasks: TaskIds | None) -> list[streams_group_heartbeat_response.TaskIds] | None:
    if tasks is None:
        return None
    return [
        streams_group_heartbeat_response.TaskIds(subtopology_id=subtopology_id, partitions=partitions)
        for subtopology_id, partitions in by_subtopology(tasks)
    ]


def _partitions(topics: Iterable[TopicPartitions]) -> list[TopicPartition]:
    return [TopicPartition(topic=name, partitions=list(partitions)) for name, partitions in topics]


def _invalid(message: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_REQUEST, message)
