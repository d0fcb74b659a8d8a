"""The sans-I/O state machine for a member of an application's group (KIP-1071).

The coordinator assigns tasks in its heartbeat responses. When a task is revoked, the member stops it and
confirms this in its next heartbeat. Only then is the task assigned to another member.
"""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from ottla.client.core.admin.streams_groups import DescribedStreamsGroup
from ottla.client.core.call import COORDINATOR_RETRIABLE, error_code
from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.member_epochs import JOINING, LEAVING, LEAVING_FOR_RESTART
from ottla.protocol.wire.messages import streams_group_heartbeat_request as messages
from ottla.protocol.wire.messages.streams_group_heartbeat_request import (
    StreamsGroupHeartbeatRequest,
    TaskOffset,
    Topology,
)
from ottla.protocol.wire.messages.streams_group_heartbeat_response import (
    EndpointToPartitions,
    StreamsGroupHeartbeatResponse,
)
from ottla.protocol.wire.messages.streams_group_topology_description_update_request import (
    StreamsGroupTopologyDescriptionUpdateRequest,
    TopologyDescription,
)
from ottla.streams.group.problems import Problem, read_problems
from ottla.streams.group.progress_reports import ProgressReports
from ottla.streams.group.tasks import (
    NO_TASKS,
    ChangelogProgress,
    HostInfo,
    TaskId,
    Tasks,
    read_tasks,
    write_tasks,
)

_MEMBERSHIP_LOST: Final = frozenset({ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH})
_FIRST_INTERVAL_MS: Final = 100
_COPYING_INTERVAL_MS: Final = 250
"""The maximum heartbeat interval for a member with standby or warm-up tasks.

Such a member may soon take over a task. Once the old owner has stopped the task, the task sits idle until
this member's next heartbeat, so the interval must be short.
"""


class MemberDescription(NamedTuple):
    """The details that a member sends when it joins the group."""

    group_id: str
    member_id: str
    process_id: str
    """Members with the same `process_id` share a state directory, so they are never assigned the same
    task."""
    topology: Topology
    steps: TopologyDescription
    """A description of the topology's steps, for admin tools to display."""
    rebalance_timeout_ms: int
    """How long the member may take to stop tasks."""
    endpoint: HostInfo | None = None
    """Where the member serves interactive queries."""
    instance_id: str | None = None
    """The name by which the coordinator recognizes a static member after a restart. Only static members have
    one."""


