"""Runs one consumer group through a plan's events, on a simulated node."""

import asyncio
import sys
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from itertools import chain
from random import Random
from typing import Any, Final

from ottla.client import Admin, Consumer, ConsumerRecord, Producer, TopicPartition
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.dead_letter import DeadLetter
from ottla.client.core.handled_ranges import HandledRanges
from ottla.net.channel import Channel
from ottla.overview.dead_letters import DeadLetterTopic
from ottla.overview.findings import NotFound
from ottla.overview.reader_requests import plan_skip, skip
from ottla.overview.readers import Readers
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.offset_commit_request import OffsetCommitRequest
from ottla.protocol.wire.messages.offset_fetch_request import OffsetFetchRequest
from ottla.sim.loop import context_of, current_host
from ottla.sim.world import SimWorld
from tests.sim.planted.planting import instead
from tests.sim.processing.judge import Broken, Judge, Place, Promise
from tests.sim.processing.member import HEARTBEAT_INTERVAL_MS, SESSION_TIMEOUT_MS, Member, Surroundings
from tests.sim.processing.plan import FAILED, INPUT, OUTPUT, PARTITION_COUNT, Event, Plan, Trouble
from tests.sim.scenarios.programs.program import SETTINGS
from tests.sim.scenarios.single_node import single_node

_EVENT_COUNT: Final = 14
_MEMBERS_MAX: Final = 3
_RECOVERY_S: Final = 180
_NODE_SETTINGS: Final = {
    "broker.session.timeout.ms": "60000",
    "broker.heartbeat.interval.ms": "5000",
    "metadata.max.idle.interval.ms": "0",
    "offsets.topic.num.partitions": "1",
    "group.min.session.timeout.ms": str(SESSION_TIMEOUT_MS),
    "group.consumer.min.session.timeout.ms": str(SESSION_TIMEOUT_MS),
    "group.consumer.session.timeout.ms": str(SESSION_TIMEOUT_MS),
    "group.consumer.min.heartbeat.interval.ms": str(HEARTBEAT_INTERVAL_MS),
    "group.consumer.heartbeat.interval.ms": str(HEARTBEAT_INTERVAL_MS),
}


