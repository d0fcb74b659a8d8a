"""The replayed dead letters that wait for their tasks."""

import asyncio
from collections.abc import Iterable, Sequence

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import DeadLetter, ReplayObstacle
from ottla.client.dead_letters.replays import Replay, ReplayTarget
from ottla.client.dead_letters.states import StateRecord
from ottla.client.producer import Producer
from ottla.protocol.ids import TopicPartition
from ottla.streams.tasks.task import StreamTask


class DeadLetterReplays(ReplayTarget):
    """The replays for one `TaskExecutor`. After an aborted transaction, the next executor gets them again."""

    def __init__(self) -> None:
        self._tasks: dict[TopicPartition, StreamTask] = {}
        self._waiting: list[Replay] = []
        self._receipts: list[StateRecord] = []
        """The receipts of the replays in the open transaction."""
        self._is_committed = asyncio.Event()

    def __bool__(self) -> bool:
        return bool(self._waiting)

    async def owned(self, origins: set[TopicPartition]) -> set[TopicPartition]:
        return origins & self._tasks.keys()

    def obstacle(self, letter: DeadLetter) -> ReplayObstacle | None:
        task = self._tasks.get(letter.origin)
        return ReplayObstacle.TABLE if task and letter.origin in task.changelogs() else None

    async def replay(self, replays: Sequence[Replay]) -> None:
        self._waiting = [replay for replay in replays if replay.letter.origin in self._tasks]
        if self._waiting:
            self._is_committed.clear()
            await self._is_committed.wait()

    def set_tasks(self, tasks: Iterable[StreamTask]) -> None:
        """Called between transactions. Drops the waiting replays, because their owners may have changed."""
        self._tasks = {partition: task for task in tasks for partition in task.inputs()}
        self._waiting.clear()
        self._is_committed.set()

    def pop(self, task: StreamTask) -> list[RawRecord]:
        """Return the next replayed record if it is for `task`, which must process it in this transaction."""
        if not self._waiting or self._tasks[self._waiting[0].letter.origin] is not task:
            return []
        replay = self._waiting.pop(0)
        self._receipts.append(replay.receipt)
        return [replay.record]

    async def write_receipts(self, producer: Producer) -> None:
        for topic, key, value in self._receipts:
            await producer.enqueue(topic, value, key=key, partition=0)
        self._receipts.clear()

    def after_commit(self) -> None:
        if not self._waiting:
            self._is_committed.set()
