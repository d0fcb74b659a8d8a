"""Checks log matching, election safety and leader completeness for each partition."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from ottla.protocol.ids import Offset
from ottla.protocol.records.batch import BatchHeader, batches
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.segments.segment import Segment
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import SimMachine
from tests.sim.scenarios.cluster.compacted_records import CompactedRecords

_READ_BYTES = 1 << 20


class _Replica(NamedTuple):
    """A replica of a partition on a running broker."""

    host: str
    life: int
    """Number of restarts of the machine."""
    partition: Partition
    is_corrupted: bool
    """Whether the disk was corrupted on purpose. Then the replica is not compared."""


@dataclass(slots=True)
class _Known:
    """Everything that was ever committed to one partition."""

    leaders: dict[int, str] = field(default_factory=dict)
    """Host of the leader, by leader epoch."""
    committed: dict[int, bytes] = field(default_factory=dict)
    """Batches by base offset."""
    compacted: CompactedRecords = field(default_factory=CompactedRecords)
    """Used instead of `committed` if the topic is compacted."""
    end: int = 0
    """The highest high watermark that was seen."""
    checked: dict[tuple[str, int], int] = field(default_factory=dict)
    """Offset up to which each replica was compared, by host and restart count."""
    first_segments: dict[str, Segment] = field(default_factory=dict)
    """The first segment of each host at the last comparison.

    Each round of compaction replaces this segment.
    """


class ReplicaChecker:
    """Compares the replicas of all partitions: batch by batch, or record by record if compacted."""

    def __init__(self) -> None:
        self._known: dict[bytes, _Known] = {}
        """The committed history of each partition, by topic id and partition number."""
        self._last: dict[bytes, list[_Replica]] = {}

    def check(self, machines: Sequence[SimMachine]) -> None:
        """Check all replicas. Raises Violation."""
        self._last = found = _replicas(machines)
        for key, replicas in found.items():
            known = self._known.setdefault(key, _Known())
            # Highest watermark first: its newer records explain why compaction has removed older ones.
            for replica in sorted(replicas, key=lambda replica: -replica.partition.high_watermark):
                _check_high_watermark(replica)
                _compare(known, replica, replica.partition.high_watermark)
            leaders = [replica for replica in replicas if replica.partition.leader is not None]
            for replica in leaders:
                _check_leader(known, replica)
            for replica in leaders:
                if replica.partition.replica.epoch == max(
                    known.leaders
                ):  # leaders of older epochs may not know yet that they were replaced
                    _check_complete(known, replica)

    def are_equal(self) -> bool:
        """Return whether all replicas of each partition have the same log end offset and high watermark."""
        return all(
            len(
                {
                    (replica.partition.log.log_end_offset, replica.partition.high_watermark)
                    for replica in replicas
                }
            )
            == 1
            for replicas in self._last.values()
        )


def _replicas(machines: Sequence[SimMachine]) -> dict[bytes, list[_Replica]]:
    found: dict[bytes, list[_Replica]] = {}
    for machine in machines:
        services = None if machine.node is None else machine.node.services
        if services is None or services.broker is None:
            continue
        for partition in services.broker.partitions:
            if not partition.is_offline:
                key = partition.topic_id + partition.topic_partition.partition.to_bytes(4)
                found.setdefault(key, []).append(
                    _Replica(machine.host, machine.disk.life, partition, machine.disk.is_corrupted)
                )
    return found


def _check_high_watermark(replica: _Replica) -> None:
    partition = replica.partition
    if partition.high_watermark > partition.log.log_end_offset:
        raise Violation(
            Invariant.HIGH_WATERMARK,
            f"{partition.topic_partition} ends at {partition.log.log_end_offset} on {replica.host}, "
            f"its high watermark is {partition.high_watermark}",
        )


def _check_leader(known: _Known, replica: _Replica) -> None:
    epoch = replica.partition.replica.epoch
    leader = known.leaders.setdefault(epoch, replica.host)
    if leader != replica.host:
        raise Violation(
            Invariant.ELECTION_SAFETY,
            f"{leader} and {replica.host} lead {replica.partition.topic_partition} in epoch {epoch}",
        )


def _check_complete(known: _Known, replica: _Replica) -> None:
    """Check that the leader of the newest epoch has everything that was ever committed."""
    log = replica.partition.log
    if log.log_end_offset < known.end:
        raise Violation(
            Invariant.LEADER_COMPLETENESS,
            f"{replica.host} leads {replica.partition.topic_partition} "
            f"with log end offset {log.log_end_offset}, "
            f"but {known.end} is committed",
        )
    _compare(known, replica, known.end)


def _compare(known: _Known, replica: _Replica, end: int) -> None:
    """Compare the replica's batches below `end` with the committed ones."""
    log = replica.partition.log
    topic_partition = replica.partition.topic_partition
    key = replica.host, replica.life
    known.end = max(known.end, end)
    if log.config.compacts and known.first_segments.get(replica.host) is not log.segments.first:
        known.first_segments[replica.host] = log.segments.first
        known.checked[key] = 0
    start = max(known.checked.get(key, 0), log.local_start_offset)
    if start >= end or replica.is_corrupted:
        return
    if log.config.compacts:
        known.compacted.compare(topic_partition, replica.host, range(start, end), _batches(log, start, end))
        known.checked[key] = end
        return
    for header, data in _batches(log, start, end):
        if known.committed.setdefault(header.base_offset, data) != data:
            raise Violation(
                Invariant.LOG_MATCHING,
                f"{replica.host} has a different batch at {topic_partition}@{header.base_offset}",
            )
        known.checked[key] = header.last_offset + 1


def _batches(log: PartitionLog, start: int, end: int) -> Iterator[tuple[BatchHeader, bytes]]:
    while start < end:
        found = log.read(Offset(start), _READ_BYTES, end_offset=Offset(end), min_one_message=True)
        if not found.length and not log.config.compacts:
            # A follower that was emptied in the middle of a batch can have its high watermark there too.
            found = log.read(Offset(start), 1, end_offset=log.log_end_offset, min_one_message=True)
        data = found.file.read(found.position, found.length)
        assert data or log.config.compacts, "committed records can be read"
        if not data:
            return
        for position, header in batches(data):
            yield header, data[position : position + header.size]
            start = header.last_offset + 1
