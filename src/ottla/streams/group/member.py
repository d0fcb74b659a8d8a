"""A member of an application's group, without I/O (KIP-1071).

The coordinator assigns tasks in its responses to heartbeats. If a task is no longer assigned, the member
stops it and confirms this with its next heartbeat. Only then does another member get the task.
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
"""Longest heartbeat interval of a member with standby or warm-up tasks.

Such a member may take over a task soon. Once the old owner has stopped the task, no process runs the task
until this member's next heartbeat, so the interval must be short.
"""


class MemberDescription(NamedTuple):
    """The properties of a member, which it sends when it joins."""

    group_id: str
    member_id: str
    process_id: str
    """Members with the same `process_id` share a state directory, so they never have the same task."""
    topology: Topology
    steps: TopologyDescription
    """The description of the topology's steps, which admin tools display."""
    rebalance_timeout_ms: int
    """How long the member may take to stop tasks."""
    endpoint: HostInfo | None = None
    """Where the member serves interactive queries."""
    instance_id: str | None = None
    """Set for static members: the name by which the coordinator recognizes the member after a restart."""


class StreamsMember:
    """The state of one member."""

    def __init__(self, description: MemberDescription) -> None:
        self._description = description
        self._epoch = JOINING
        self.assigned: Tasks | None = None
        """The tasks to run, or None before the first assignment. An assignment can be empty."""
        self.owned = NO_TASKS
        """The tasks that the member runs."""
        self.must_stop = False
        """Whether to stop all tasks before the next heartbeat, because other members may already own these
        tasks.
        """
        self.must_fetch_assignment = False
        """Whether the member may have missed a new assignment, because a heartbeat has failed.

        Apache Kafka sends each assignment only once, even if the response is lost or becomes an error.
        """
        self._confirmed: Tasks | None = None
        """The tasks that the member has last reported to the coordinator, or None after a failure."""
        self.problems: Sequence[Problem] = ()
        """Problems of the application that the coordinator has reported."""
        self.endpoints: Mapping[TopicPartition, HostInfo] = {}
        """The query endpoint of the member that processes each partition."""
        self.standby_endpoints: Mapping[TopicPartition, Sequence[HostInfo]] = {}
        """The query endpoints of the members that have a standby replica of each partition."""
        self._endpoints_epoch = -1
        self.progress_reports = ProgressReports()
        self.must_describe = False
        """Whether the coordinator needs a description of the topology."""
        self._interval_ms = 0
        self._unchanged_heartbeats = 0
        """Successful heartbeats since the last change of the assignment or of the problems."""

    @property
    def identity(self) -> ConsumerGroupMetadata:
        """The identity to commit offsets with, so that the coordinator can fence a former member."""
        own = self._description
        return ConsumerGroupMetadata(own.group_id, self._epoch, own.member_id, own.instance_id)

    @property
    def interval_ms(self) -> int:
        """The time until the next heartbeat.

        The interval is short after an assignment change, because moving a task takes several heartbeats.
        """
        interval_ms = min(self._interval_ms, _FIRST_INTERVAL_MS << self._unchanged_heartbeats)
        return min(interval_ms, _COPYING_INTERVAL_MS) if self.owned.copied else interval_ms

    def confirm(self, owned: Tasks) -> bool:
        """Set the tasks that the member runs now. Returns whether to report this immediately."""
        before = self.owned, self.must_stop
        self.owned = owned
        if owned == NO_TASKS:
            self.must_stop = False
        return before != (self.owned, self.must_stop)

    def heartbeat(
        self, progress: Mapping[TaskId, ChangelogProgress] | None = None
    ) -> StreamsGroupHeartbeatRequest:
        """Return the next heartbeat request, which includes the tasks' `progress` if that is given."""
        own = self._description
        request = StreamsGroupHeartbeatRequest(
            group_id=own.group_id,
            member_id=own.member_id,
            member_epoch=self._epoch,
            instance_id=own.instance_id,
            endpoint_information_epoch=self._endpoints_epoch,
        )
        if self._epoch == JOINING:
            request.rebalance_timeout_ms = own.rebalance_timeout_ms
            request.topology = own.topology
            request.process_id = own.process_id
            request.client_tags = []
            if own.endpoint is not None:
                request.user_endpoint = messages.Endpoint(host=own.endpoint.host, port=own.endpoint.port)
        # Always sent, so that the coordinator notices if the member has missed an assignment. The assignment
        # can be in the response to a delayed heartbeat, for which the member no longer waits.
        request.active_tasks, request.standby_tasks, request.warmup_tasks = map(write_tasks, self.owned)
        if progress is not None:
            request.task_offsets = [
                _offset(id_, task.offset) for id_, task in progress.items() if task.offset is not None
            ]
            request.task_end_offsets = [_offset(id_, task.end) for id_, task in progress.items()]
        return request

    def describe_topology(self) -> StreamsGroupTopologyDescriptionUpdateRequest:
        """Return the request to send if `must_describe` is set."""
        own = self._description
        return StreamsGroupTopologyDescriptionUpdateRequest(
            group_id=own.group_id,
            member_id=own.member_id,
            topology_epoch=own.topology.epoch,
            topology_description=own.steps,
        )

    def leave(self, *, returns: bool = False) -> StreamsGroupHeartbeatRequest:
        """Return the heartbeat that leaves the group. Other members then get the tasks immediately.

        If `returns` is set, a static member intends to rejoin, and its tasks stay reserved until its session
        times out.
        """
        own = self._description
        epoch = LEAVING_FOR_RESTART if returns and own.instance_id is not None else LEAVING
        return StreamsGroupHeartbeatRequest(
            group_id=own.group_id, member_id=own.member_id, instance_id=own.instance_id, member_epoch=epoch
        )

    def handle_response(self, reported: Tasks, response: StreamsGroupHeartbeatResponse) -> bool:
        """Update the assignment. Returns whether the node is still the coordinator. Raises ApiError.

        `reported` are the `owned` tasks at the time of the request.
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
        """Replace both mappings as a whole, because another thread reads them."""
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
        """Called when the member has left the group or was removed. It stops all tasks and joins again."""
        self._epoch = JOINING
        self.assigned = NO_TASKS
        self._confirmed = None
        self._unchanged_heartbeats = 0
        self.must_stop = True
        self.progress_reports.reset()

    def change_ids(self, process_id: str, member_id: str) -> None:
        """Called when the member has left the group. It joins again with these ids."""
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
