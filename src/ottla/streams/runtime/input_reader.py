"""Distributes polled records to the tasks' lanes, and steers the consumer to the lanes with room."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import groupby

from ottla.client.consumer import Consumer
from ottla.client.consuming.assigned_partitions import positions_of
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.streams.tasks.lanes import Lanes
from ottla.streams.tasks.task import StreamTask
from ottla.streams.tasks.waiting_records import partition_of


class InputReader:
    """Drives the input consumer on behalf of a process's tasks."""

    def __init__(self, consumer: Consumer[bytes | None, bytes | None]) -> None:
        self._consumer = consumer

    def distribute(self, records: Sequence[RawRecord], tasks: Iterable[StreamTask]) -> list[StreamTask]:
        """Queue polled records, and return the tasks whose offsets advanced without any processing.

        As in Kafka Streams, offsets advance past transaction markers and aborted records. Otherwise, the
        committed offsets would never reach the end offsets that the idle and order checks wait for.
        """
        by_partition = defaultdict[tuple[str, int], list[RawRecord]](list)
        for name, run in groupby(records, partition_of):
            by_partition[name] += run

        positions = positions_of(self._consumer)
        moved = []
        for task in tasks:
            for partition, lanes in task.lanes.items():
                if (position := positions.get(partition, lanes.position)) != lanes.position:
                    lanes.add(by_partition[partition], position)
                    self._steer(partition, lanes)
                    if (offset := lanes.offset) != task.offsets[partition]:
                        task.offsets[partition] = offset
                        moved.append(task)
        return moved

    def unfetched(self, task: StreamTask, inputs: Iterable[TopicPartition]) -> list[TopicPartition]:
        """Return the inputs that have no queued records and aren't known to be fully fetched."""
        return [
            partition
            for partition in inputs
            if not task.lanes[partition].count and self._consumer.current_lag(partition) != 0
        ]

    def after_batch(self, task: StreamTask) -> None:
        """Resume fetching for the lanes that have room again."""
        for partition, lanes in task.lanes.items():
            self._steer(partition, lanes)

    def _steer(self, partition: TopicPartition, lanes: Lanes) -> None:
        position = lanes.wanted_position()
        if (position is None) != lanes.is_paused:
            lanes.is_paused = position is None
            if lanes.is_paused:
                self._consumer.pause([partition])
            else:
                self._consumer.resume([partition])

        if position is not None and position != lanes.position:
            lanes.position = position
            self._consumer.seek(partition, position)

    def known_end(self, partition: TopicPartition) -> int:
        """Return a partition's end offset as of the last fetch."""
        return (self._consumer.position(partition) or 0) + (self._consumer.current_lag(partition) or 0)
