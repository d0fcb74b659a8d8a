"""Delivers operator requests to a reader: dead-letter replays, resends and skips."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Container, Iterable, Sequence
from contextlib import suppress
from itertools import islice
from typing import Final, Protocol, TypeVar

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import DeadLetter, LetterId, ReplayObstacle
from ottla.client.core.health import WaitingRecord
from ottla.client.core.outages import is_kafka_outage
from ottla.client.core.settings import ClientSettings
from ottla.client.dead_letters.fetching import fetch, fetch_letters, find_topic, size_of
from ottla.client.dead_letters.reader_entries import Registration, Resend, ResendEnd, ResendReceipt
from ottla.client.dead_letters.requests import OperatorRequests, Place, Replay, place_of
from ottla.client.dead_letters.resends import next_records, placeholder_letter
from ottla.client.dead_letters.skips import Skips
from ottla.client.dead_letters.states import DeadLetterStatus, State, StateTopic
from ottla.client.dead_letters.waits import WaitReporter
from ottla.client.runtime.background import Background
from ottla.client.runtime.closing import closing
from ottla.client.runtime.ports import wall_ms
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition

_BATCH_MAX: Final = 100
_BATCH_BYTES_MAX: Final = 2**22
_UNFINISHED_MAX: Final = 2_000
_UNFINISHED_BYTES_MAX: Final = 2**25
"""A process stops loading replays while its unfinished replays take up this many bytes, or while it has
`_UNFINISHED_MAX` unfinished replays."""
_SKIPS_CHECK_S: Final = 2
_IDLE_MS: Final = 10_000
_RECHECK_MS: Final = 500
"""How often to check whether this process has become the owner of a requested replay."""
_REFUSED_PAUSE_S: Final = 30
_CLOCK_SKEW_MS: Final = 60_000
_REFUSED: Final = (
    "Can't replay dead letters in %s, or skip records: %s %s needs Read permission on this topic, and "
    "Create, Read and Write on the topic %s."
)
_Result = TypeVar("_Result")
_log = logging.getLogger("ottla.client")


class ReplayTarget(Protocol):
    """The interface that each reader process implements to receive operator requests."""

    requests: OperatorRequests

    async def owned(self, origins: set[TopicPartition]) -> Container[TopicPartition]:
        """Return the partitions whose replays this process handles.

        Each partition has only one owner at a time.
        """
        ...

    def obstacle(self, letter: DeadLetter) -> ReplayObstacle | None:
        """Return the reason why this reader can't replay a dead letter, or None if it can."""
        return None

    def waiting_records(self) -> Sequence[WaitingRecord]:
        """Return the records that this process is blocked on, as reported in its `Health`."""
        return ()

    def skip(self, partition: TopicPartition, offset: int) -> None:
        """Cancel a skipped record's handler call or retry delay, so that it is dead-lettered promptly.

        Repeated calls have no effect, and neither do calls for records that the reader hasn't started.
        """
        return

    async def replay(self, replays: Sequence[Replay]) -> None:
        """Handle records in order and write their receipts, returning once each is done or waiting.

        A replay without a receipt is delivered again, unless it is listed in `waiting_replays`. As long as
        any replays are waiting, this method is called regularly, even if there are no new ones.
        """
        ...

    def waiting_replays(self) -> Iterable[RawRecord]:
        """Return the replayed records that this process is waiting to retry."""
        return ()


async def follow_requests(settings: ClientSettings, topic: str, reader: str, target: ReplayTarget) -> None:
    """Deliver operator requests to `target`, and report where it is blocked, until cancelled.

    The requests come from the state topic that belongs to `topic`. Only errors from `target` are raised,
    because a problem with the requests must not stop the reader's other work.
    """
    cluster, for_changes = (Cluster(settings.addresses, settings, lambda _: None) for _ in range(2))
    failure: asyncio.Future[None] = asyncio.get_running_loop().create_future()
    background = Background(lambda error: None if failure.done() else failure.set_exception(error))

    async with closing(background.stop, cluster.close, for_changes.close):
        _Loops(cluster, for_changes, topic, reader, target).start(background)
        await failure


