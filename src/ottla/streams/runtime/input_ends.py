"""Tracks whether each input is fetched to its end. Until then, the other inputs of its task wait."""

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
"""After this time without a poll, the end offsets that the consumer knows are out of date."""
_RETRY_S: Final = 1
_log = logging.getLogger("ottla.streams")


class InputEnds:
    """The end offsets of the inputs of all tasks.

    The consumer knows the end of each partition from its last fetch. After a slow step or a pause, new
    records of one input can arrive before the consumer learns that another input has older records. The task
    would then process records out of timestamp order. To prevent this, the end offsets are looked up again
    after such a stall.
    """

    def __init__(self, consumer: Consumer[bytes | None, bytes | None], background: Background) -> None:
        self._consumer = consumer
        self._background = background
        self._now_s = asyncio.get_running_loop().time
        self._polled_s = self._now_s()
        self._ends: dict[TopicPartition, int] = {}
        """The end offsets that were looked up after the last stall."""
        self._unknown: set[TopicPartition] = set()
        """The partitions whose ends are being looked up."""
        self.has_news = False
        """Whether a lookup has ended. The caller resets this when its tasks have used the result."""

    def is_at_end(self, partition: TopicPartition) -> bool:
        """Return whether the consumer has returned all records of a partition."""
        return (
            partition not in self._unknown
            and self._consumer.current_lag(partition) == 0
            and (self._consumer.position(partition) or 0) >= self._ends.get(partition, 0)
        )

    def after_poll(self, tasks: Collection[StreamTask]) -> None:
        """Start to look up the end offsets if more than `_STALL_S` has passed since the previous poll."""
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
                _log.warning("Task %s can't find the ends of its inputs, and tries again: %s", task_id, error)
                await asyncio.sleep(_RETRY_S)
        self._unknown.difference_update(inputs)
        self.has_news = True
