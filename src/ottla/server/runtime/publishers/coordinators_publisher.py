"""Starts and stops coordinators when the leaders of their internal topics change."""

from collections.abc import Sequence
from typing import Any

from ottla.protocol.ids import LeaderEpoch
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.local_changes import LocalChanges
from ottla.server.runtime.coordinators.coordinators import Coordinators
from ottla.server.runtime.partitions.partitions import Partitions


class CoordinatorsPublisher:
    """Applies each new image's leader changes to the coordinators, after `PartitionsPublisher`."""

    def __init__(self, types: Sequence[Coordinators[Any]], partitions: Partitions) -> None:
        """`types` contains one `Coordinators` instance per coordinator type."""
        self._types = types
        self._partitions = partitions

    def publish(self, delta: MetadataDelta, changes: LocalChanges) -> None:
        for coordinators in self._types:
            self._follow_leadership(coordinators, changes)
            coordinators.on_metadata_changed(delta)

    def _follow_leadership(self, coordinators: Coordinators[Any], changes: LocalChanges) -> None:
        for change in (*changes.removed, *changes.following):
            if change.topic.name == coordinators.topic:
                coordinators.resign(change.partition_id)
        for change in changes.elected():
            if change.topic.name == coordinators.topic and change.after is not None:
                partition = self._partitions.find(coordinators.topic, change.partition_id)
                if partition is not None:  # it may already be deleted, or its disk may have failed
                    coordinators.elect(partition, LeaderEpoch(change.after.leader_epoch))
