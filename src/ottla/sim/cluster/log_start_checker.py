"""Checks log start offsets.

A log start offset may only advance through DeleteRecords or retention, and never past the high watermark.
"""

from collections.abc import Iterator, Sequence

from ottla.protocol.ids import TopicPartition
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import SimMachine


class LogStartChecker:
    """Checks log start offsets, and tracks which records consumers are allowed to miss."""

    def __init__(self, brokers: Sequence[SimMachine], partitions: Sequence[TopicPartition]) -> None:
        self._brokers = brokers
        self._allowed: dict[TopicPartition, int] = {}
        self._deleted_below: dict[TopicPartition, int] = {}
        self._may_retention_delete = False
        self.watch(partitions)

    def watch(self, partitions: Sequence[TopicPartition]) -> None:
        """Start checking these partitions too. They must still be empty."""
        self._allowed |= dict.fromkeys(partitions, 0)
        self._deleted_below |= dict.fromkeys(partitions, 0)

    def allow(self, topic_partition: TopicPartition, offset: int) -> None:
        """Allow deletion of the records below `offset`."""
        self._allowed[topic_partition] = max(offset, self._allowed[topic_partition])

    def allow_retention(self) -> None:
        """Allow retention to delete any committed record."""
        self._may_retention_delete = True

    def deleted_below(self, topic_partition: TopicPartition) -> int:
        """Return the offset below which records may be missing. Raises Violation."""
        self.check()
        return self._deleted_below[topic_partition]

    def check(self) -> None:
        """Check all replicas. Raises Violation."""
        for topic_partition, allowed in self._allowed.items():
            for host, partition in self.replicas(topic_partition):
                start = partition.log.log_start_offset
                if start > allowed and not self._may_retention_delete:
                    raise Violation(
                        Invariant.DURABILITY,
                        f"{topic_partition} starts at {start} on {host}, "
                        f"but only records below {allowed} were deleted",
                    )
                if partition.leader is not None and start > partition.high_watermark:
                    raise Violation(
                        Invariant.HIGH_WATERMARK,
                        f"{topic_partition} starts at {start} on {host}, "
                        f"but its high watermark is {partition.high_watermark}",
                    )
                self._deleted_below[topic_partition] = max(start, self._deleted_below[topic_partition])

    def replicas(self, topic_partition: TopicPartition) -> Iterator[tuple[str, Partition]]:
        """Yield a (host, partition) pair for each online replica."""
        for machine in self._brokers:
            if machine.node is None or machine.node.services is None or machine.node.services.broker is None:
                continue
            partition = partitions_of(machine.node).find(*topic_partition)
            if partition is not None and not partition.is_offline:
                yield machine.host, partition
