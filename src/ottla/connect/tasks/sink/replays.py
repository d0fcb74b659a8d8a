"""Handles operators' requests to replay, resend or skip a sink's records."""

import asyncio
from collections.abc import Iterable, Sequence

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import DeadLetter, ReplayObstacle
from ottla.client.core.health import WaitingRecord
from ottla.client.dead_letters.replays import ReplayTarget
from ottla.client.dead_letters.requests import Place, Replay, place_of
from ottla.client.runtime.ports import wall_ms
from ottla.connect.api.errors import explain
from ottla.connect.core.sink_backlog import BacklogSettings, SinkBacklog
from ottla.connect.tasks.sink.writer import SinkParts, SinkWriter
from ottla.protocol.ids import TopicPartition


class SinkReplays(ReplayTarget):
    """Keeps replays in their own backlog, so that a waiting replay doesn't block fetched records."""

    def __init__(self, parts: SinkParts, fetched: SinkBacklog, settings: BacklogSettings) -> None:
        self._parts = parts
        self._partitions = parts.partitions
        self._fetched = fetched
        self.requests = parts.requests
        self._replays: dict[Place, Replay] = {}
        self._replayed = SinkBacklog(settings._replace(first_batch_size=1, batch_size_max=1))
        self._writer = SinkWriter(parts, self._replayed)

    async def owned(self, origins: set[TopicPartition]) -> set[TopicPartition]:
        return origins & self._partitions.open

    def obstacle(self, letter: DeadLetter) -> ReplayObstacle | None:
        return None if self._parts.sink.accepts_replays else ReplayObstacle.STORES_OFFSETS

    def waiting_records(self) -> tuple[WaitingRecord, ...]:
        times = int(asyncio.get_running_loop().time() * 1000), wall_ms()
        return self._fetched.watch.waiting_records(*times) + self._replayed.watch.waiting_records(*times)

    def waiting_reason(self, records: Sequence[WaitingRecord]) -> str | None:
        """Return the last error for the first record that stalls its partition.

        If no record stalls its partition, return the last error for the first record.
        """
        if not records:
            return None
        record = next((record for record in records if record.stalls_partition), records[0])
        place = record.partition, record.offset
        failure = self._fetched.failure_at(*place) or self._replayed.failure_at(*place)
        return None if failure is None else explain(failure.error)

    def skip(self, partition: TopicPartition, offset: int) -> None:
        for backlog in (self._fetched, self._replayed):
            if backlog.watch.is_unfinished(partition, offset):
                backlog.skip(partition, offset)
                self._parts.task.skip(partition, offset)

    async def replay(self, replays: Sequence[Replay]) -> None:
        """Write the replays that are due and send their receipts, stopping when a replay has to wait."""
        for replay in replays:
            self._replays[place_of(replay.record)] = replay
            self._replayed.add_replay(replay.record)

        producer = self._parts.failures.producer
        assert producer is not None, "a dead-letter topic must be configured"
        has_written = True
        while has_written and self._replays and await next(iter(self._replays.values())).read_state():
            async with self._partitions.lock:
                self._drop_withdrawn()
                has_written = await self._writer.write_next()
                for replay in [
                    replay for replay in self._replays.values() if replay.record not in self._replayed
                ]:
                    await replay.receipt.send(producer)
                    del self._replays[place_of(replay.record)]

    def waiting_replays(self) -> Iterable[RawRecord]:
        return [replay.record for replay in self._replays.values()]

    def _drop_withdrawn(self) -> None:
        for place, replay in list(self._replays.items()):
            if not replay.is_open or replay.letter.origin not in self._partitions.open:
                self._replayed.finish([replay.record], asyncio.get_running_loop().time())
                del self._replays[place]
