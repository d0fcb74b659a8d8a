"""The open requests of operators to one reader, which the reader looks at before each attempt."""

import asyncio
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from operator import attrgetter
from typing import Final, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import DeadLetter
from ottla.client.dead_letters.reader_entries import SkipRequest
from ottla.client.dead_letters.states import StateRecord, StateTopic
from ottla.protocol.errors import KafkaError

Place = tuple[str, int, int]
"""The topic, partition and offset of a record."""
place_of: Final[Callable[[RawRecord], Place]] = attrgetter("topic", "partition", "offset")
_READING_S: Final = 5


class Replay(NamedTuple):
    """A record that its reader gets again."""

    id: str
    """The id of its dead letter, or of the request to send it again."""
    letter: DeadLetter
    """Its dead letter. For a record that is sent again, it exists only in memory."""
    record: RawRecord
    """The record with its original topic, partition and offset."""
    receipt: StateRecord
    """Closes the dead letter. The reader writes it when the record is handled or is a new dead letter."""
    rejection: StateRecord
    """Opens the dead letter again. For a reader that has failed, and writes no dead letters itself."""
    states: StateTopic

    @property
    def is_open(self) -> bool:
        """Whether no operator has discarded or cancelled it, and no other process has finished it."""
        return self.states.is_requested(self.id, self.record.offset)

    async def read_state(self) -> bool:
        """Bring `is_open` up to date. Returns False if that is not possible now: make no attempt then."""
        with suppress(KafkaError, TimeoutError):  # `follow_requests` reports the error
            async with asyncio.timeout(_READING_S):
                await self.states.read_records()
            return True
        return False


class OperatorRequests:
    """What one process knows of the requests to its reader. `follow_requests` keeps it up to date."""

    def __init__(self) -> None:
        self.skips: dict[Place, SkipRequest] = {}
        self.replays: dict[Place, Replay] = {}
        """The replays that the reader has got. It gets only one at a time for each record."""
        self.first_reads = defaultdict[str, asyncio.Event](asyncio.Event)
        """By dead-letter topic. A reader waits for this event, because its first record may be skipped."""

    def is_skipped(self, record: RawRecord) -> bool:
        """Return whether the reader must give up a record with SkippedByOperator, without another call."""
        if not self.skips or (request := self.skips.get(place_of(record))) is None:
            return False
        return not record.is_replay or self.applies_to_replay(request)

    def applies_to_replay(self, request: SkipRequest) -> bool:
        """Return False if the reader has a replay of the record that was requested after the skip."""
        replay = self.replays.get(request.place)
        return replay is None or replay.id in request.replays or not replay.is_open