class StreamsMember:
    """Builds a member's heartbeats, and tracks its assignment from the responses."""

    def __init__(self, description: MemberDescription) -> None:
        self._description = description
        self._epoch = JOINING
        self.assigned: Tasks | None = None
        """The tasks to run, or None before the first assignment. An assignment can be empty."""
        self.owned = NO_TASKS
        """The tasks that the member is currently running."""
        self.must_stop = False
        """Whether all tasks must stop before the next heartbeat, because other members may already own
        them."""
        self.must_fetch_assignment = False
        """Whether a heartbeat failed, in which case the member may have missed a new assignment.

        Apache Kafka sends each assignment only once, even if the response is lost or replaced by an error.
        """
        self._confirmed: Tasks | None = None
        """The tasks last reported to the coordinator, or None after a failure."""
        self.problems: Sequence[Problem] = ()
        """The application problems reported by the coordinator."""
        self.endpoints: Mapping[TopicPartition, HostInfo] = {}
        """The query endpoint of the member that processes each partition."""
        self.standby_endpoints: Mapping[TopicPartition, Sequence[HostInfo]] = {}
        """The query endpoints of the members that hold a standby replica of each partition."""
        self._endpoints_epoch = -1
        self.progress_reports = ProgressReports()
        self.must_describe = False
        """Whether the coordinator needs a description of the topology."""
        self._interval_ms = 0
        self._unchanged_heartbeats = 0
        """The number of successful heartbeats since the assignment or the reported problems last changed."""

    @property
    def identity(self) -> ConsumerGroupMetadata:
        """The identity to commit offsets with, so that the coordinator can fence a former member."""
        description = self._description
        return ConsumerGroupMetadata(
            description.group_id, self._epoch, description.member_id, description.instance_id
        )

    @property
    def interval_ms(self) -> int:
        """The time until the next heartbeat.

        The interval is short after an assignment change, because moving a task takes several heartbeats.
        """
        interval_ms = min(self._interval_ms, _FIRST_INTERVAL_MS << self._unchanged_heartbeats)
        return min(interval_ms, _COPYING_INTERVAL_MS) if self.owned.copied else interval_ms

    def confirm(self, owned: Tasks) -> bool:
        """Record which tasks are running, and return whether to report them immediately."""
        before = self.owned, self.must_stop
        self.owned = owned
        if owned == NO_TASKS:
            self.must_stop = False
        return before != (self.owned, self.must_stop)

    def heartbeat(
        self, progress: Mapping[TaskId, ChangelogProgress] | None = None
    ) -> StreamsGroupHeartbeatRequest:
        """Build the next heartbeat request, including the tasks' `progress` if given."""
        description = self._description
        request = StreamsGroupHeartbeatRequest(
            group_id=description.group_id,
            member_id=description.member_id,
            member_epoch=self._epoch,
            instance_id=description.instance_id,
            endpoint_information_epoch=self._endpoints_epoch,
        )

        if self._epoch == JOINING:
            request.rebalance_timeout_ms = description.rebalance_timeout_ms
            request.topology = description.topology
            request.process_id = description.process_id
            request.client_tags = []
            if description.endpoint is not None:
                request.user_endpoint = messages.Endpoint(
                    host=description.endpoint.host, port=description.endpoint.port
                )

        # Always report the owned tasks, so that the coordinator notices if the member missed an assignment.
        # The member misses an assignment if it gives up on a delayed heartbeat whose response contains one.
        request.active_tasks, request.standby_tasks, request.warmup_tasks = map(write_tasks, self.owned)
        if progress is not None:
            request.task_offsets = [
                _offset(id_, task.offset) for id_, task in progress.items() if task.offset is not None
            ]
            request.task_end_offsets = [_offset(id_, task.end) for id_, task in progress.items()]

        return request

    def describe_topology(self) -> StreamsGroupTopologyDescriptionUpdateRequest:
        """Return the request to send if `must_describe` is set."""
        description = self._description
        return StreamsGroupTopologyDescriptionUpdateRequest(
            group_id=description.group_id,
            member_id=description.member_id,
            topology_epoch=description.topology.epoch,
            topology_description=description.steps,
        )

    def leave(self, *, returns: bool = False) -> StreamsGroupHeartbeatRequest:
        """Build the heartbeat that leaves the group, so that the tasks are reassigned immediately.

        If `returns` is set, a static member intends to rejoin, and its tasks stay reserved until its session
        times out.
        """
        description = self._description
        epoch = LEAVING_FOR_RESTART if returns and description.instance_id is not None else LEAVING
        return StreamsGroupHeartbeatRequest(
            group_id=description.group_id,
            member_id=description.member_id,
            instance_id=description.instance_id,
            member_epoch=epoch,
        )

    def handle_response(self, reported: Tasks, response: StreamsGroupHeartbeatResponse) -> bool:
        """Apply a heartbeat response, and return whether the node is still the coordinator.

        `reported` is the value that `owned` had when the request was sent.

        Raises:
            ApiError: If the response contains an error that the member can't recover from by itself.
        """
        self.must_describe = response.topology_description_required
        code = error_code(response.error_code)
        if code in COORDINATOR_RETRIABLE:
            self.handle_disconnect()
            return False
        if code in _MEMBERSHIP_LOST:
            self.lose_tasks()
            return True
        if code is not ErrorCode.NONE:
            self.progress_reports.reset()
            raise ApiError(code, response.error_message)

        before = self._epoch, self.assigned, self.problems, self._confirmed
        self._epoch = response.member_epoch
        self._interval_ms = response.heartbeat_interval_ms
        self.progress_reports.configure(response.task_offset_interval_ms, response.acceptable_recovery_lag)
        self.problems = read_problems(response.status or ())
        self._confirmed = reported

        if response.active_tasks is not None:
            tasks = response.active_tasks, response.standby_tasks or (), response.warmup_tasks or ()
            self.assigned = Tasks(*map(read_tasks, tasks))
            self.must_fetch_assignment = False

        self._endpoints_epoch = response.endpoint_information_epoch
        if response.partitions_by_user_endpoint is not None:
            self._update_endpoints(response.partitions_by_user_endpoint)

        has_changed = before != (self._epoch, self.assigned, self.problems, self._confirmed)
        self._unchanged_heartbeats = 0 if has_changed else min(self._unchanged_heartbeats + 1, 20)
        return True

    def handle_description(self, group: DescribedStreamsGroup) -> None:
        """Read the assignment from a group description that was requested after the last heartbeat."""
        for member in group.members:
            if (member.id, member.epoch) == (self._description.member_id, self._epoch):
                self.assigned = Tasks(*map(_task_ids, member.tasks))
                self.must_fetch_assignment = False

    def _update_endpoints(self, members: Sequence[EndpointToPartitions]) -> None:
        """Update both endpoint mappings.

        They are replaced rather than mutated, because another thread reads them.
        """
        owners: dict[TopicPartition, HostInfo] = {}
        standbys: dict[TopicPartition, list[HostInfo]] = {}
        for member in members:
            endpoint = HostInfo(member.user_endpoint.host, member.user_endpoint.port)
            for topic in member.active_partitions:
                owners |= {TopicPartition(topic.topic, index): endpoint for index in topic.partitions}
            for topic in member.standby_partitions:
                for index in topic.partitions:
                    standbys.setdefault(TopicPartition(topic.topic, index), []).append(endpoint)

        self.endpoints = owners
        self.standby_endpoints = standbys

    def lose_tasks(self) -> None:
        """Stop all tasks and rejoin, after the member has left the group or been removed from it."""
        self._epoch = JOINING
        self.assigned = NO_TASKS
        self._confirmed = None
        self._unchanged_heartbeats = 0
        self.must_stop = True
        self.progress_reports.reset()

    def change_ids(self, process_id: str, member_id: str) -> None:
        """Rejoin with new ids, after the member has left the group."""
        self._description = self._description._replace(process_id=process_id, member_id=member_id)
        self.lose_tasks()

    def handle_disconnect(self) -> None:
        """Send the next heartbeats soon, because the coordinator may have missed the last one."""
        self._confirmed = None
        self.must_fetch_assignment = True
        self.progress_reports.reset()


def _task_ids(partitions: Mapping[str, Sequence[int]]) -> frozenset[TaskId]:
    return frozenset(TaskId(int(id_), partition) for id_ in partitions for partition in partitions[id_])


def _offset(id_: TaskId, offset: int) -> TaskOffset:
    return TaskOffset(subtopology_id=str(id_.subtopology), partition=id_.partition, offset=offset)
