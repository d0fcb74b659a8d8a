"""One member of the group: a process with a consumer, and a handler that reports to the judge."""

import asyncio
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from random import Random
from typing import Any, Final

from ottla.client import Consumer, ConsumerRecord, KafkaError, Producer, RebalanceListener, TopicPartition
from tests.sim.processing.judge import Call, Judge, Place, Reading, Run
from tests.sim.processing.plan import FAILED, GROUP, INPUT, OUTPUT, Event, Plan, Trouble
from tests.sim.scenarios.programs.program import SETTINGS

SESSION_TIMEOUT_MS: Final = 4_000
HEARTBEAT_INTERVAL_MS: Final = 500
_HANDLER_TIMEOUT_MS: Final = 1_500
_CHANCES: Final = {Trouble.RETRY: 0.08, Trouble.TIMEOUT: 0.02, Trouble.FATAL_FAILURE: 0.015}


class PermanentError(Exception):
    """Fails a record without a retry, which is fatal if there is no dead-letter topic."""


@dataclass
class Surroundings:
    """What all members share."""

    plan: Plan
    judge: Judge
    random: Random
    troubles: Sequence[Trouble]
    has_outage: bool = False
    invalid: set[Place] = field(default_factory=set)
    stuck: set[Place] = field(default_factory=set)
    """The records whose calls always meet an outage, so that they wait for an operator."""
    stored_offsets: dict[TopicPartition, int] = field(default_factory=dict)
    seen: Counter[str] = field(default_factory=Counter)
    """How often each kind of thing has really happened."""


class Member(RebalanceListener):
    """Calls `process` until it is stopped, and calls it again after a cancellation or a fatal failure."""

    def __init__(self, name: str, surroundings: Surroundings) -> None:
        self.name = name
        self._shared = surroundings
        self._plan = plan = surroundings.plan
        self._judge = surroundings.judge
        self._random = surroundings.random
        self.run = Run(name)
        self._processing: asyncio.Task[None] | None = None
        self._is_stopped = False

        settings: dict[str, Any] = {"group_protocol": plan.protocol}
        if plan.protocol == "classic":
            settings["partition_assignment_strategy"] = [plan.assignor]
            settings["session_timeout_ms"] = SESSION_TIMEOUT_MS
            settings["heartbeat_interval_ms"] = HEARTBEAT_INTERVAL_MS
        self._producer: Producer = Producer(**SETTINGS, linger_ms=50)
        self.consumer: Consumer = Consumer(
            INPUT,
            **SETTINGS,
            **settings,
            group_id=GROUP,
            auto_offset_reset="earliest",
            auto_commit_interval_ms=300,
            max_poll_interval_ms=10_000,
            stall_timeout_ms=1_000,
        )

        if plan.has_listener:
            self.consumer.rebalance_listener = self
        if plan.stores_offsets:
            self.consumer.stored_offsets = self._load_offsets

    async def live(self) -> None:
        async with self._producer, self.consumer:
            while not self._is_stopped:
                self.run = Run(self.name)
                self._processing = asyncio.create_task(self._process(self.run))
                await asyncio.wait([self._processing])
                if not self._processing.cancelled():
                    self._processing.result()

    def stop(self) -> None:
        self._is_stopped = True
        self.consumer.stop()

    def cancel(self) -> None:
        if self._processing is not None:
            self._processing.cancel()

    def start_reading(self, partition: int) -> None:
        """Note that the consumer is looking up where to start in a partition."""
        self.run.readings[partition] = Reading()
        self.run.paused.discard(partition)

    def seek(self, partition: TopicPartition, offset: int) -> None:
        self.consumer.seek(partition, offset)
        self._judge.seek(self.run, Place(partition.partition, offset))

    async def pause(self, partition: TopicPartition, duration_s: float) -> None:
        self.consumer.pause([partition])
        self._judge.pause(self.run, partition.partition)
        await asyncio.sleep(duration_s)
        self.consumer.resume(self.consumer.paused())
        self.run.paused.clear()

    async def _process(self, run: Run) -> None:
        async def handle(given: Any) -> None:
            await self._call(run, given if isinstance(given, list) else [given])

        plan = self._plan
        try:
            await self.consumer.process(
                handle,
                concurrency=plan.concurrency,
                batch_size=plan.batch_size,
                batch_wait_ms=plan.batch_wait_ms,
                retry_delays_ms=[0, 700] if plan.has_dead_letters else [0, 700] * 50,
                permanent_errors=[PermanentError],
                handler_timeout_ms=_HANDLER_TIMEOUT_MS,
                dead_letter_topic=FAILED if plan.has_dead_letters else None,
                accepts_replays=plan.stores_offsets,
            )
        except (PermanentError, SystemExit):
            if run.failed_s is None:
                raise

    # --- the handler -------------------------------------------------------------------------------

    async def _call(self, run: Run, records: list[ConsumerRecord[Any, Any]]) -> None:
        places = [Place(record.partition, record.offset) for record in records]
        is_replay = any(record.is_replay for record in records)
        call = self._judge.begin(run, places, is_replay=is_replay)
        self._shared.seen["replayed call" if is_replay else "batch" if len(places) > 1 else "call"] += 1

        was_cancelled = False
        try:
            if duration_s := self._random.choice(self._plan.durations_s):
                await asyncio.sleep(duration_s)
            await self._meet_trouble(call)
            await self._work(call)
            self._judge.succeed(call)
        except asyncio.CancelledError:
            was_cancelled = True
            await asyncio.sleep(self._random.choice([0, 0.3, 2]))  # like a thread, it doesn't end at once
            raise
        finally:
            self._judge.end(call, was_cancelled=was_cancelled)

    async def _meet_trouble(self, call: Call) -> None:
        shared = self._shared
        if shared.has_outage or shared.stuck.intersection(call.places):
            raise ConnectionError
        if shared.invalid.intersection(call.places) and not call.is_replay:
            raise PermanentError

        if self._draws(Trouble.RETRY):
            raise KeyError
        if self._draws(Trouble.TIMEOUT):
            await asyncio.Event().wait()
        if self._draws(Trouble.FATAL_FAILURE):
            self._judge.fail_fatally(call.run)
            raise SystemExit if self._plan.has_dead_letters or len(call.places) > 1 else PermanentError

    def _draws(self, trouble: Trouble) -> bool:
        happens = trouble in self._shared.troubles and self._random.random() < _CHANCES[trouble]
        self._shared.seen[trouble.name] += happens
        return happens

    async def _work(self, call: Call) -> None:
        for place in call.places:
            if self._plan.enqueues_results:
                await self._producer.enqueue(OUTPUT, b"%d %d" % place)
            if self._plan.stores_offsets and not call.is_replay:
                self._shared.stored_offsets[TopicPartition(INPUT, place.partition)] = place.offset + 1
        self._judge.handle(call)

        if self._plan.commits_in_handler and self._random.random() < 0.2:
            await self.consumer.commit()

    # --- other callbacks ---------------------------------------------------------------------------

    async def _load_offsets(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        for partition in partitions:
            self.start_reading(partition.partition)
        return dict(self._shared.stored_offsets)

    async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        await asyncio.sleep(self._random.choice([0, 0.2, 0.7]))
        for partition in partitions:
            if Event.SEEK in self._plan.events and self._random.random() < 0.2:
                self.seek(partition, max((self.consumer.position(partition) or 0) - 3, 0))

    async def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
        await asyncio.sleep(self._random.choice([0, 0.2, 0.7]))
        with suppress(KafkaError):  # the group may have moved on
            await self.consumer.commit()

    async def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> None:
        self._shared.seen["lost partitions"] += 1
