"""Checks that compaction keeps each key's newest record at its offset, and keeps recent tombstones."""

from ottla.protocol.ids import TopicPartition
from ottla.server.core.log.partition_log import PartitionLog
from ottla.sim.checkers.durability import records_of
from ottla.sim.history import PartitionHistory, short
from ottla.sim.invariants import Invariant, Violation

_SLACK_S = 60
"""A margin of error, since a producer may receive its acknowledgement long after the broker wrote the
record."""


def check_compacted(
    partition: TopicPartition, history: PartitionHistory, log: PartitionLog, now_s: float
) -> None:
    """Check that a compacted log still has each key's newest acknowledged record. Raises Violation."""
    stored = records_of(log)
    latest: dict[bytes, int] = {record.key or b"": offset for offset, record in sorted(stored.items())}

    newest: dict[bytes, int] = {}
    for offset, acknowledged in sorted(history.acknowledged.items()):
        newest[acknowledged.key] = offset
        if offset in stored and stored[offset].value != acknowledged.value:
            raise Violation(
                Invariant.COMPACTION,
                f"{partition}@{offset} was acknowledged as {short(acknowledged.value)}, "
                f"the log has {short(stored[offset].value)}",
            )

    retention_s = log.config.delete_retention_ms / 1000
    for key, offset in newest.items():
        record = history.acknowledged[offset]
        expired = record.value is None and now_s - record.at_s > retention_s - _SLACK_S
        if latest.get(key, -1) < offset and not expired:
            raise Violation(
                Invariant.COMPACTION,
                f"{partition}@{offset} is the newest record of {key!r}, {short(record.value)}, "
                "but it is missing",
            )
