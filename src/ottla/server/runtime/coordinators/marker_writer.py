"""Writes transaction markers to partitions that this broker leads."""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset, TopicPartition
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.protocol.uuid import ZERO
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.offsets.complete_transaction import CompleteTransaction
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.partition_log import Origin
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.core.state_machine.transaction_marker import TransactionMarker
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


class MarkerWriter:
    """Writes markers to local partitions, on behalf of a local or remote transaction coordinator."""

    def __init__(
        self, partitions: Partitions, groups: Coordinators[GroupsConfig], clock: Clock, timeout_ms: int
    ) -> None:
        """`timeout_ms` is how long to wait for a marker to reach all in-sync replicas."""
        self._partitions = partitions
        self._groups = groups
        self._clock = clock
        self._timeout_ms = timeout_ms

    def write(self, marker: TransactionMarker, to: TopicPartition) -> Deferred[ErrorCode]:
        """Write one marker. The result is available once all in-sync replicas have it."""
        if to.topic == GROUP_METADATA_TOPIC:
            completed = self._groups.submit_unbatched(to.partition, CompleteTransaction(marker))
            return completed.then(
                lambda error: ErrorCode.NOT_LEADER_OR_FOLLOWER if error in _NOT_READY else error
            )

        partition, error = self._partitions.find_leader(to.topic, ZERO, to.partition)
        if partition is None:
            return settled_deferred(error)

        now = self._clock.now()
        batch = build_end_transaction(
            marker.is_commit,
            producer_id=marker.producer.id,
            producer_epoch=marker.producer.epoch,
            coordinator_epoch=marker.coordinator_epoch,
            timestamp=now.wall_ms,
        )

        try:
            appended = partition.append(
                batch, now, Origin.COORDINATOR, ALL_IN_SYNC, transaction_version=marker.transaction_version
            )
        except AppendRefused as refused:
            return settled_deferred(refused.error)
        except OSError:
            return settled_deferred(ErrorCode.KAFKA_STORAGE_ERROR)

        end = Offset(appended.last_offset + 1)
        deadline_ms = now.mono_ms + self._timeout_ms
        return wait_until_committed(partition, end, deadline_ms, now) or settled_deferred(ErrorCode.NONE)