class _Loops:
    """The tasks behind `follow_requests`.

    They run separately, because each task can block, and a replay can hang.
    """

    def __init__(
        self, cluster: Cluster, for_changes: Cluster, topic: str, reader: str, target: ReplayTarget
    ) -> None:
        self._cluster = cluster
        self._for_changes = for_changes
        self._reader = reader
        self._target = target
        self._states = states = StateTopic(cluster, topic)
        self._finder = _ReplayFinder(cluster, states, reader, target)
        self._reporter = WaitReporter(states, reader, target.skip)
        self._skips = Skips(cluster, states, reader, target.requests)
        self._first_read = target.requests.first_reads[topic]
        self._has_warned = False

    def start(self, background: Background) -> None:
        for work in (self._read_changes, self._report_waits, self._deliver_skips, self._remove_skips):
            background.start(self._repeat(work))
        background.start(self._deliver_replays())

    async def _repeat(self, work: Callable[[], Awaitable[None]]) -> None:
        while True:
            await self._retry_until_success(work)

    async def _retry_until_success(self, work: Callable[[], Awaitable[_Result]]) -> _Result:
        while True:
            try:
                return await work()
            except KafkaError as error:
                is_outage = is_kafka_outage(error)
                if not (is_outage or self._has_warned):
                    self._has_warned = True
                    _log.warning(
                        _REFUSED, self._states.dead_letter_topic, error, self._reader, self._states.topic
                    )
                await asyncio.sleep(_RECHECK_MS / 1000 if is_outage else _REFUSED_PAUSE_S)

    async def _read_changes(self) -> None:
        states = self._states
        try:
            await states.read_to_end()
            self._skips.update()
            if not (self._first_read.is_set() or self._finder.is_known):
                await self._finder.register()  # so that operators can skip a first record that crashes
        finally:
            self._first_read.set()
        self._finder.has_news.set()

        await self._cluster.back_off(1)  # don't spin while receipts keep arriving
        self._skips.update()  # changes that other tasks read in the meantime won't end the wait below
        if states.exists:
            await states.wait_for_change(self._for_changes, _IDLE_MS)
        else:
            await asyncio.sleep(_RECHECK_MS / 1000)

    async def _report_waits(self) -> None:
        await self._reporter.update(self._target.waiting_records())
        await asyncio.sleep(_RECHECK_MS / 1000)

    async def _deliver_skips(self) -> None:
        for request in filter(self._target.requests.applies_to_replay, self._skips.known.values()):
            self._target.skip(request.partition, request.offset)
        await asyncio.sleep(_RECHECK_MS / 1000)

    async def _remove_skips(self) -> None:
        await asyncio.sleep(_SKIPS_CHECK_S)
        if self._skips.known:
            await self._skips.remove_finished()

    async def _deliver_replays(self) -> None:
        await self._first_read.wait()
        while True:
            await self._target.replay(await self._retry_until_success(self._finder.next_replays))
            await self._cluster.back_off(1)  # don't spin if the target postponed all the replays


