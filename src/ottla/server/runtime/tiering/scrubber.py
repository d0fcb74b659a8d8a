"""Checks a partition's remote segments in turn, to detect lost data before a reader needs it."""

from typing import Final

from ottla.host.ports import StoreUnavailable
from ottla.protocol.ids import TopicPartition
from ottla.server.core.tiering.history import History
from ottla.server.core.tiering.layout import CorruptRemoteSegment
from ottla.server.core.tiering.spans import count_until
from ottla.server.core.tiering.tiered_segments import describe_gap
from ottla.server.runtime.tiering.tier import Tier

_BYTES_PER_ROUND: Final = 256 * 1024
"""The number of bytes that count as one round. A check that reads more counts as several rounds.

A segment's indexes alone can be several megabytes.
"""


class Scrubber:
    """Checks one segment per round, oldest first, and doesn't move past an unreadable segment."""

    def __init__(self, partition: TopicPartition, tier: Tier) -> None:
        self.has_failed = False
        """Whether the last check found remote data that is unreadable or missing from the metadata."""
        self._partition = partition
        self._tier = tier
        self._next_offset = 0
        self._idle_rounds = 0

    async def check_next(self, history: History) -> None:
        """Check the next segment. Raises PeerUnavailable, StoreUnavailable, CorruptRemoteSegment."""
        try:
            await self._check_next(history)
        except (StoreUnavailable, CorruptRemoteSegment):
            self.has_failed = True
            raise
        self.has_failed = False

    async def _check_next(self, history: History) -> None:
        if gaps := history.spans.gaps:
            raise CorruptRemoteSegment(describe_gap(gaps[0], self._partition))

        if self._idle_rounds:
            self._idle_rounds -= 1
        elif spans := history.spans.all:
            span = spans[count_until(spans, self._next_offset) % len(spans)]
            assert span.copy is not None, "the history has no gaps"
            self._next_offset = span.start
            self._idle_rounds = await self._tier.check(span.copy) // _BYTES_PER_ROUND
            self._next_offset = 0 if span in spans[-1:] else span.end
