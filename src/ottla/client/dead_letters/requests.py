"""Pending operator requests, which a reader checks before each attempt."""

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
    """A record to redeliver to its reader."""

    id: str
    """The id of the dead letter or the resend request."""
    letter: DeadLetter
    """The record's dead letter. For a resent record, this is a stand-in that exists only in memory."""
    record: RawRecord
    """The record with its original topic, partition and offset."""
    receipt: StateRecord
    """The state record that closes the dead letter. The reader writes it once the record has been handled or
    dead-lettered again."""
    rejection: StateRecord
    """The state record that reopens the dead letter, for a reader that fails but doesn't write dead letters
    itself."""
    states: StateTopic

    @property
    def is_open(self) -> bool:
        """Whether the replay is still wanted: not discarded, cancelled or finished by another process."""
        return self.states.is_requested(self.id, self.record.offset)

    async def read_state(self) -> bool:
        """Refresh `is_open`, and return whether that succeeded.

        After a failure, the caller must not attempt the replay yet. This costs a round trip per attempt, but
        without it a discarded record could still be replayed.
        """
        with suppress(KafkaError, TimeoutError):  # `follow_requests` reports the error
            async with asyncio.timeout(_READING_S):
                await self.states.read_records()
            return True
        return False


class OperatorRequests:
    """One process's view of its reader's requests, which `follow_requests` keeps up to date."""

    def __init__(self) -> None:
        self.skips: dict[Place, SkipRequest] = {}
        self.replays: dict[Place, Replay] = {}
        """The replays in progress. There is at most one per record at a time."""
        self.first_reads = defaultdict[str, asyncio.Event](asyncio.Event)
        """Set once the requests for each dead-letter topic have first been read. The reader waits for this,
        because its very first record may have to be skipped."""

    def is_skipped(self, record: RawRecord) -> bool:
        """Return whether to fail a record with SkippedByOperator instead of calling the handler again."""
        if not self.skips or (request := self.skips.get(place_of(record))) is None:
            return False
        return not record.is_replay or self.applies_to_replay(request)

    def applies_to_replay(self, request: SkipRequest) -> bool:
        """Return whether a skip request applies to the record's replay.

        A skip doesn't apply to a replay that was requested after the skip.
        """
        replay = self.replays.get(request.place)
        return replay is None or replay.id in request.replays or not replay.is_open
