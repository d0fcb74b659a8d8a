"""Delivers operator requests to the tasks: replaying dead letters, and skipping blocked records."""

import asyncio
from collections.abc import Iterable, Sequence

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import DeadLetter, ReplayObstacle
from ottla.client.core.health import NO_OFFSET, WaitingRecord
from ottla.client.dead_letters.replays import ReplayTarget
from ottla.client.dead_letters.requests import Replay
from ottla.client.producer import Producer
from ottla.protocol.ids import TopicPartition
from ottla.streams.runtime.progress import Progress
from ottla.streams.runtime.retries import Retries
from ottla.streams.tasks.lanes import without_writer
from ottla.streams.tasks.task import StreamTask


class DeadLetterReplays(ReplayTarget):
    """Queues a process's replays.

    If a failure discards a replay, no receipt is written for it, so it is delivered again.
    """

    def __init__(self, progress: Progress, retries: Retries) -> None:
        self._progress = progress
        self._retries = retries
        self.requests = retries.requests
        self._tasks: dict[TopicPartition, StreamTask] = {}
        self._waiting: list[Replay] = []
        self.started: dict[StreamTask, list[Replay]] = {}
        """The replays in the open transaction."""
        self._is_committed = asyncio.Event()

    def __bool__(self) -> bool:
        return bool(self._waiting)

    async def owned(self, origins: set[TopicPartition]) -> set[TopicPartition]:
        """Return the partitions in `origins` for which this process can run replays now.

        Tasks that are backing off are excluded, so that their replays don't block other tasks' replays.
        """
        return origins & self._free_partitions()

    def _free_partitions(self) -> set[TopicPartition]:
        return {origin for origin, task in self._tasks.items() if task.id not in self._retries.held}

    def _of_free_tasks(self, replays: Iterable[Replay]) -> list[Replay]:
        free = self._free_partitions()
        return [replay for replay in replays if replay.letter.origin in free]

    def obstacle(self, letter: DeadLetter) -> ReplayObstacle | None:
        task = self._tasks.get(letter.origin)
        return ReplayObstacle.TABLE if task and letter.origin in task.changelogs() else None

    def waiting_records(self) -> Sequence[WaitingRecord]:
        return self._progress.waiting_records()

    def skip(self, partition: TopicPartition, offset: int) -> None:
        if any((record.partition, record.offset) == (partition, offset) for record in self.waiting_records()):
            self._retries.skip(*self._progress.identify((partition, offset)))
            # All of a step's held-back results share this position, but a skip applies to only one of those
            # results.
            if offset == NO_OFFSET:
                self._progress.start_new_wait((partition, offset))

    async def replay(self, replays: Sequence[Replay]) -> None:
        self._waiting = self._of_free_tasks(replays)
        if self._waiting:
            self._is_committed.clear()
            await self._is_committed.wait()

    def set_tasks(self, tasks: Iterable[StreamTask]) -> None:
        """Called between transactions. Drops pending replays, because their owners may have changed."""
        self._tasks = {partition: task for task in tasks for partition in task.inputs()}
        self._waiting.clear()
        self.started.clear()
        self._is_committed.set()

    def pop(self, task: StreamTask) -> list[RawRecord]:
        """Return the next replayed record if it belongs to `task`.

        The task must process the record in this transaction.
        """
        while self._waiting and not self._waiting[0].is_open:
            del self._waiting[0]
        if not self._waiting or self._tasks[self._waiting[0].letter.origin] is not task:
            return []

        replay = self._waiting.pop(0)
        self.started.setdefault(task, []).append(replay)
        return [without_writer(replay.record)]  # an empty dead letter is read from its origin

    async def write_receipts(self, producer: Producer) -> None:
        for replays in self.started.values():
            for replay in replays:
                topic, key, value = replay.receipt
                await producer.enqueue(topic, value, key=key, partition=0)

    def after_commit(self) -> None:
        """Drop the replays for tasks that have started backing off. The replays will be delivered again."""
        self.started.clear()
        self._waiting = self._of_free_tasks(self._waiting)
        if not self._waiting:
            self._is_committed.set()
