"""In-memory state for a Kafka Streams application, which the coordinator doesn't store in the log."""

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from ottla.protocol.streams_topic_plan import TopicPlan
from ottla.server.core.groups.tasks.task import TaskId, TaskIds
from ottla.server.core.metadata.topics import TopicsImage
from ottla.server.core.state_machine.maps import PersistentMap

_UNKNOWN: Final = 2**63 - 1
"""The offset that Kafka Streams reports when the real offset is unknown."""


class TaskOffsets(NamedTuple):
    """A member's state restoration progress, as the sum of each task's changelog offsets."""

    restored: Mapping[TaskId, int] | None = None
    ends: Mapping[TaskId, int] | None = None
    """The changelog end offsets. Like `restored`, this is None until the member reports them."""
    unknown_since_ms: int | None = None
    """The monotonic time since which the member has had warm-up tasks without a known lag.

    None if the member has no warm-up tasks, or if the lag is known for at least one of them.
    """

    def end(self, task: TaskId) -> int | None:
        """Return the end offset of a task's changelogs, or None if it is unknown."""
        end = (self.ends or {}).get(task)
        return None if end == _UNKNOWN else end

    def lag(self, task: TaskId) -> int | None:
        """Return how many offsets the member still has to restore, or None if that is unknown."""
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
        """Return the offsets updated from a heartbeat. Passing None keeps the previous value."""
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
    """The most recent request for a member to send the topology description."""

    until_ms: int
    """The monotonic time after which another member may be asked."""
    attempts: int
    """Number of requests so far."""


_EMPTY: PersistentMap[str, Any] = PersistentMap()


class StreamsProgress(NamedTuple):
    """A streams group's in-memory state."""

    topics: TopicsImage | None = None
    """The topic metadata from which `topic_hash` and `plan` were computed."""
    topic_hash: int = 0
    """Hash of the application's topics. See `modern/topic_hash.py`."""
    plan: TopicPlan = TopicPlan({})
    offsets: PersistentMap[str, TaskOffsets] = _EMPTY
    """The reported task offsets by member id, for members that have sent a heartbeat to this coordinator."""
    endpoint_epoch: int = 0
    """Incremented whenever a member that serves queries changes its tasks or address."""
    is_delayed: bool = False
    """Whether the group is new and is still waiting for more members."""
    stopped_by: str | None = None
    """The id of the member that asked to shut down the whole application, if any."""
    description: bytes | None = None
    """The topology description, in its wire format (KIP-1331)."""
    description_request: DescriptionRequest | None = None
