"""Manages this broker's coordinators of one type, one per internal topic partition that it leads."""

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from ottla.java.hash_order import partition_for_key
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import LeaderEpoch
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import EMPTY, MetadataImage
from ottla.server.core.state_machine.decision import Command
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.runtime.coordinators.coordinator_type import CoordinatorType
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.step_queue import StepQueue
from ottla.server.runtime.machine_runner import MachineRunner
from ottla.server.runtime.partitions.partition import Partition

if TYPE_CHECKING:
    from ottla.server.runtime.coordinators.coordinator import Coordinator

Config = TypeVar("Config")
Response = TypeVar("Response")


class Coordinators(Generic[Config]):
    """Routes each command to the coordinator that is responsible for its key, such as a group id."""

    def __init__(
        self,
        type_: CoordinatorType[Config, Any, Any, Any],
        clock: Clock,
        deadlines: Deadlines,
    ) -> None:
        self.topic = type_.topic
        self.config = type_.config
        self._type = type_
        self._clock = clock
        self._deadlines = deadlines
        self._load_steps = StepQueue()
        self._image = EMPTY
        self._partition_count = 0
        self._coordinators: dict[int, Coordinator[Any, Any, Any]] = {}
        self._is_closed = False

    def use_image(self, image: MetadataImage) -> None:
        """Use the new cluster metadata for all future decisions."""
        topic = image.topics.by_name(self.topic)
        self._image = image
        self._partition_count = 0 if topic is None else len(topic.partitions)

        if self._coordinators:
            machine = self._type.create_machine(image)
            for coordinator in self._coordinators.values():
                coordinator.use(machine)

    def elect(self, partition: Partition, leader_epoch: LeaderEpoch) -> None:
        """Load `partition` now that this broker leads it. Does nothing if it was already the leader."""
        index = partition.topic_partition.partition
        current = self._coordinators.get(index)
        if self._is_closed or (current is not None and current.partition is partition):
            return

        # Imported lazily, because not every broker runs a coordinator.
        from ottla.server.runtime.coordinators.coordinator import Coordinator

        self.resign(index)
        self._coordinators[index] = Coordinator(
            self._type,
            self._type.create_machine(self._image),
            partition,
            leader_epoch,
            self._clock,
            self._deadlines,
            self._load_steps,
        )

    def resign(self, partition_index: int) -> None:
        """Unload a partition that has been deleted or is now led by another broker."""
        coordinator = self._coordinators.pop(partition_index, None)
        if coordinator is not None:
            coordinator.close()

    def partition_for(self, key: str) -> int | None:
        """Return the partition that is responsible for `key`, or None if the topic does not exist yet."""
        return partition_for_key(key, self._partition_count) if self._partition_count else None

    def submit(self, key: str, command: Command[Any, Response]) -> Deferred[Response]:
        """Run `command` on the coordinator for `key`. Reject it if the coordinator is on another broker."""
        runner = self._find(self.partition_for(key))
        return _refused(command, runner) if isinstance(runner, ErrorCode) else runner.submit(command)

    def submit_unbatched(self, partition: int, command: Command[Any, Response]) -> Deferred[Response]:
        """Run `command` on `partition`, appending its records separately.

        If the log rejects the records, no other command is affected. Transactional producers need this,
        because the log checks their epochs.
        """
        runner = self._find(partition)
        return (
            _refused(command, runner) if isinstance(runner, ErrorCode) else runner.submit_unbatched(command)
        )

    def read(self, key: str, command: Command[Any, Response]) -> Deferred[Response]:
        """Like `submit`, but for a read-only command, which only sees committed changes."""
        return self._read(self.partition_for(key), command)

    def committed_state(self, key: str) -> Any:
        """Return the committed state of the coordinator for `key`, or None if it isn't loaded here."""
        runner = self._find(self.partition_for(key))
        return None if isinstance(runner, ErrorCode) else runner.committed_states()[0]

    def read_all(self, command: Command[Any, Response]) -> Deferred[list[Response]]:
        """Like `read`, but on all of this broker's coordinators. Responses are in partition order."""
        if self._is_closed:
            return gather_deferreds([_refused(command, ErrorCode.COORDINATOR_NOT_AVAILABLE)])
        return gather_deferreds([self._read(partition, command) for partition in sorted(self._coordinators)])

    def on_metadata_changed(self, delta: MetadataDelta) -> None:
        """Notify all coordinators of new cluster metadata."""
        if self._coordinators:
            event = self._type.on_metadata_change(delta)
            if event is not None:
                for runner in self.runners():
                    runner.post(event)

    def runners(self) -> Iterator[MachineRunner[Any, Any, Any]]:
        """Yield the runner for each loaded partition."""
        for _, coordinator in sorted(self._coordinators.items()):
            if coordinator.runner is not None:
                yield coordinator.runner

    def close(self) -> None:
        """Unload all partitions, because the broker is shutting down."""
        self._is_closed = True
        for index in list(self._coordinators):
            self.resign(index)

    def _read(self, partition: int | None, command: Command[Any, Response]) -> Deferred[Response]:
        coordinator = self._coordinator(partition)
        return (
            _refused(command, coordinator)
            if isinstance(coordinator, ErrorCode)
            else coordinator.read(command)
        )

    def _coordinator(self, partition: int | None) -> "Coordinator[Any, Any, Any] | ErrorCode":
        if self._is_closed:
            return ErrorCode.COORDINATOR_NOT_AVAILABLE
        coordinator = None if partition is None else self._coordinators.get(partition)
        return ErrorCode.NOT_COORDINATOR if coordinator is None else coordinator

    def _find(self, partition: int | None) -> MachineRunner[Any, Any, Any] | ErrorCode:
        """Return the partition's runner, or an error code if it isn't running on this broker."""
        coordinator = self._coordinator(partition)
        if isinstance(coordinator, ErrorCode):
            return coordinator
        return coordinator.error if coordinator.runner is None else coordinator.runner


def _refused(command: Command[Any, Response], error: ErrorCode) -> Deferred[Response]:
    return settled_deferred(command.refused(ApiError(error)))
