"""Requests from Kafka Streams group members that join, move tasks, make mistakes and leave (KIP-1071)."""

from collections.abc import Sequence
from typing import Any

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.delete_groups_request import DeleteGroupsRequest
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.streams_group_describe_request import StreamsGroupDescribeRequest
from ottla.protocol.wire.messages.streams_group_heartbeat_request import (
    CopartitionGroup,
    Endpoint,
    KeyValue,
    StreamsGroupHeartbeatRequest,
    Subtopology,
    TaskIds,
    TaskOffset,
    TopicInfo,
    Topology,
)
from ottla.protocol.wire.messages.streams_group_topology_description_update_request import (
    StreamsGroupTopologyDescriptionUpdateRequest,
    TopologyDescription,
    TopologyDescriptionGlobalStore,
    TopologyDescriptionNode,
    TopologyDescriptionSubtopology,
)
from tests.support.waiting import wait_until
from tests.system.differential.recorder import Recorder

_COUNTS = TopicInfo(name="counts", topic_configs=[KeyValue(key="cleanup.policy", value="compact")])
COUNT = Subtopology(subtopology_id="0", source_topics=["lines"], state_changelog_topics=[_COUNTS])


def streams_groups(recorder: Recorder) -> None:
    recorder.create("lines", 4)
    recorder.create("counts", 4)
    recorder.create("words", 2)
    _wait_for_coordinators(recorder)
    _rebalances(recorder)
    _static_members(recorder)
    _topologies(recorder)
    _descriptions(recorder)
    _administration(recorder)


