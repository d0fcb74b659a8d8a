"""Applies committed metadata to a broker one image at a time, a few partitions per loop iteration.

Other requests are served in between. As with Kafka, a client that learns of a partition before its log exists
receives NOT_LEADER_OR_FOLLOWER and retries.
"""

import asyncio
from collections import deque
from collections.abc import Iterator

from ottla.protocol.ids import BrokerId
from ottla.server.core.log.files.disk_waits import DiskWait
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.local_changes import local_changes
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.disk_steps import end_of
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers.directory_assignments import DirectoryAssignments
from ottla.server.runtime.publishers.configs_publisher import ConfigsPublisher
from ottla.server.runtime.publishers.coordinators_publisher import CoordinatorsPublisher
from ottla.server.runtime.publishers.partitions_publisher import PartitionsPublisher

_PARTITIONS_PER_ITERATION = 8
_ITERATION_MS = 5
"""The most partitions to apply, and the most time to spend, in one event loop iteration.

If an image changes fewer partitions than that, they are all applied together.
"""


class BrokerMetadataPublisher:
    """Applies each new image to this broker's configuration, partitions and coordinators."""

    def __init__(
        self,
        broker: BrokerId,
        configs: ConfigsPublisher,
        partitions: PartitionsPublisher,
        coordinators: CoordinatorsPublisher,
        assignments: DirectoryAssignments,
        clock: Clock,
        tasks: Tasks,
    ) -> None:
        self._broker = broker
        self._clock = clock
        self._tasks = tasks
        self._configs = configs
        self._partitions = partitions
        self._coordinators = coordinators
        self._assignments = assignments
        self._waiting: deque[MetadataDelta] = deque()
        self._task: asyncio.Task[None] | None = None
        self._applied: MetadataImage | None = None
        self._disk_wait: DiskWait | None = None
        """The disk operation that the next step is waiting for, if any."""
        self._is_stopped = False

    def offset(self, newest: MetadataImage) -> int:
        """Return the offset of the last applied image. Until the logs are open, use `newest` instead."""
        return (self._applied or newest).provenance.offset

    def publish(self, image: MetadataImage, delta: MetadataDelta) -> None:
        if self._is_stopped:
            return

        self._partitions.stop_leading(delta.deleted_topics())
        self._waiting.append(delta)
        if self._task is None:
            steps = self._steps()
            is_large = len(delta.touched.get("partitions", ())) > _PARTITIONS_PER_ITERATION
            if is_large or self._run_steps(steps):
                self._task = self._tasks.start(self._finish(steps))

    async def wait(self) -> None:
        """Wait until everything published has been applied, and withheld replicas have been reported."""
        if self._task is not None:
            await self._task
        await self._assignments.wait_until_withheld()

    async def stop(self) -> None:
        """Stop applying metadata, because the logs are about to be closed."""
        self._is_stopped = True
        if self._task is not None:
            await self._tasks.end([self._task])

    async def _finish(self, steps: Iterator[DiskWait | None]) -> None:
        has_more = True
        while has_more:
            await (asyncio.sleep(0) if self._disk_wait is None else end_of(self._disk_wait))
            has_more = self._run_steps(steps)
        self._task = None

    def _run_steps(self, steps: Iterator[DiskWait | None]) -> bool:
        """Run the steps of one event-loop iteration, and return whether there may be more."""
        until_ms = self._clock.mono_ms() + _ITERATION_MS
        for done, wait in enumerate(steps, 1):
            self._disk_wait = wait
            if wait is not None or done == _PARTITIONS_PER_ITERATION or self._clock.mono_ms() >= until_ms:
                return True
        return False

    def _steps(self) -> Iterator[DiskWait | None]:
        """Apply all pending deltas, with one step per partition."""
        while self._waiting:
            yield from self._apply(self._waiting[0])
            self._applied = self._waiting.popleft().after

    def _apply(self, delta: MetadataDelta) -> Iterator[DiskWait | None]:
        """Apply a delta to the configuration first, then the partitions, then their coordinators."""
        self._configs.publish(delta.after, delta)
        changes = local_changes(delta, self._broker)
        yield from self._partitions.publish(changes)
        self._coordinators.publish(delta, changes)
        self._assignments.publish(delta.after, changes)
