"""Tracks whether each input has been fetched to its end.

If an input has no buffered records and hasn't been fetched to its end, its task's other inputs have to wait.
"""

import asyncio
import logging
from collections.abc import Collection, Sequence
from typing import Final

from ottla.client.consumer import Consumer
from ottla.client.runtime.background import Background
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.streams.tasks.task import StreamTask

_STALL_S: Final = 0.5
"""After this long without a poll, the consumer's known end offsets are considered out of date."""
_RETRY_S: Final = 1
_log = logging.getLogger("ottla.streams")


class InputEnds:
    """Tracks the end offsets of every task's inputs.

    The consumer knows each partition's end offset only as of its last fetch. After a slow step or a pause,
    new records can arrive on one input before the consumer learns that another input has older ones, and the
    task would then process them out of timestamp order. To prevent this, the end offsets are looked up again
    after any such stall.
    """

    def __init__(self, consumer: Consumer[bytes | None, bytes | None], background: Background) -> None:
        self._consumer = consumer
        self._background = background
        self._now_s = asyncio.get_running_loop().time
        self._polled_s = self._now_s()
        self._ends: dict[TopicPartition, int] = {}
        """The end offsets that were looked up after the last stall."""
        self._unknown: set[TopicPartition] = set()
        """The partitions whose end offsets are being looked up."""
        self.has_news = False
        """Whether a lookup has finished. The caller resets this once its tasks have used the result."""

    def is_at_end(self, partition: TopicPartition) -> bool:
        """Return whether the consumer has returned every record in a partition."""
        return (
            partition not in self._unknown
            and self._consumer.current_lag(partition) == 0
            and (self._consumer.position(partition) or 0) >= self._ends.get(partition, 0)
        )

    def after_poll(self, tasks: Collection[StreamTask]) -> None:
        """Refresh the end offsets if more than `_STALL_S` has passed since the previous poll."""
        before_s = self._polled_s
        self._polled_s = self._now_s()
        if self._polled_s - before_s < _STALL_S:
            return

        for task in tasks:
            if len(inputs := task.inputs()) > 1 and self._unknown.isdisjoint(inputs):
                self._unknown.update(inputs)
                self._background.start(self._look_up(task.id, inputs))

    async def _look_up(self, task_id: str, inputs: Sequence[TopicPartition]) -> None:
        while True:
            try:
                self._ends |= await self._consumer.end_offsets(inputs)
                break
            except KafkaError as error:
                _log.warning("Task %s can't look up its inputs' end offsets. Retrying: %s", task_id, error)
                await asyncio.sleep(_RETRY_S)

        self._unknown.difference_update(inputs)
        self.has_news = True
