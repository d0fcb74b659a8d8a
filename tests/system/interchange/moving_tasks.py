"""A streams group in which stateful tasks move to a second member."""

from typing import Any

from ottla.protocol.wire.messages.streams_group_heartbeat_request import (
    StreamsGroupHeartbeatRequest,
    Subtopology,
    TaskOffset,
    TopicInfo,
    Topology,
)
from tests.system.interchange.random_directories.broker import Broker

_COUNT = Subtopology(
    subtopology_id="0", source_topics=["t"], state_changelog_topics=[TopicInfo(name="changelog")]
)
_END = 1_000_000


class MovingTasks:
    """Two members in different processes. They run the tasks that the coordinator assigns."""

    def __init__(self, group: str) -> None:
        self._group = group
        self._epochs = {"a": 0, "b": 0}
        self._tasks: dict[str, list[Any]] = {member: [[], [], []] for member in self._epochs}

    def beat(self, broker: Broker, *, is_restored: bool) -> list[list[int]]:
        """Send a heartbeat of each member. Return their numbers of active, standby and warm-up tasks."""
        for member in self._epochs:
            response = broker.ask(
                "streams_group_heartbeat", 1, self._request(member, _END if is_restored else 0)
            )
            assert response.error_code == 0, response
            self._epochs[member] = response.member_epoch
            if response.active_tasks is not None:
                self._tasks[member] = [response.active_tasks, response.standby_tasks, response.warmup_tasks]
        return [
            [sum(len(each.partitions) for each in role) for role in tasks] for tasks in self._tasks.values()
        ]

    def _request(self, member: str, restored: int) -> StreamsGroupHeartbeatRequest:
        epoch, (active, standby, warmup) = self._epochs[member], self._tasks[member]
        copies = [partition for each in warmup for partition in each.partitions]
        return StreamsGroupHeartbeatRequest(
            group_id=self._group,
            member_id=member,
            member_epoch=epoch,
            process_id=member,
            rebalance_timeout_ms=300_000,
            topology=None if epoch else Topology(subtopologies=[_COUNT]),
            active_tasks=active,
            standby_tasks=standby,
            warmup_tasks=warmup,
            task_offsets=[TaskOffset(subtopology_id="0", partition=each, offset=restored) for each in copies],
            task_end_offsets=[TaskOffset(subtopology_id="0", partition=each, offset=_END) for each in copies],
        )
