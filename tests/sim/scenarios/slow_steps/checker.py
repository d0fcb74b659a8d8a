"""Compares every replica's producer state, and each in-memory copy of it, with the model."""

from collections.abc import Iterable, Iterator, Sequence

from ottla.protocol.records.batch import BatchHeader
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.copies import ProducerCopy
from ottla.server.core.log.producers.entry import ProducerEntry
from ottla.server.core.log.segments.segment import Segment
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import SimMachine
from tests.sim.scenarios.slow_steps.producer_model import Prefix


class ProducerStateChecker:
    """Follows all replicas. It must run often enough to see each batch before that batch is deleted."""

    def __init__(self, brokers: Sequence[SimMachine]) -> None:
        self._brokers = brokers
        self._histories: dict[tuple[bytes, int], _History] = {}
        self._replicas: dict[PartitionLog, _Replica] = {}

    @property
    def truncations(self) -> int:
        """How often the replicas were truncated or emptied."""
        return sum(replica.truncations for replica in self._replicas.values())

    def check(self) -> None:
        """Check the replicas that have changed. Raises Violation."""
        for host, partition in self._partitions():
            if (replica := self._replicas.get(partition.log)) is None:
                key = partition.topic_id, partition.topic_partition.partition
                history = self._histories.setdefault(key, _History())
                replica = self._replicas[partition.log] = _Replica(host, partition.log, history)
            replica.check(partition.high_watermark)

    def _partitions(self) -> Iterator[tuple[str, Partition]]:
        for machine in self._brokers:
            services = None if machine.node is None else machine.node.services
            if services is not None and services.broker is not None:
                for partition in services.broker.partitions:
                    if not partition.is_offline:
                        yield machine.host, partition


class _History:
    """Every batch that any replica of one partition has had."""

    def __init__(self) -> None:
        self.prefixes: dict[tuple[int, int], Prefix] = {}
        """The prefix that each batch ends, by the batch's leader epoch and base offset."""
        self.committed = {0: Prefix(0, {})}
        """The committed prefixes by their end offset."""
        self.complete_from = 0
        """No batch at or above this offset has been deleted or compacted away."""
        self._committed_end = 0

    def commit(self, prefix: Prefix) -> bool:
        """Record that a prefix is committed. Return False if it contradicts an earlier commit."""
        while prefix.end > self._committed_end and prefix.parent is not None:
            self.committed[prefix.end] = prefix
            prefix = prefix.parent
            if prefix.end < self._committed_end:
                return False

        self._committed_end = max(self.committed)
        return self.committed.get(prefix.end) is prefix


class _Replica:
    """One log, from when it is opened until its broker stops or moves it."""

    def __init__(self, host: str, log: PartitionLog, history: _History) -> None:
        self._name = f"{log.partition} on {host}"
        self._log = log
        self._history = history
        self.truncations = 0
        self._truncations_seen = log.truncations
        self._checked: object = None
        self._forget_batches()

    def _forget_batches(self) -> None:
        self._prefixes: dict[int, Prefix] = {}
        """The prefixes that this log's batches end, by end offset."""
        self._end = 0
        self._position: tuple[Segment | None, int] = None, 0
        """Where the next unread batch will be."""

    def check(self, high_watermark: int) -> None:
        log = self._log
        copies = tuple(log._producers.copies._copies)
        current = log.log_end_offset, log.log_start_offset, log.truncations, high_watermark, copies
        if current == self._checked:
            return
        self._checked = current

        if log.truncations != self._truncations_seen:
            self.truncations += log.truncations - self._truncations_seen
            self._truncations_seen = log.truncations
            self._forget_batches()
        self._read_new_batches()

        self._check_committed(high_watermark)
        self._check_state()
        for copy in copies:
            self._check_copy(copy)

    def _read_new_batches(self) -> None:
        history = self._history
        history.complete_from = max(history.complete_from, self._log.log_start_offset)

        for header in self._new_headers():
            if self._log.config.compacts and header.base_offset > self._end:
                history.complete_from = max(history.complete_from, header.base_offset)

            key = header.leader_epoch, header.base_offset
            if key not in history.prefixes:
                parent = self._prefix_at(header.base_offset)
                assert parent is not None, f"the checker has seen every batch of {self._name} before {key}"
                history.prefixes[key] = parent.after(header)
            self._end = header.last_offset + 1
            self._prefixes[self._end] = history.prefixes[key]

    def _new_headers(self) -> Iterator[BatchHeader]:
        """Read the segments directly, because they may still have batches below the log start offset."""
        for segment in self._log.segments.between(self._end, self._log.log_end_offset):
            previous, start = self._position
            for position, header in segment.batches_from(start if segment is previous else 0):
                self._position = segment, position + header.size
                if header.base_offset >= self._end:
                    yield header

    def _prefix_at(self, offset: int) -> Prefix | None:
        """Return this replica's history below `offset`. Any batches that it no longer has were committed."""
        return self._prefixes.get(offset) or self._history.committed.get(offset)

    def _check_committed(self, high_watermark: int) -> None:
        """Check the last batch that starts below the high watermark, and with it all earlier ones."""
        committed = (
            prefix
            for prefix in reversed(self._prefixes.values())
            if prefix.parent is not None and prefix.parent.end < high_watermark
        )
        if (prefix := next(committed, None)) is not None and not self._history.commit(prefix):
            raise Violation(
                Invariant.LOG_MATCHING,
                f"{self._name} has diverged below its high watermark, {high_watermark}",
            )

    def _check_state(self) -> None:
        entries = self._log.producers()
        self._compare("the producer state", entries, self._log.log_end_offset)

        ongoing = self._log._producers.state.ongoing
        starts = {entry.transaction_start: entry.producer_id for entry in entries}
        if list(ongoing.items()) != sorted(item for item in starts.items() if item[0] >= 0):
            raise Violation(
                Invariant.PRODUCER_STATE, f"{self._name} has the open transactions {ongoing} for {entries}"
            )

    def _check_copy(self, copy: ProducerCopy) -> None:
        if copy.offset > self._log.log_end_offset:
            raise Violation(
                Invariant.PRODUCER_STATE,
                f"{self._name} ends at {self._log.log_end_offset}, but has a copy from offset {copy.offset}",
            )
        self._compare("a copy", copy.entries, copy.offset)

    def _compare(self, what: str, entries: Iterable[ProducerEntry], offset: int) -> None:
        # An emptied log can start in the middle of a batch. It then knows the batches before that one.
        prefix = next(filter(None, map(self._prefix_at, range(offset, -1, -1))))
        for difference in prefix.differences(entries, self._history.complete_from):
            raise Violation(
                Invariant.PRODUCER_STATE, f"{what} of {self._name} at offset {offset} has {difference}"
            )
