"""The records that a sink has postponed. Their partitions wait, while the other partitions go on."""

from collections.abc import Collection, Sequence
from itertools import filterfalse
from math import inf
from typing import Any, Final

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition

_DELAY_MIN_S: Final = 0.1
_DELAY_MAX_S: Final = 5.0
_CAPACITY_MIN: Final = 250
_CAPACITY_MAX: Final = 16_000
_BYTES_MAX: Final = 32 * 1024 * 1024


class PostponedRecords:
    """A queue for each waiting partition. The sink gets all queues again in one batch.

    A record may depend on a later record of its own partition. So a queue takes new records until it has
    twice the length that the last retry has left. Then its partition is paused until the next retry.

    A record's timeout runs only while the sink has seen every record that could end the wait.
    """

    def __init__(self, consumer: Consumer[Any, Any], timeout_ms: int) -> None:
        self._consumer = consumer
        self._timeout_ms = timeout_ms
        self._queues: dict[TopicPartition, list[RawRecord]] = {}
        self._capacities: dict[TopicPartition, int] = {}
        self._horizons: dict[TopicPartition, int] = {}
        """For each queue with withheld records, the timestamp of the last record that the sink has got."""
        self._paused: set[TopicPartition] = set()
        self._newest: dict[TopicPartition, RawRecord] = {}
        """The last record of each waiting partition. The sink may have written it ahead of the queue."""
        self._waited_s: dict[tuple[str, int, int], float] = {}
        """The counted time of each record that has failed, by topic, partition and offset."""
        self._old: set[tuple[str, int, int]] = set()
        """The records that had failed by the previous retry."""
        self._ends: dict[TopicPartition, int] = {}
        """The end offsets at the previous retry."""
        self._delay_s = 0.0
        self._retried_s = 0.0
        self.due_s = 0.0

    def __len__(self) -> int:
        return sum(map(len, self._queues.values()))

    def add(self, record: RawRecord) -> None:
        self._queues.setdefault(_partition(record), []).append(record)

    def withhold(self, record: RawRecord) -> None:
        """Add a record that the sink has not got, because its partition waits."""
        partition = _partition(record)
        self._horizons.setdefault(partition, self._queues[partition][-1].timestamp)
        self.add(record)

    def holds_back(self, record: RawRecord) -> bool:
        """Return whether a record is postponed, or follows a postponed record of its partition."""
        queue = self._queues.get(_partition(record))
        return queue is not None and record.offset >= queue[0].offset and record.delivery_count is None

    def committable(self, delivered: list[RawRecord]) -> list[RawRecord]:
        """Return the records that are not held back. `pop_committable` makes up for the others."""
        if not self._queues:
            return delivered
        for record in filter(self.holds_back, delivered):
            if record.offset >= self._newest.get(_partition(record), record).offset:
                self._newest[_partition(record)] = record
        return list(filterfalse(self.holds_back, delivered))

    def pop_committable(self) -> list[RawRecord]:
        """Return the last record of each partition whose wait has ended."""
        return [self._newest.pop(partition) for partition in self._newest.keys() - self._queues.keys()]

    def has_expired(self, record: RawRecord) -> bool:
        """Note a failure, and return whether `errors.retry.timeout` is over. A replay never waits."""
        waited_s = self._waited_s.setdefault(record[:3], 0)
        return 0 <= self._timeout_ms <= waited_s * 1000 or record.delivery_count is not None

    def pop(self, partitions: Sequence[TopicPartition]) -> list[RawRecord]:
        for partition in partitions:
            self._horizons.pop(partition, None)
        return [record for partition in partitions for record in self._queues.pop(partition, ())]

    def pop_all(self) -> list[RawRecord]:
        return self.pop(list(self._queues))

    def forget(self, partition: TopicPartition) -> None:
        """Called when the records of a queue will be fetched again, here or by another task."""
        self._newest.pop(partition, None)
        self._old.clear()

    def schedule(self, retried: Sequence[RawRecord], *, started_s: float, now_s: float) -> None:
        """Count the time of the records that are still postponed, and plan the next retry."""
        stuck = self._find_stuck()
        failed = {record[:3] for queue in self._queues.values() for record in queue} & self._waited_s.keys()
        for place in failed & self._old:
            if place[:2] in stuck:
                self._waited_s[place] += now_s - self._retried_s
        self._waited_s = {place: self._waited_s[place] for place in failed}
        self._old = failed
        self._retried_s = now_s
        self._ends = self._find_ends()
        self._capacities = {partition: 2 * len(queue) for partition, queue in self._queues.items()}
        if len(self) < len(retried):
            self._delay_s = 0.0
        else:
            self._delay_s = min(2 * self._delay_s + _DELAY_MIN_S, _DELAY_MAX_S) if stuck else _DELAY_MIN_S
        self.due_s = now_s + max(self._delay_s, now_s - started_s)

    def limit_fetching(self) -> None:
        """Pause the partitions whose queues have reached their capacity, and resume the others."""
        paused = self._find_full() | {
            partition
            for partition, queue in self._queues.items()
            if len(queue) >= max(self._capacities.get(partition, 0), _CAPACITY_MIN)
        }
        if paused != self._paused:
            assigned = set(self._consumer.assignment)
            self._consumer.pause(paused & assigned)
            self._consumer.resume((self._paused - paused) & assigned)
            self._paused = paused

    def _find_full(self) -> set[TopicPartition]:
        """Return the partitions whose queues can't grow any more."""
        records = (record for queue in self._queues.values() for record in queue)
        size = sum(len(record.key or b"") + len(record.value or b"") for record in records)
        capacity = _CAPACITY_MAX if size < _BYTES_MAX else 0
        return {partition for partition, queue in self._queues.items() if len(queue) >= capacity}

    def _find_ends(self) -> dict[TopicPartition, int]:
        """Return the end offsets that are known. That of a paused partition is out of date."""
        consumer = self._consumer
        return {
            partition: (consumer.position(partition) or 0) + lag
            for partition in set(consumer.assignment) - self._paused
            if (lag := consumer.current_lag(partition)) is not None and cluster_of(consumer).is_connected
        }

    def _find_stuck(self) -> Collection[TopicPartition]:
        """Return the waiting partitions that no record from before the previous retry can help.

        A queue hides the rest of its partition if it is full, or if an invalid record has made the runner
        write it one by one. Other queues may need the hidden records. So only the queue with the oldest
        horizon is stuck: the sink has got all records that are older than its failed records.
        """
        full = self._find_full()
        for partition in set(self._consumer.assignment) - full:
            if (self._consumer.position(partition) or 0) < self._ends.get(partition, inf):
                return ()
        horizons = {partition: self._queues[partition][-1].timestamp for partition in full} | self._horizons
        return [min(sorted(horizons), key=horizons.__getitem__)] if horizons else self._queues.keys()


def _partition(record: RawRecord) -> TopicPartition:
    return TopicPartition(record.topic, record.partition)
