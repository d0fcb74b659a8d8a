"""Recent copies of a log's producer state, which make most truncations fast.

A truncation replays the producer state from the last snapshot, which is normally a whole segment back, and
the follower can't acknowledge anything until the replay finishes. However, a clean election never truncates
below the high watermark, so a copy from just below the high watermark leaves only a few seconds of traffic to
replay. Apache Kafka has no equivalent.

Invariants:

- A copy reflects exactly the batches below its offset. The copy is dropped when any of those batches is
  truncated, and when the log restarts or forgets its producers.
- A copy is replaced only when the high watermark has reached the next copy, so there are at most two copies.
- Copies are only a shortcut. Without a suitable one, the truncation starts from a snapshot.
- Recovery takes a copy at the checkpointed high watermark. A clean shutdown with unreplicated records saves a
  copy as a snapshot, so a restart doesn't lose the shortcut.

For example, a leader copies its state at offset 1,000. Five seconds later, the log ends at 1,500 and the high
watermark is 1,490, so the leader adds a copy at 1,500. If an election then truncates the log to 1,495, the
replay starts at 1,000.

Keeping only the newest copy wouldn't work, because a leader that has lost its followers keeps copying states
that are all about to be truncated. Frequent snapshot files would work, but each has to encode and write all
producers, whereas a copy shares their entries.
"""

from collections.abc import Mapping
from typing import NamedTuple

from ottla.server.core.log.producers.entry import ProducerEntry


class ProducerCopy(NamedTuple):
    """The producer state as of `offset`. Its immutable entries are shared with the live state."""

    offset: int
    entries: tuple[ProducerEntry, ...]


class ProducerCopies:
    """One log's producer state copies, oldest first."""

    __slots__ = ("_copies",)

    def __init__(self) -> None:
        self._copies: list[ProducerCopy] = []

    def update(self, producers: Mapping[int, ProducerEntry], end_offset: int, high_watermark: int) -> None:
        """Copy the state at `end_offset`, if a new copy is due.

        No copy is taken while the previous one is above the high watermark, or is still up to date.
        """
        if self._copies:
            previous = self._copies[-1]
            if previous.offset > high_watermark:
                return

            del self._copies[:-1]
            # If nothing was appended, the state can only have changed through expiry.
            if previous.offset == end_offset and len(previous.entries) == len(producers):
                return

        self._copies.append(ProducerCopy(end_offset, tuple(producers.values())))

    def latest_between(self, start: int, end: int) -> ProducerCopy | None:
        """Return the latest copy whose offset is between `start` and `end`, inclusive."""
        return next((copy for copy in reversed(self._copies) if start <= copy.offset <= end), None)

    def truncate_to(self, offset: int) -> None:
        self._copies = [copy for copy in self._copies if copy.offset <= offset]

    def clear(self) -> None:
        self._copies.clear()
