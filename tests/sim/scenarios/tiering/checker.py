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
from ottla.sim.machine import SimMachine
from tests.sim.scenarios.tiering.store import SimObjects

_CHECK_INTERVAL_S: Final = 0.1
_CLEAN_WITHIN_S: Final = 60
_RIGHT_AFTER_S: Final = 10
"""How long a fault can keep an uploader from learning that its upload is no longer wanted."""
_LATE_UPLOAD_S: Final = 3600
"""How long an upload may stay if it arrived after its own deletion, and its broker was killed."""


class StoreChecker:
    """The methods raise Violation."""

    def __init__(
        self,
        store: SimObjects,
        brokers: Sequence[SimMachine],
        starts: LogStartChecker,
        partitions: Sequence[TopicPartition],
    ) -> None:
        self._store = store
        self._brokers = brokers
        self._objects = store.objects
        self._starts = starts
        self._partitions = partitions
        self._described: dict[str, tuple[TopicPartition, range]] = {}
        """What each manifest has said, by the name that the objects of its copy share."""
        self._nodes = {broker.host: broker.node for broker in brokers}
        self._exits_s: defaultdict[str, list[float]] = defaultdict(list)
        """The times at which each broker's process has ended."""

    async def watch(self) -> None:
        """Check that the store has all records that a replica has deleted only from its disk."""
        while True:
            self._note_exits()
            copied: defaultdict[TopicPartition, list[range]] = defaultdict(list)
            for partition, offsets in self._complete_copies().values():
                copied[partition].append(offsets)
            for partition in self._partitions:
                self._check_history(partition, copied[partition])
            await asyncio.sleep(_CHECK_INTERVAL_S)

    async def until_only_history_is_left(self) -> None:
        """Wait until each object belongs to a complete copy with records that have not expired."""
        orphans = await self._lasting_orphans()
        if orphans and all(map(self._has_lost_its_uploader, orphans)):
            for broker in self._brokers:  # simulating the hour would take minutes
                broker.clock_error_s += _LATE_UPLOAD_S
            orphans = await self._lasting_orphans()

        if orphans:
            raise Violation(Invariant.NO_ORPHANS, f"the store still has {', '.join(orphans[:3])}")

    def forget_partitions(self) -> None:
        """Allow the deletion of all history, because the topics are about to be deleted."""
        self._partitions = ()

    def _note_exits(self) -> None:
        for broker in self._brokers:
            if self._nodes[broker.host] not in (None, broker.node):
                self._exits_s[broker.host].append(asyncio.get_running_loop().time())
            self._nodes[broker.host] = broker.node

    def _has_lost_its_uploader(self, key: str) -> bool:
        """Return whether the object's writer died before it could delete the object again."""
        host, written_s = self._store.last_changes[key]
        return any(written_s <= exit_s <= written_s + _RIGHT_AFTER_S for exit_s in self._exits_s[host])

    async def _lasting_orphans(self) -> list[str]:
        for _ in range(_CLEAN_WITHIN_S):
            if not self._orphans():
                break
            await asyncio.sleep(1)
        return self._orphans()

    def _orphans(self) -> list[str]:
        needed = {
            name
            for name, (partition, offsets) in self._complete_copies().items()
            if partition in self._partitions and offsets.stop > self._served_from(partition)
        }
        return [key for key in self._objects if key.rpartition(".")[0] not in needed]

    def _served_from(self, partition: TopicPartition) -> int:
        """Return the first offset that consumers can read.

        If a leader is replaced before the followers learn of its new log start, the records return.
        """
        leaders = (replica for _, replica in self._starts.replicas(partition) if replica.leader is not None)
        starts = (leader.log.log_start_offset for leader in leaders)
        return min(starts, default=self._starts.deleted_below(partition))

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
