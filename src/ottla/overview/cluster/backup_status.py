"""Reads the status of a cluster's latest restore point.

The status is stored in a topic, so that it outlives the backup.
"""

import json
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import LATEST, list_offsets
from ottla.client.core.admin.single_record import fetch_record_at
from ottla.client.core.call import raise_error
from ottla.client.runtime.ports import wall_ms
from ottla.protocol.errors import AuthorizationFailed, KafkaError
from ottla.protocol.ids import TopicPartition

STATUS_PARTITION: Final = TopicPartition("_backup-status", 0)
_TIMEOUT_MS: Final = 2_000


class BackupStatus(NamedTuple):
    """The status that a backup publishes for each restore point."""

    time_ms: int
    age_max_ms: int
    """The age after which the next restore point is overdue."""
    omissions: int
    """The number of issues that make the restore point incomplete or unreliable."""
    is_replaced: int = False
    """Whether the backup was handed over to a restored cluster."""

    @property
    def age_ms(self) -> int:
        return max(0, wall_ms() - self.time_ms)


async def fetch_backup_status(cluster: Cluster, leader: int | None) -> BackupStatus | None:
    """Return the latest backup status, or None if there isn't one or the user can't read it.

    Raises KafkaError if `STATUS_PARTITION` is unavailable, or if its last record isn't a valid status.
    """
    if leader is None:
        raise KafkaError(f"{STATUS_PARTITION} has no leader.")

    try:
        ends = await cluster.call(list_offsets(leader, {STATUS_PARTITION: LATEST}), _TIMEOUT_MS)
        raise_error(ends[STATUS_PARTITION].error)
        last_offset = max(0, ends[STATUS_PARTITION].offset - 1)
        record, _ = await cluster.call(fetch_record_at(leader, STATUS_PARTITION, last_offset), _TIMEOUT_MS)
    except AuthorizationFailed:
        return None
    if record is None:
        return None

    try:
        fields = json.loads(record.value or b"")
        return BackupStatus(**{name: int(fields[name]) for name in BackupStatus._fields if name in fields})
    except (ValueError, TypeError, KeyError, OverflowError):
        raise KafkaError(f"The last record of {STATUS_PARTITION} is not from a backup.") from None
