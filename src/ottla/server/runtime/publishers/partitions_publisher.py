"""Applies new metadata to this broker's partitions.

Deleted partitions are handled first, then those that the broker leads, and finally those that it follows.
"""

from collections.abc import Callable, Iterable, Iterator

from ottla.server.core.log.files.disk_waits import DiskSteps, DiskWait
from ottla.server.core.metadata.delta import PartitionChange
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.local_changes import LocalChanges
from ottla.server.core.metadata.topics import Topic
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.partitions.partitions import Partitions
from ottla.server.runtime.peers.replica_fetchers import ReplicaFetchers


class PartitionsPublisher:
    """Applies the partition changes in each new image that affect this broker."""

    def __init__(
        self,
        partitions: Partitions,
        fetchers: ReplicaFetchers,
        image: Callable[[], MetadataImage],
        clock: Clock,
    ) -> None:
        """`image` returns the latest image, which may be ahead of the changes being published."""
        self._partitions = partitions
        self._fetchers = fetchers
        self._image = image
        self._clock = clock

    def stop_leading(self, deleted: Iterable[Topic]) -> None:
        """Stop leading the partitions of deleted topics right away, because a new topic may reuse a name."""
        now = self._clock.now()
        for topic in deleted:
            for partition in self._partitions.of_topic(topic.name):
                partition.depose(now)

    def publish(self, changes: LocalChanges) -> Iterator[DiskWait | None]:
        """Apply `changes`, one partition per step."""
        for change in changes.removed:
            yield from self._remove(change)
            yield None

        for change in changes.leading:
            yield from self._prepare(change)
            self._lead(change)
            yield None

        for change in changes.following:
            yield from self._prepare(change)
            self._follow(change)
            yield None

    def _prepare(self, change: PartitionChange) -> DiskSteps[None]:
        if change.after is not None and not self._is_deleted(change.topic):
            yield from self._partitions.prepare(change.topic, change.partition_id, change.after)

    def _remove(self, change: PartitionChange) -> DiskSteps[None]:
        removed = self._partitions.find(change.topic.name, change.partition_id)
        if removed is not None:
            yield from removed.wait_until_settled()
            self._fetchers.forget(removed)
        self._partitions.remove(change.topic, change.partition_id, self._clock.now())

    def _lead(self, change: PartitionChange) -> None:
        if change.after is None or self._is_deleted(change.topic):
            return
        led = self._partitions.lead(change.topic, change.partition_id, change.after, self._clock.now())
        if led is not None:
            self._fetchers.forget(led)

    def _follow(self, change: PartitionChange) -> None:
        if change.after is None or self._is_deleted(change.topic):
            return
        followed = self._partitions.follow(change.topic, change.partition_id, change.after, self._clock.now())
        if followed is not None:
            self._fetchers.follow(followed)

    def _is_deleted(self, topic: Topic) -> bool:
        """Return whether a newer image has deleted the topic, so its partitions can be skipped."""
        return self._image().topics.by_id(topic.id) is None