def _wait_for_coordinators(recorder: Recorder) -> None:
    """Wait until the node has loaded all groups."""
    recorder.send("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=["g"]))
    request = StreamsGroupDescribeRequest(group_ids=[f"absent {number}" for number in range(50)])

    def are_loaded() -> bool:
        groups = recorder.send("streams_group_describe", 0, request).groups
        return all(group.error_code == ErrorCode.GROUP_ID_NOT_FOUND for group in groups)

    wait_until(are_loaded)


class _Member:
    """Follows the protocol. Each response is recorded."""

    def __init__(self, recorder: Recorder, group: str, name: str, **fields: Any) -> None:
        self._recorder, self._group, self.name = recorder, group, name
        self._joining = {"rebalance_timeout_ms": 60_000, "process_id": f"process {name}", **fields}
        self._epoch, self._endpoint_epoch = 0, -1
        self._tasks: list[list[TaskIds]] = [[], [], []]

    def join(self, label: str, *subtopologies: Subtopology, topology_epoch: int = 0, **fields: Any) -> None:
        topology = Topology(epoch=topology_epoch, subtopologies=list(subtopologies or (COUNT,)))
        self._epoch, self._tasks = 0, [[], [], []]
        self.beat(label, topology=topology, **{**self._joining, **fields})

    def beat(self, label: str, version: int = 1, **fields: Any) -> None:
        """Send a heartbeat, and run the tasks of the response from now on."""
        active, standby, warmup = self._tasks
        values = {"active_tasks": active, "standby_tasks": standby, "warmup_tasks": warmup, **fields}
        response = self._send(f"{self.name} {label}", version, self._epoch, values)
        if response is not None and not response.error_code and response.member_epoch >= 0:
            self._epoch, self._endpoint_epoch = response.member_epoch, response.endpoint_information_epoch
            if response.active_tasks is not None:
                self._tasks = [response.active_tasks, response.standby_tasks, response.warmup_tasks]

    def fail(self, label: str, epoch_difference: int = 0, **fields: Any) -> None:
        """Send a heartbeat without tasks, which gets an error or changes nothing."""
        self._send(f"{self.name} {label}", 1, self._epoch + epoch_difference, fields)

    def leave(self, label: str, epoch: int = -1, **fields: Any) -> None:
        self._send(f"{self.name} {label}", 1, epoch, fields)

    def _send(self, label: str, version: int, epoch: int, fields: dict[str, Any]) -> Any:
        request = StreamsGroupHeartbeatRequest(
            group_id=self._group,
            member_id=self.name,
            member_epoch=epoch,
            endpoint_information_epoch=self._endpoint_epoch,
            **fields,
        )
        return self._recorder.record(label, "streams_group_heartbeat", version, request)


def _describe(recorder: Recorder, label: str, *groups: str) -> None:
    for version in (0, 1):
        request = StreamsGroupDescribeRequest(group_ids=list(groups), include_authorized_operations=True)
        recorder.record(f"describe {label} v{version}", "streams_group_describe", version, request)


def _rebalances(recorder: Recorder) -> None:
    first = _Member(recorder, "counting", "a", user_endpoint=Endpoint(host="host", port=7))
    second = _Member(recorder, "counting", "b", client_tags=[KeyValue(key="zone", value="z")], rack_id="r")
    first.join("joins")
    first.beat("has all tasks")
    first.beat("has them in version 0", version=0)
    second.join("joins")
    first.beat("must stop two tasks")
    _describe(recorder, "a rebalance", "counting")
    second.beat("waits")
    first.beat("has stopped them")
    second.beat("gets two tasks")
    offsets = [TaskOffset(subtopology_id="0", partition=0, offset=5)]
    second.beat("reports offsets", task_offsets=offsets, task_end_offsets=offsets)
    _describe(recorder, "two members", "counting")
    first.fail("is an epoch behind", -1)
    first.fail("is an epoch ahead", 1)
    second.beat("asks to stop the application", shutdown_application=True)
    first.beat("is asked to stop")
    first.leave("leaves")
    first.fail("is unknown")
    second.beat("has a new epoch")
    second.leave("leaves")
    _describe(recorder, "no members", "counting")


def _static_members(recorder: Recorder) -> None:
    first = _Member(recorder, "static", "c", instance_id="i")
    other = _Member(recorder, "static", "d", instance_id="i")
    first.join("joins as i")
    other.join("joins as i, too")
    first.beat("has all tasks")
    first.leave("restarts", -2, instance_id="i")
    _describe(recorder, "a restarting member", "static")
    other.join("replaces the member")
    first.fail("is fenced", instance_id="i")
    other.fail("is another instance", instance_id="j")
    other.leave("leaves", instance_id="i")


def _topologies(recorder: Recorder) -> None:
    """Join new groups with topologies that need topics, or can never work."""
    copartitioned = [CopartitionGroup(source_topics=[0, 1])]
    repartitioned = TopicInfo(name="repartitioned")
    topologies: dict[str, Sequence[Subtopology]] = {
        "a missing changelog": [
            Subtopology(
                subtopology_id="0",
                source_topics=["lines"],
                state_changelog_topics=[TopicInfo(name="created")],
            )
        ],
        "a missing source topic": [Subtopology(subtopology_id="0", source_topics=["absent", "lines"])],
        "topics with different partitions": [
            Subtopology(
                subtopology_id="0", source_topics=["lines", "words"], copartition_groups=copartitioned
            )
        ],
        "a repartition topic without a source": [
            Subtopology(subtopology_id="0", repartition_source_topics=[repartitioned])
        ],
        "a loop": [
            Subtopology(
                subtopology_id="0",
                repartition_sink_topics=["repartitioned"],
                repartition_source_topics=[repartitioned],
            )
        ],
        "a changelog with other partitions": [
            Subtopology(subtopology_id="0", source_topics=["words"], state_changelog_topics=[_COUNTS])
        ],
        "an internal topic": [Subtopology(subtopology_id="0", source_topics=["__consumer_offsets"])],
        "an invalid topic": [Subtopology(subtopology_id="0", source_topics=["a/b"])],
        "no subtopologies": [],
        "a regular expression": [Subtopology(subtopology_id="0", source_topic_regex=["l.*"])],
    }
    for label, subtopologies in topologies.items():
        member = _Member(recorder, f"with {label}", "e")
        member.beat(f"has {label}", topology=Topology(subtopologies=list(subtopologies)), **_JOINING)
        _describe(recorder, label, f"with {label}")
    member = _Member(recorder, "versions", "f")
    member.join("has topology 1", topology_epoch=1)
    member.join("has topology 2", topology_epoch=2)
    member.join("has topology 0", topology_epoch=0)
    member.join(
        "has another topology 1", Subtopology(subtopology_id="9", source_topics=["lines"]), topology_epoch=1
    )


def _descriptions(recorder: Recorder) -> None:
    """Send descriptions of a topology (KIP-1331). The first ones are refused."""
    source = TopologyDescriptionNode(name="from", node_type=1, source_topics=["lines"], successors=["count"])
    count = TopologyDescriptionNode(name="count", node_type=2, stores=["counts"], successors=["to"])
    sink = TopologyDescriptionNode(name="to", node_type=3, sink_topic="words")

    def send(label: str, *nodes: TopologyDescriptionNode, **fields: Any) -> None:
        description = TopologyDescription(
            subtopologies=[TopologyDescriptionSubtopology(subtopology_id="0", nodes=list(nodes))]
        )
        known = {"group_id": "described", "member_id": "g", "topology_description": description}
        request = StreamsGroupTopologyDescriptionUpdateRequest(**{**known, **fields})
        recorder.record(f"a description {label}", "streams_group_topology_description_update", 0, request)

    def describe(label: str) -> None:
        request = StreamsGroupDescribeRequest(
            group_ids=["described", "static", "absent"], include_topology_description=True
        )
        recorder.record(f"describe steps {label}", "streams_group_describe", 1, request)

    def with_global_store(
        source: TopologyDescriptionNode, processor: TopologyDescriptionNode
    ) -> TopologyDescription:
        return TopologyDescription(
            global_stores=[TopologyDescriptionGlobalStore(source=source, processor=processor)]
        )

    member = _Member(recorder, "described", "g")
    member.join("cannot be asked for a description", version=0)
    member.beat("is asked for a description")
    member.beat("is not asked again")
    send("without a member", member_id=" ")
    send("without a group", group_id="")
    send("of an absent group", group_id="absent")
    send("of an unknown member", member_id="a")
    send("of another topology", topology_epoch=1)
    send("with an unknown kind of step", TopologyDescriptionNode(node_type=4))
    send("with a wrong global store", topology_description=with_global_store(count, source))
    send("with a global store", topology_description=with_global_store(source, count))
    describe("with a global store")
    send("with three steps", source, count, sink)
    member.leave("leaves")
    describe("after the last member has left")


_JOINING: dict[str, Any] = {"rebalance_timeout_ms": 60_000, "process_id": "p"}


def _administration(recorder: Recorder) -> None:
    for types in (["streams"], ["Streams"]):
        request = ListGroupsRequest(types_filter=types)
        recorder.record(f"list groups of type {types[0]}", "list_groups", 5, request)
    names = ["counting", "versions", "absent"]
    recorder.record("delete groups", "delete_groups", 2, DeleteGroupsRequest(groups_names=names))
    _describe(recorder, "groups after their deletion", *names)
