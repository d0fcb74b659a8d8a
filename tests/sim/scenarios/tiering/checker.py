"""Compares the objects in the store with the logs, without relying on the brokers' remote log metadata."""

import asyncio
import json
from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from ottla.protocol.ids import TopicPartition
from ottla.server.core.tiering.layout import INDEXES, LOG, MANIFEST
from ottla.sim.cluster.log_start_checker import LogStartChecker
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.tiering.store import SimObjects

_CHECK_INTERVAL_S: Final = 0.1
_CLEAN_WITHIN_S: Final = 60


class StoreChecker:
    """The methods raise Violation."""

    def __init__(
        self, store: SimObjects, starts: LogStartChecker, partitions: Sequence[TopicPartition]
    ) -> None:
        self._objects = store.objects
        self._starts = starts
        self._partitions = partitions
        self._described: dict[str, tuple[TopicPartition, range]] = {}
        """What each manifest has said, by the name that the objects of its copy share."""

    async def watch(self) -> None:
        """Check that the store has all records that a replica has deleted only from its disk."""
        while True:
            copied: defaultdict[TopicPartition, list[range]] = defaultdict(list)
            for partition, offsets in self._complete_copies().values():
                copied[partition].append(offsets)
            for partition in self._partitions:
                self._check_history(partition, copied[partition])
            await asyncio.sleep(_CHECK_INTERVAL_S)

    async def until_only_history_is_left(self) -> None:
        """Wait until each object belongs to a complete copy with records that have not expired."""
        for _ in range(_CLEAN_WITHIN_S):
            if not self._orphans():
                return
            await asyncio.sleep(1)
        raise Violation(Invariant.NO_ORPHANS, f"the store still has {', '.join(self._orphans()[:3])}")

    def forget_partitions(self) -> None:
        """Allow the deletion of all history, because the topics are about to be deleted."""
        self._partitions = ()

    def _orphans(self) -> list[str]:
        needed = {
            name
            for name, (partition, offsets) in self._complete_copies().items()
            if partition in self._partitions and offsets.stop > self._starts.deleted_below(partition)
        }
        return [key for key in self._objects if key.rpartition(".")[0] not in needed]

    def _check_history(self, partition: TopicPartition, copied: list[range]) -> None:
        end = self._starts.deleted_below(partition)
        for offsets in sorted(copied, key=lambda offsets: offsets.start):
            if offsets.start <= end:
                end = max(end, offsets.stop)
        for host, replica in self._starts.replicas(partition):
            if replica.log.local_start_offset > end:
                raise Violation(
                    Invariant.COMPLETE_HISTORY,
                    f"{host} has {partition} from {replica.log.local_start_offset} on, "
                    f"but the store lacks the offset {end}",
                )

    def _complete_copies(self) -> dict[str, tuple[TopicPartition, range]]:
        names = [key.removesuffix(MANIFEST) for key in self._objects if key.endswith(MANIFEST)]
        return {
            name: self._describe(name)
            for name in names
            if all(self._objects.get(name + suffix) for suffix in (LOG, INDEXES, MANIFEST))
        }

    def _describe(self, name: str) -> tuple[TopicPartition, range]:
        if name not in self._described:
            copy = json.loads(self._objects[name + MANIFEST])["remoteLogSegmentMetadata"]
            partition = TopicPartition(**copy["remoteLogSegmentId"]["topicIdPartition"]["topicPartition"])
            self._described[name] = partition, range(copy["startOffset"], copy["endOffset"] + 1)
        return self._described[name]
