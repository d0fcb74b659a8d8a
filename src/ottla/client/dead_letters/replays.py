"""Passes the requests of operators to a reader: replays of dead letters, records sent again, and skips."""

import asyncio
import logging
from collections.abc import Container, Sequence
from typing import Final, NamedTuple, Protocol

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import DeadLetter, LetterId, ReplayObstacle
from ottla.client.core.health import WaitingRecord
from ottla.client.core.outages import is_kafka_outage
from ottla.client.core.settings import ClientSettings
from ottla.client.dead_letters.fetching import fetch, fetch_letters, find_topic, size_of
from ottla.client.dead_letters.reader_entries import Registration, Resend, ResendEnd, ResendReceipt
from ottla.client.dead_letters.resends import next_records, reference_to
from ottla.client.dead_letters.states import DeadLetterStatus, State, StateRecord, States
from ottla.client.dead_letters.waits import WaitReporter
from ottla.client.runtime.background import Background
from ottla.client.runtime.closing import closing
from ottla.client.runtime.ports import wall_ms
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition

_BATCH_MAX: Final = 100
_BATCH_BYTES_MAX: Final = 2**22
_IDLE_MS: Final = 10_000
_RECHECK_MS: Final = 500
"""How often to check whether this process has become the owner of a requested replay."""
_REFUSED_PAUSE_S: Final = 30
_CLOCK_SKEW_MS: Final = 60_000
_log = logging.getLogger("ottla.client")


class Replay(NamedTuple):
    """A record that its reader gets again."""

    letter: DeadLetter
    """Its dead letter. For a record that is sent again, it exists only in memory."""
    record: RawRecord
    """The record with its original topic, partition and offset."""
    receipt: StateRecord
    """Closes the dead letter. The reader writes it when the record is handled or is a new dead letter."""
    rejection: StateRecord
    """Opens the dead letter again. For a reader that has failed, and writes no dead letters itself."""


class ReplayTarget(Protocol):
    """One process of a reader."""

    async def owned(self, origins: set[TopicPartition]) -> Container[TopicPartition]:
        """Return the partitions whose replays this process handles. Each has one owner at a time."""
        ...

    def obstacle(self, letter: DeadLetter) -> ReplayObstacle | None:
        """Return why this reader refuses to replay a dead letter, or None."""
        return None

    def waiting_records(self) -> Sequence[WaitingRecord]:
        """Return where this process waits, as in its `Health`."""
        return ()

    def skip(self, partition: TopicPartition, offset: int) -> None:
        """Give up a record of `waiting_records` with SkippedByOperator, also if a call for it hangs.

        The reader writes the dead letter soon, and goes on. Repeated calls and other records have no effect.
        """
        return

    async def replay(self, replays: Sequence[Replay]) -> None:
        """Handle records in order, and write their receipts. Replays without a receipt are passed again."""
        ...


async def follow_replays(settings: ClientSettings, topic: str, reader: str, target: ReplayTarget) -> None:
    """Pass the requests in the state topic of `topic` to `target`, and report its waits, until cancelled.

    Raises only the errors of `target`. Trouble with the requests must not stop the reader's other work.
    """
    # Skips need their own task and connections: a replay can block, and so does the wait for requests.
    for_replays, for_waits = (Cluster(settings.addresses, settings, lambda _: None) for _ in range(2))
    follower = _Follower(for_replays, topic, reader, target)
    reporter = WaitReporter(States(for_waits, topic), reader, target.skip)
    has_warned = False

    async def pause_after(error: KafkaError) -> None:
        nonlocal has_warned
        is_outage = is_kafka_outage(error)
        if not (is_outage or has_warned):
            has_warned = True
            _log.warning(
                "Dead letters in %s can't be replayed, and no record can be skipped: %s %s needs Read on "
                "this topic, and Create, Read and Write on the topic %s.",
                topic,
                error,
                reader,
                follower.states.topic,
            )
        await asyncio.sleep(_RECHECK_MS / 1000 if is_outage else _REFUSED_PAUSE_S)

    async def pass_replays() -> None:
        while True:
            try:
                replays = await follower.next_replays()
            except KafkaError as error:
                await pause_after(error)
            else:
                await target.replay(replays)
                await for_replays.back_off(1)  # the target may have postponed them all

    async def report_waits() -> None:
        while True:
            try:
                await reporter.update(target.waiting_records())
            except KafkaError as error:
                await pause_after(error)
            await asyncio.sleep(_RECHECK_MS / 1000)

    failure: asyncio.Future[None] = asyncio.get_running_loop().create_future()
    background = Background(lambda error: None if failure.done() else failure.set_exception(error))
    async with closing(background.stop, for_replays.close, for_waits.close):
        background.start(pass_replays())
        background.start(report_waits())
        await failure


