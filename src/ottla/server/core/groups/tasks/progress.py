"""Volatile state of a Kafka Streams application, which the coordinator does not store in the log."""

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from ottla.protocol.streams_topic_plan import TopicPlan
from ottla.server.core.groups.tasks.task import TaskId, TaskIds
from ottla.server.core.metadata.topics import TopicsImage
from ottla.server.core.state_machine.maps import PersistentMap

_UNKNOWN: Final = 2**63 - 1
"""Kafka Streams reports this offset if it does not know the real one."""


class TaskOffsets(NamedTuple):
    """How far a member has restored the state of its tasks, as sums of the offsets of their changelogs."""

    restored: Mapping[TaskId, int] | None = None
    ends: Mapping[TaskId, int] | None = None
    """The end offsets of the changelogs. Like `restored`, None until the member reports them."""
    unknown_since_ms: int | None = None
    """Monotonic time since which the member has had warm-up tasks, but no known lag for any of them.

    None if the member is not in that situation.
    """

    def end(self, task: TaskId) -> int | None:
        """Return the end of the changelogs of a task, or None if unknown."""
        end = (self.ends or {}).get(task)
        return None if end == _UNKNOWN else end

    def lag(self, task: TaskId) -> int | None:
        """Return how many offsets the member has not restored yet, or None if unknown."""
        end = self.end(task)
        restored = (self.restored or {}).get(task, _UNKNOWN)
        return None if end is None or restored == _UNKNOWN else end - restored

    def after_heartbeat(
        self,
        restored: Mapping[TaskId, int] | None,
        ends: Mapping[TaskId, int] | None,
        warming_up: TaskIds,
        now_ms: int,
    ) -> "TaskOffsets":
        """Return the offsets after a heartbeat. If `restored` or `ends` is None, it is unchanged."""
        new = TaskOffsets(
            self.restored if restored is None else restored, self.ends if ends is None else ends
        )
        if not warming_up or any(new.lag(task) is not None for task in warming_up):
            return new
        return new._replace(
            unknown_since_ms=now_ms if self.unknown_since_ms is None else self.unknown_since_ms
        )


NO_REPORT: Final = TaskOffsets()


class DescriptionRequest(NamedTuple):
    """The last request to a member for the description of the topology."""

    until_ms: int
    """Monotonic time at which another member may be asked."""
    attempts: int
    """Number of requests so far."""


_EMPTY: PersistentMap[str, Any] = PersistentMap()


class StreamsProgress(NamedTuple):
    """The volatile state of one group."""

    topics: TopicsImage | None = None
    """The topics of the cluster for which `topic_hash` and `plan` were computed."""
    topic_hash: int = 0
    """Hash of the application's topics. See `modern/topic_hash.py`."""
    plan: TopicPlan = TopicPlan({})
    offsets: PersistentMap[str, TaskOffsets] = _EMPTY
    """The reported task offsets by member id, for members that have sent a heartbeat to this coordinator."""
    endpoint_epoch: int = 0
    """Incremented when the tasks or addresses of members that serve queries have changed."""
    is_delayed: bool = False
    """Whether the new group still waits for more members."""
    stopped_by: str | None = None
    """Id of the member that has requested the shutdown of the whole application, or None."""
    description: bytes | None = None
    """The description of the topology, encoded as in requests and responses (KIP-1331)."""
    description_request: DescriptionRequest | None = None
