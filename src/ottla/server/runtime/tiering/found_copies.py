"""Checks that this broker can read a remote segment before deleting the segment's local records.

Remote log metadata can't prove this, because the leader may be using different keys, another bucket or an
unmounted share.
"""

from typing import Final

from ottla.server.core.tiering.history import History
from ottla.server.core.tiering.layout import CorruptRemoteSegment
from ottla.server.core.tiering.records import RemoteSegmentMetadata
from ottla.server.runtime.tiering.tier import Tier

_LOOKUPS_MAX: Final = 20
"""The maximum number of lookups per round, so that the partition's other work can continue."""


class FoundCopies:
    """Tracks which of a replica's local segments this broker has found in the store."""

    def __init__(self, tier: Tier) -> None:
        self._tier = tier
        self._ids: set[bytes] = set()

    def end(self, history: History) -> int:
        """Return the offset below which all local records have been found in the store."""
        starts = (span.start for span in history.local_spans if span.copy and span.copy.id not in self._ids)
        return min(next(starts, history.copied_end), history.copied_end)

    async def find_more(self, history: History) -> bool:
        """Look up new remote segments, and return whether there were any.

        Raises PeerUnavailable, StoreUnavailable and CorruptRemoteSegment.
        """
        copies = {span.copy.id: span.copy for span in history.local_spans if span.copy}
        self._ids &= copies.keys()
        new = [copy for copy in copies.values() if copy.id not in self._ids]
        for copy in new[:_LOOKUPS_MAX]:
            await self._find(copy)
        return bool(new)

    async def _find(self, copy: RemoteSegmentMetadata) -> None:
        try:
            if await self._tier.check(copy):
                self._ids.add(copy.id)
        except CorruptRemoteSegment as damage:
            raise CorruptRemoteSegment(f"{damage} All brokers need the same store and key pairs.") from None
