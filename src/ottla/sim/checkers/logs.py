"""Checks a whole log for contiguous offsets, valid checksums and unbroken producer sequences."""

from collections.abc import Iterator

from ottla.protocol.records.batch import BatchHeader, batches, validate
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.partition_log import PartitionLog
from ottla.sim.invariants import Invariant, Violation

_SEQUENCES = 1 << 31


def log_bytes(log: PartitionLog) -> bytes:
    """Return the contents of all segments."""
    return b"".join(segment.file.read(0, segment.size) for segment in log.segments if segment.size)


def check_log(log: PartitionLog, *, lost_power: bool = False) -> None:
    """Check every batch in a log. Raises Violation.

    After a power loss, the ends of segments may be missing. The same is true of Apache Kafka.
    """
    end = log.segments.first.base_offset
    epoch = -1
    beginnings = log.segments.base_offsets if lost_power else []
    next_sequences: dict[tuple[int, int], int] = {}

    for header in _validated_headers(log):
        if end < header.base_offset and header.base_offset in beginnings:
            end = header.base_offset
            next_sequences.clear()

        if header.base_offset < end or (header.base_offset != end and not log.config.compacts):
            raise Violation(
                Invariant.CONTIGUOUS_OFFSETS,
                f"{log.partition} has a batch at {header.base_offset}, expected {end}",
            )
        if not log.config.compacts and header.last_offset - header.base_offset + 1 != header.record_count:
            raise Violation(
                Invariant.CONTIGUOUS_OFFSETS,
                f"{log.partition}@{header.base_offset} has {header.record_count} records",
            )
        if header.leader_epoch < epoch:
            raise Violation(
                Invariant.CONTIGUOUS_OFFSETS,
                f"{log.partition}@{header.base_offset} returns to the older epoch {header.leader_epoch}",
            )

        end = header.last_offset + 1
        epoch = header.leader_epoch
        if not log.config.compacts:
            _check_sequence(log, header, next_sequences)

    may_have_gaps = lost_power or log.config.compacts
    if end != log.log_end_offset and (
        end > log.log_end_offset or log.segments.active.size or not may_have_gaps
    ):
        raise Violation(
            Invariant.CONTIGUOUS_OFFSETS,
            f"{log.partition} ends at {end}, but its log end offset is {log.log_end_offset}",
        )


def _validated_headers(log: PartitionLog) -> Iterator[BatchHeader]:
    data = log_bytes(log)
    try:
        for position, header in batches(data):
            validate(data, position, header)
            yield header
    except CorruptBatch as error:
        raise Violation(Invariant.DATA_INTEGRITY, f"{log.partition} has an invalid batch: {error}") from error


def _check_sequence(
    log: PartitionLog, header: BatchHeader, next_sequences: dict[tuple[int, int], int]
) -> None:
    if header.producer_id < 0 or header.is_control:
        return

    key = (header.producer_id, header.producer_epoch)
    due = next_sequences.get(key)
    if due is not None and header.base_sequence != due:
        raise Violation(
            Invariant.IDEMPOTENCE,
            f"{log.partition}@{header.base_offset}: producer {key} has sequence "
            f"{header.base_sequence}, expected {due}",
        )

    next_sequences[key] = (header.base_sequence + header.record_count) % _SEQUENCES
