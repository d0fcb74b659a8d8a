"""Simulated Kafka Streams application members that follow the group protocol."""

from typing import Any

from ottla.protocol.config_resource import ConfigResourceType
from ottla.protocol.member_epochs import JOINING, LEAVING
from ottla.protocol.streams_topology import InternalTopic, Subtopology, Topology
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.server.core.groups.streams.heartbeat import HeartbeatResponse, StreamsHeartbeat
from ottla.server.core.groups.tasks.task import NO_TASKS, TaskId, TaskIds, Tasks
from ottla.server.core.groups.types.streams import StreamsGroup
from ottla.server.core.metadata.replay import apply
from tests.server.core.groups.consumers import with_topics
from tests.server.core.groups.coordinator import Coordinator


def internal(name: str, partitions: int = 0) -> InternalTopic:
    return InternalTopic(name, partitions, 0, ())


def subtopology(id_: str, *sources: str, **fields: Any) -> Subtopology:
    names = ("source_topic_regex", "repartition_sink_topics", "repartition_source_topics")
    empty = dict.fromkeys((*names, "state_changelog_topics", "copartition_groups"), ())
    return Subtopology(**{"id": id_, "source_topics": sources, **empty, **fields})


COUNT = Topology(0, (subtopology("0", "t", state_changelog_topics=(internal("changelog"),)),))
"""Counts records by their key."""


def tasks(*partitions: int, of: str = "0") -> TaskIds:
    return frozenset([TaskId(of, partition) for partition in partitions])


def heartbeat(member_id: str, epoch: int, owned: Tasks | None = None, **fields: Any) -> StreamsHeartbeat:
    values: dict[str, Any] = {
        "group_id": "g",
        "endpoint_epoch": 0,
        "instance_id": None,
        "rack_id": None,
        "rebalance_timeout_ms": None,
        "topology": None,
        "process_id": None,
        "endpoint": None,
        "client_tags": None,
        "restored_offsets": None,
        "end_offsets": None,
        "stops_application": False,
        "can_describe": True,
        "client_id": "client",
        "client_host": "/127.0.0.1",
    }
    return StreamsHeartbeat(member_id=member_id, member_epoch=epoch, owned=owned, **{**values, **fields})


def join(member_id: str, topology: Topology = COUNT, **fields: Any) -> StreamsHeartbeat:
    usual = {"rebalance_timeout_ms": 60_000, "topology": topology, "process_id": f"process-{member_id}"}
    return heartbeat(member_id, JOINING, NO_TASKS, **{**usual, **fields})


def with_changelog(partitions: int = 4) -> Coordinator:
    """Return a coordinator whose cluster has all topics of `COUNT`."""
    return Coordinator(image=with_topics(t=partitions, changelog=partitions))


def override(coordinator: Coordinator, name: str, value: int) -> None:
    record = ConfigRecord(
        resource_type=ConfigResourceType.GROUP, resource_name="g", name=f"streams.{name}", value=str(value)
    )
    coordinator.image = apply(coordinator.image, record)


class Application:
    """Members of streams groups. They start and stop the tasks that the coordinator assigns."""

    def __init__(self, coordinator: Coordinator) -> None:
        self.coordinator = coordinator
        self.epochs: dict[str, int] = {}
        self.tasks: dict[str, Tasks] = {}

    def join(self, member_id: str, **fields: Any) -> None:
        self._accept(self.coordinator.ask(join(member_id, **fields)))

    def leave(self, member_id: str, epoch: int = LEAVING, **fields: Any) -> None:
        response = self.coordinator.ask(heartbeat(member_id, epoch, **fields))
        assert response == HeartbeatResponse(member_id, epoch)
        del self.epochs[member_id], self.tasks[member_id]

    def beat(self, member_id: str, **fields: Any) -> None:
        request = heartbeat(member_id, self.epochs[member_id], self.tasks[member_id], **fields)
        self._accept(self.coordinator.ask(request))

    def settle(self, expected_state: str = "Stable") -> dict[str, Tasks]:
        """Send heartbeats until nothing changes, and return the tasks of each member."""
        while True:
            self.coordinator.advance(self.coordinator.config.group_streams.heartbeat_interval_ms.default)
            before = dict(self.epochs), dict(self.tasks)
            for member_id in sorted(self.epochs):
                self.beat(member_id)
            if (self.epochs, self.tasks) == before:
                assert streams_group(self.coordinator).state_name == expected_state
                return self.tasks

    def _accept(self, response: HeartbeatResponse) -> None:
        self.epochs[response.member_id] = response.member_epoch
        if response.tasks is not None:
            self.tasks[response.member_id] = response.tasks
        active = [task for owned in self.tasks.values() for task in owned.active]
        assert len(set(active)) == len(active), "each task runs once"


def streams_group(coordinator: Coordinator, group_id: str = "g") -> StreamsGroup:
    group = coordinator.state.groups[group_id]
    assert isinstance(group, StreamsGroup)
    return group
