"""Checks durability on one node: every acknowledged or read record must still be at its offset."""

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import batches
from ottla.protocol.records.records import Record, records
from ottla.server.core.log.partition_log import PartitionLog
from ottla.sim.checkers.logs import log_bytes
from ottla.sim.history import PartitionHistory, short
from ottla.sim.invariants import Invariant, Violation


def records_of(log: PartitionLog) -> dict[int, Record]:
    """Return the log's data records, keyed by offset."""
    data = log_bytes(log)
    return {
        record.offset: record
        for position, header in batches(data)
        if not header.is_control
        for record in records(data, position, header)
    }


def check_survival(partition: TopicPartition, history: PartitionHistory, log: PartitionLog) -> None:
    """Check that all acknowledged or read records are still in the log, unchanged. Raises Violation."""
    stored = records_of(log)
    acknowledged = {offset: record.value for offset, record in history.acknowledged.items()}

    for kind, seen in (("acknowledged", acknowledged), ("read", history.read)):
        for offset, value in sorted(seen.items()):
            if offset < log.log_start_offset:
                continue
            if offset not in stored or stored[offset].value != value:
                actual = short(stored[offset].value) if offset in stored else "nothing"
                raise Violation(
                    Invariant.DURABILITY,
                    f"{partition}@{offset} was {kind} as {short(value)}, the log has {actual}",
                )