class _ReplayFinder:
    """Finds the requested replays that one process is responsible for."""

    def __init__(self, cluster: Cluster, states: StateTopic, reader: str, target: ReplayTarget) -> None:
        self._cluster = cluster
        self._topic = states.dead_letter_topic
        self._reader = reader
        self._target = target
        self.states = states
        self.has_news = asyncio.Event()
        self._has_registered = False
        self._passed: dict[Place, Replay] = {}

    async def next_replays(self) -> list[Replay]:
        """Wait for requests, and return the next replays.

        The result may be [] while earlier replays are waiting.
        """
        self._forget_finished()
        while not ((replays := await self._new_replays()) or self._passed):
            await self._pause(_RECHECK_MS if self._origins() or not self._has_registered else _IDLE_MS)

        for replay in replays:
            place = place_of(replay.record)
            self._passed[place] = replay
            self._target.requests.replays[place] = replay

        if not replays:
            await self._pause(_RECHECK_MS)
        return replays

    def _forget_finished(self) -> None:
        waiting = {place_of(record) for record in self._target.waiting_replays()} if self._passed else set()
        for place in self._passed.keys() - waiting:
            del self._passed[place], self._target.requests.replays[place]

    async def _pause(self, timeout_ms: int) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_ms / 1000):
                await self.has_news.wait()

    async def _new_replays(self) -> list[Replay]:
        states = self.states
        self.has_news.clear()
        if not states.exists:
            await states.read_to_end()

        size = sum(size_of(replay.record) for replay in self._passed.values())
        if not states.exists:
            await states.create()
        elif not (self._has_registered and self.is_known):
            await self.register()
            await states.read_to_end(awaits_transactions=True)
        elif (
            (origins := self._origins())
            and len(self._passed) < _UNFINISHED_MAX
            and size < _UNFINISHED_BYTES_MAX
        ):
            return await self._own_replays(await self._target.owned(origins))
        return []

    @property
    def is_known(self) -> bool:
        """Whether the reader is registered in the state topic, where operators can see it."""
        return self._reader in self.states.entries.of(Registration)

    async def register(self) -> None:
        """Register the reader in the state topic, so that operators know it accepts requests."""
        await self.states.write([self.states.entry(Registration(self._reader, wall_ms()))])
        self._has_registered = True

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
        """Return the next replays for the `owned` partitions, preferring dead letters to resends."""
        await self.states.read_to_end(awaits_transactions=True)  # catch up on the previous owner's receipts

        passed = {replay.id for replay in self._passed.values()}
        ids = sorted(id_ for id_, origin in self._requests().items() if origin in owned)
        ids = list(islice((id_ for id_ in ids if str(id_) not in passed), _BATCH_MAX))
        if replays := self._drop_duplicates(await self._start(ids)):
            return replays

        for resend in self.states.entries.open_resends(self._reader):
            if resend.partition in owned and (
                replays := self._drop_duplicates(await self._continue_resend(resend))
            ):
                return replays
        return []

    def _drop_duplicates(self, replays: list[Replay]) -> list[Replay]:
        """Keep at most one replay per record, dropping those that the reader already has.

        Records from source connectors are exempt, because they have no offset.
        """
        places = set(self._target.requests.replays)
        new = []
        for replay in replays:
            if replay.record.offset < 0 or place_of(replay.record) not in places:
                places.add(place_of(replay.record))
                new.append(replay)
        return new

    async def _continue_resend(self, resend: Resend) -> list[Replay]:
        """Return a resend's next records as replays.

        If the resend is complete or has hit an obstacle, close it instead.
        """
        states = self.states
        records = await next_records(self._cluster, resend, states.entries)
        if isinstance(records, ReplayObstacle):
            return await self._close(resend, records)
        if not records:
            return await self._close(resend, None)

        rejection = states.entry(ResendEnd(resend.id, obstacle=ReplayObstacle.NOT_ACCEPTED))
        replays = [
            Replay(
                id=resend.id,
                letter=placeholder_letter(record, resend),
                record=record._replace(is_replay=True),
                receipt=states.entry(ResendReceipt(resend.id, record.offset)),
                rejection=rejection,
                states=states,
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
        """Load the failed records, and mark each replay as started or rejected.

        Writing these states also proves that the reader is allowed to write receipts. Without receipts, the
        reader would replay the same records forever.
        """
        states = self.states
        replays = []
        changes = []
        size = 0
        statuses = {id_: states.unclosed[id_] for id_ in ids}  # a snapshot, as other tasks update `unclosed`

        async for id_, letter in fetch_letters(self._cluster, self._topic, ids):
            if letter is None:
                changes += states.tombstones(id_)
            elif isinstance(record := await self._restore(letter, statuses[id_]), ReplayObstacle):
                changes.append(states.record(id_, DeadLetterStatus(State.OPEN, obstacle=record)))
            else:
                if statuses[id_].state is not State.STARTED:
                    changes.append(
                        states.record(id_, DeadLetterStatus(State.STARTED, letter.reader, letter.origin))
                    )
                record = record._replace(attempt=(letter.attempts or 1) + 1, is_replay=True)
                receipt = states.record(id_, DeadLetterStatus(State.REPLAYED))
                rejection = states.record(
                    id_, DeadLetterStatus(State.OPEN, obstacle=ReplayObstacle.NOT_ACCEPTED)
                )
                replays.append(Replay(str(id_), letter, record, receipt, rejection, states))
                if (size := size + size_of(record)) > _BATCH_BYTES_MAX:
                    break

        if changes:
            await states.write(changes)
        return replays

    async def _restore(self, letter: DeadLetter, status: DeadLetterStatus) -> RawRecord | ReplayObstacle:
        """Return the failed record, or the reason why it can't be replayed.

        Brokers don't copy headers to their dead letters, so if a broker wrote the dead letter, we prefer the
        original record.
        """
        if (letter.reader, letter.origin) != (self._reader, status.origin):
            return ReplayObstacle.NO_READER
        if obstacle := letter.obstacle or self._target.obstacle(letter):
            return obstacle

        if (letter.is_from_broker or not letter.has_content) and (
            original := await self._fetch_original(letter)
        ):
            return original
        return letter.original_record() if letter.has_content else ReplayObstacle.ORIGINAL_GONE

    async def _fetch_original(self, letter: DeadLetter) -> RawRecord | None:
        """Read the failed record from its source topic. Returns None if it has been deleted."""
        copy = letter.original_record()
        topic = await find_topic(self._cluster, copy.topic)
        if topic is None or copy.partition not in topic.partitions:
            return None

        records = (await fetch(self._cluster, letter.origin, copy.offset)).records
        if not records or (record := records[0]).offset != copy.offset:
            return None

        # If the topic was recreated, this offset may now belong to a different record.
        if letter.has_content:
            is_same = (record.key, record.value) == (copy.key, copy.value)
        elif letter.is_from_broker:
            is_same = record.timestamp <= letter.failed_at_ms + _CLOCK_SKEW_MS
        else:
            is_same = record.timestamp == copy.timestamp
        return record if is_same else None
