"""Writes transaction markers to partitions that this broker leads.

The markers that one event-loop iteration has for a partition are appended in the next one, with one write.
"""

import asyncio
from collections import defaultdict
from collections.abc import Sequence
from functools import partial
from itertools import groupby
from typing import NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.protocol.uuid import ZERO
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.offsets.complete_transaction import CompleteTransaction
from ottla.server.core.log.append_refused import AppendRefused
from ottla.server.core.log.partition_log import Origin
from ottla.server.core.state_machine.deferred import Deferred, settled
from ottla.server.core.state_machine.transaction_marker import TransactionMarker
from ottla.server.runtime.coordinators.coordinator_log import marker_batch
from ottla.server.runtime.coordinators.coordinators import Coordinators
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.partitions.partition import ALL_IN_SYNC, wait_until_committed
from ottla.server.runtime.partitions.partitions import Partitions

_NOT_READY = frozenset(
    {
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode.NOT_COORDINATOR,
    }
)


class _Pending(NamedTuple):
    """A marker that is not written yet, and its result."""

    marker: TransactionMarker
    written: Deferred[ErrorCode]


class MarkerWriter:
    """Writes markers to local partitions, on behalf of a local or remote transaction coordinator."""

    def __init__(
        self, partitions: Partitions, groups: Coordinators[GroupsConfig], clock: Clock, timeout_ms: int
    ) -> None:
        """`timeout_ms` limits the time until all in-sync replicas have a marker."""
        self._partitions = partitions
        self._groups = groups
        self._clock = clock
        self._timeout_ms = timeout_ms
        self._pending: defaultdict[TopicPartition, list[_Pending]] = defaultdict(list)

    def write(self, marker: TransactionMarker, to: TopicPartition) -> Deferred[ErrorCode]:
        """Write one marker. The result is available when all in-sync replicas have it."""
        if to.topic == GROUP_METADATA_TOPIC:
            completed = self._groups.submit_alone(to.partition, CompleteTransaction(marker))
            return completed.then(
                lambda error: ErrorCode.NOT_LEADER_OR_FOLLOWER if error in _NOT_READY else error
            )
        if to not in self._pending:
            asyncio.get_running_loop().call_soon(self._write_pending, to)
        written: Deferred[ErrorCode] = Deferred()
        self._pending[to].append(_Pending(marker, written))
        return written

    def _write_pending(self, to: TopicPartition) -> None:
        """Write the markers for one partition together. If one is refused, write the rest singly."""
        for _, of_version in groupby(self._pending.pop(to), lambda entry: entry.marker.transaction_version):
            entries = list(of_version)
            for entry in self._write_first(entries, to):
                self._write_first([entry], to)

    def _write_first(self, entries: Sequence[_Pending], to: TopicPartition) -> Sequence[_Pending]:
        """Write or refuse at least one marker. Return the remaining entries."""
        try:
            count, result = self._append([entry.marker for entry in entries], to)
        except Exception as fault:  # noqa: BLE001  the readers get it
            for entry in entries:
                entry.written.fail(fault)
            return ()
        result.read(partial(_settle, entries[:count]))
        return entries[count:]

    def _append(
        self, markers: Sequence[TransactionMarker], to: TopicPartition
    ) -> tuple[int, Deferred[ErrorCode]]:
        """Append the first markers with one write. Return their number, and their common result."""
        partition, error = self._partitions.find_leader(to.topic, ZERO, to.partition)
        if partition is None:
            return len(markers), settled(error)
        now = self._clock.now()
        batches = [marker_batch(marker, now.wall_ms) for marker in markers]
        version = markers[0].transaction_version
        try:
            offsets = partition.append_run(
                batches, now, ALL_IN_SYNC, origin=Origin.COORDINATOR, transaction_version=version
            )
            if not offsets:  # the first marker is fenced, or needs a new segment or the log's timestamp
                partition.append(
                    batches[0], now, Origin.COORDINATOR, ALL_IN_SYNC, transaction_version=version
                )
        except AppendRefused as refused:
            return 1, settled(refused.error)
        except OSError:
            return len(markers), settled(ErrorCode.KAFKA_STORAGE_ERROR)
        deadline_ms = now.mono_ms + self._timeout_ms
        committed = wait_until_committed(partition, partition.log.log_end_offset, deadline_ms, now)
        return len(offsets) or 1, committed or settled(ErrorCode.NONE)


def _settle(entries: Sequence[_Pending], error: ErrorCode) -> None:
    for entry in entries:
        entry.written.settle(error)