class History:
    """Writes records and causes events. Then it ends all trouble, and lets the group catch up."""

    def __init__(self, seed: int, plan: Plan) -> None:
        self._world = SimWorld(seed)
        self._random = Random(seed)
        self._plan = plan
        self._judge = Judge(plan, self._world.wall_s)
        self._shared = Surroundings(plan, self._judge, self._world.random, plan.troubles)
        self._members: dict[str, Member] = {}
        self._lives: dict[Member, asyncio.Task[None]] = {}
        self._active: list[Member] = []
        """The members that haven't been stopped or killed."""
        self._committed: dict[int, int] = {}

    def run(self) -> Counter[str]:
        """Return how often each kind of thing happened. Raises Broken."""
        send = Channel.send

        def overhear_and_send(channel: Channel, request: Message, **options: Any) -> Any:
            if member := self._members.get(current_host()):
                self._overhear(member, request)
            return send(channel, request, **options)

        if self._plan.has_eager_tasks:
            self._world.loop.set_task_factory(self._create_task)
        with instead(Channel, "send", overhear_and_send):
            self._world.run(self._run())
        return +self._shared.seen

    def _create_task(self, loop: Any, work: Any, /, **options: Any) -> "asyncio.Task[Any]":
        """Start the members' tasks eagerly if Python can, but not the node's."""
        if sys.version_info >= (3, 12):
            options["eager_start"] = current_host() in self._members
        return asyncio.Task(work, loop=loop, **options)

    def _overhear(self, member: Member, request: Message) -> None:
        """Show the judge every commit as it is sent, even if the coordinator then rejects it."""
        if isinstance(request, OffsetCommitRequest):
            for entry in chain.from_iterable(topic.partitions for topic in request.topics):
                position = CommittedOffset(entry.committed_offset, metadata=entry.committed_metadata or "")
                offsets = chain(range(position.offset), *HandledRanges.of(position).ranges)
                self._judge.commit(member.name, entry.partition_index, offsets)
                self._committed[entry.partition_index] = position.offset
                self._shared.seen["commit"] += 1
        elif isinstance(request, OffsetFetchRequest):
            for topic in chain.from_iterable(group.topics or () for group in request.groups):
                for partition in topic.partition_indexes:
                    member.start_reading(partition)

    async def _run(self) -> None:
        await single_node(self._world, _NODE_SETTINGS).start()
        async with Admin(**SETTINGS) as self._admin, Producer(**SETTINGS) as self._producer:
            await self._admin.create_topic(INPUT, PARTITION_COUNT)
            for topic in (OUTPUT, FAILED):
                await self._admin.create_topic(topic, 1, configs={"message.timestamp.type": "LogAppendTime"})

            self._join()
            for _ in range(_EVENT_COUNT):
                await self._write(self._random.choice([1, 5, 20, 60]))
                await asyncio.sleep(self._random.uniform(0, 1.5))
                event = self._random.choice(self._plan.events)
                if event is not Event.FREEZE and self._random.random() < 0.5:
                    await self._wait_until_between_calls()
                await self._cause(event)
                self._raise_failures()

            has_caught_up = await self._catch_up()
            results_s = await self._append_times(
                OUTPUT, lambda result: Place(*map(int, result.value.split()))
            )
            letters_s = await self._append_times(FAILED, _origin_of)

        self._shared.seen["dead letter"] = len(letters_s)
        self._judge.verdict(results_s, letters_s)
        if not has_caught_up:
            raise Broken(Promise.PROGRESS, f"the group committed {self._committed} of {self._judge.ends}")

    async def _write(self, count: int) -> None:
        random = self._random
        for _ in range(count):
            partition = random.randrange(PARTITION_COUNT)
            is_null = self._plan.has_null_keys and random.random() < 0.3
            key = None if is_null else b"%d" % random.randrange(self._plan.key_count)
            if Trouble.INVALID_RECORD in self._shared.troubles and random.random() < 0.04:
                self._shared.invalid.add(Place(partition, self._judge.ends[partition]))

            self._judge.add_record(partition, key)
            await self._producer.enqueue(INPUT, b"", key=key, partition=partition)
        await self._producer.flush()

    async def _catch_up(self) -> bool:
        """End all trouble, and return whether the group then commits every record."""
        self._shared.troubles = ()
        self._shared.stuck.clear()
        self._shared.invalid.clear()
        for _ in range(_RECOVERY_S):
            await asyncio.sleep(1)
            self._raise_failures()
            has_caught_up = self._committed == self._judge.ends
            if has_caught_up and not (Event.REPLAY in self._plan.events and await self._replay()):
                break

        for member in self._active:
            member.stop()
        await asyncio.gather(*(self._lives[member] for member in self._active))
        return has_caught_up

    def _raise_failures(self) -> None:
        if self._judge.broken:
            raise self._judge.broken[0]
        for life in self._lives.values():
            if life.done():
                life.result()

    async def _append_times(
        self, topic: str, place_of: Callable[[ConsumerRecord[Any, Any]], Place]
    ) -> dict[Place, float]:
        """Return when the topic first got a record about each input record."""
        times_s: dict[Place, float] = {}
        partition = TopicPartition(topic, 0)
        consumer: Consumer = Consumer(topic, **SETTINGS, auto_offset_reset="earliest")
        async with consumer:
            ends = await consumer.end_offsets([partition])
            while (consumer.position(partition) or 0) < ends[partition]:
                for record in await consumer.poll():
                    times_s.setdefault(place_of(record), record.timestamp / 1000)
        return times_s

    # --- events ------------------------------------------------------------------------------------

    async def _wait_until_between_calls(self) -> None:
        """Wait for one of the turns just after a call, which a timer would practically never hit."""
        self._judge.call_ended.clear()
        with suppress(TimeoutError):
            async with asyncio.timeout(1):
                await self._judge.call_ended.wait()
        for _ in range(self._random.randrange(4)):
            await asyncio.sleep(0)

    async def _cause(self, event: Event) -> None:  # noqa: C901  # one case for each event
        self._shared.seen[event.name] += 1
        member = self._random.choice(self._active)
        match event:
            case Event.JOIN if len(self._active) < _MEMBERS_MAX:
                self._join()
            case Event.JOIN | Event.LEAVE:
                member.stop()
                self._remove(member)
            case Event.KILL:
                self._kill(member)
            case Event.FREEZE:
                self._world.loop.freeze(member.name)
                await asyncio.sleep(self._random.uniform(0.5, 2) * SESSION_TIMEOUT_MS / 1000)
                self._world.loop.thaw(member.name)
            case Event.CANCEL:
                member.cancel()
            case Event.PAUSE if member.consumer.assignment:
                partition = self._random.choice(sorted(member.consumer.assignment))
                await member.pause(partition, self._random.uniform(0.01, 2))
            case Event.SEEK if member.consumer.assignment:
                self._seek(member)
            case Event.OUTAGE:
                self._shared.has_outage = True
                await asyncio.sleep(self._random.uniform(0.1, 3))
                self._shared.has_outage = False
            case Event.SKIP:
                await self._skip()
            case Event.REPLAY:
                await self._replay()

    def _join(self) -> None:
        name = f"member-{len(self._members) + 1}"
        context = context_of(name)
        member = self._members[name] = context.run(Member, name, self._shared)
        self._lives[member] = asyncio.create_task(member.live(), context=context)
        self._active.append(member)

    def _kill(self, member: Member) -> None:
        self._world.loop.freeze(member.name)
        self._world.network.break_all(member.name)
        self._world.network.power_off(member.name)
        self._remove(member)

    def _remove(self, member: Member) -> None:
        self._active.remove(member)
        if not self._active:
            self._join()

    def _seek(self, member: Member) -> None:
        """Seek to somewhere near the committed offset, usually backwards."""
        partition = self._random.choice(sorted(member.consumer.assignment))
        offset = self._committed.get(partition.partition, 0) + self._random.randint(-10, 3)
        member.seek(partition, min(max(offset, 0), self._judge.ends[partition.partition]))

    async def _replay(self) -> int:
        """Request the replay of all open dead letters, and return their number."""
        letters = DeadLetterTopic(cluster_of(self._admin), FAILED)
        await letters.refresh()
        await letters.replay(letters.open_ids())
        return sum(letters.open_counts().values())

    async def _skip(self) -> None:
        """Let a record get stuck, and then skip whichever records the group reports as waiting."""
        partition = self._random.randrange(PARTITION_COUNT)
        self._shared.stuck.add(Place(partition, self._judge.ends[partition]))
        await self._write(10)
        await asyncio.sleep(3)

        readers = Readers(cluster_of(self._admin))
        await readers.refresh()
        for report in readers.waits():
            with suppress(NotFound):  # the record has stopped waiting
                await skip(readers, await plan_skip(readers, report.reader, *report.record[:2]), timeout_s=0)
                self._shared.seen["skip request"] += 1


def _origin_of(stored: ConsumerRecord[Any, Any]) -> Place:
    letter = DeadLetter(stored)
    return Place(letter.origin.partition, int(letter.context["offset"]))