class _Follower:
    """Finds the replays for one process."""

    def __init__(self, cluster: Cluster, topic: str, reader: str, target: ReplayTarget) -> None:
        self._cluster = cluster
        self._topic = topic
        self._reader = reader
        self._target = target
        self.states = States(cluster, topic)
        self._has_registered = False

    async def next_replays(self) -> list[Replay]:
        """Wait for requests, and return at least one replay."""
        states = self.states
        while True:
            await states.read_to_end()
            if not states.exists:
                await states.create()
                await asyncio.sleep(_RECHECK_MS / 1000)
            elif not (self._has_registered and self._reader in states.entries.of(Registration)):
                await self._register()
            elif not (origins := self._origins()):
                await states.wait_for_change(_IDLE_MS)
            elif replays := await self._own_replays(await self._target.owned(origins)):
                return replays

    async def _register(self) -> None:
        await self.states.write([self.states.entry(Registration(self._reader, wall_ms()))])
        self._has_registered = True
        await self.states.read_to_end(awaits_transactions=True)

    def _origins(self) -> set[TopicPartition]:
        resends = self.states.entries.open_resends(self._reader)
        return {*self._requests().values(), *(resend.partition for resend in resends)}

    def _requests(self) -> dict[LetterId, TopicPartition]:
        return {
            id_: status.origin
            for id_, status in self.states.unclosed.items()
            if status.is_waiting and status.reader == self._reader
        }

    async def _own_replays(self, owned: Container[TopicPartition]) -> list[Replay]:
        """Return the next replays of these partitions, if any. Dead letters come first."""
        await self.states.read_to_end(awaits_transactions=True)  # for the receipts of the previous owner
        if ids := sorted(id_ for id_, origin in self._requests().items() if origin in owned):
            return await self._start(ids[:_BATCH_MAX])
        for resend in self.states.entries.open_resends(self._reader):
            if resend.partition in owned:
                return await self._continue(resend)
        await asyncio.sleep(_RECHECK_MS / 1000)
        return []

    async def _continue(self, resend: Resend) -> list[Replay]:
        """Return the next records that are sent again, or close the request."""
        states = self.states
        records = await next_records(self._cluster, resend, states.entries)
        if isinstance(records, ReplayObstacle):
            return await self._close(resend, records)
        if not records:
            return await self._close(resend, None)
        rejection = states.entry(ResendEnd(resend.id, obstacle=ReplayObstacle.NOT_ACCEPTED))
        replays = [
            Replay(
                letter=reference_to(record, resend),
                record=record._replace(is_replay=True),
                receipt=states.entry(ResendReceipt(resend.id, record.offset)),
                rejection=rejection,
            )
            for record in records
        ]
        if obstacle := self._target.obstacle(replays[0].letter):
            return await self._close(resend, obstacle)
        return replays

    async def _close(self, resend: Resend, obstacle: ReplayObstacle | None) -> list[Replay]:
        await self.states.write([self.states.entry(ResendEnd(resend.id, obstacle=obstacle))])
        return []

    async def _start(self, ids: list[LetterId]) -> list[Replay]:
        """Load records, and mark their replays as started or refused.

        This write also proves that the reader may write receipts. Otherwise it would replay without end.
        """
        states = self.states
        replays = []
        changes = []
        size = 0
        async for id_, letter in fetch_letters(self._cluster, self._topic, ids):
            if letter is None:
                changes += states.tombstones(id_)
            elif isinstance(record := await self._restore(letter), ReplayObstacle):
                changes.append(states.record(id_, DeadLetterStatus(State.OPEN, obstacle=record)))
            else:
                if states.unclosed[id_].state is not State.STARTED:
                    changes.append(
                        states.record(id_, DeadLetterStatus(State.STARTED, letter.reader, letter.origin))
                    )
                record = record._replace(attempt=(letter.attempts or 1) + 1, is_replay=True)
                receipt = states.record(id_, DeadLetterStatus(State.REPLAYED))
                rejection = states.record(
                    id_, DeadLetterStatus(State.OPEN, obstacle=ReplayObstacle.NOT_ACCEPTED)
                )
                replays.append(Replay(letter, record, receipt, rejection))
                if (size := size + size_of(record)) > _BATCH_BYTES_MAX:
                    break
        if changes:
            await states.write(changes)
        return replays

    async def _restore(self, letter: DeadLetter) -> RawRecord | ReplayObstacle:
        """Return the failed record. Brokers copy no headers, so the original is better than their copy."""
        if (letter.reader, letter.origin) != (self._reader, self.states.unclosed[letter.id].origin):
            return ReplayObstacle.NO_READER
        if obstacle := letter.obstacle or self._target.obstacle(letter):
            return obstacle
        if (letter.is_from_broker or not letter.has_content) and (original := await self._original(letter)):
            return original
        return letter.copied_record() if letter.has_content else ReplayObstacle.ORIGINAL_GONE

    async def _original(self, letter: DeadLetter) -> RawRecord | None:
        """Read the failed record from its own topic. Returns None if it is deleted."""
        copy = letter.copied_record()
        topic = await find_topic(self._cluster, copy.topic)
        if topic is None or copy.partition not in topic.partitions:
            return None
        records = (await fetch(self._cluster, letter.origin, copy.offset)).records
        if not records or (found := records[0]).offset != copy.offset:
            return None
        # If the topic was created again, another record has this offset.
        if letter.has_content:
            is_same = (found.key, found.value) == (copy.key, copy.value)
        elif letter.is_from_broker:
            is_same = found.timestamp <= letter.failed_at_ms + _CLOCK_SKEW_MS
        else:
            is_same = found.timestamp == copy.timestamp
        return found if is_same else None
