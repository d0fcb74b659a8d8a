"""The history of voter sets and kraft.versions in the log, by offset (KIP-853).

A voter set takes effect as soon as it is appended, and if it is truncated, the previous one takes effect
again. Under kraft.version 0, the log has no voter sets and the configured voters are used instead.
"""

from dataclasses import dataclass, field
from typing import Generic, TypeVar

from ottla.server.core.raft.voters import VoterSet

T = TypeVar("T")

BOOTSTRAP_OFFSET = -1
"""The offset assigned to entries from the bootstrap snapshot (0-0), which precedes the log."""


@dataclass(slots=True)
class LogHistory(Generic[T]):
    """A series of values, each paired with its record's offset, in ascending order."""

    entries: list[tuple[int, T]] = field(default_factory=list)

    def add(self, offset: int, value: T) -> None:
        assert offset >= BOOTSTRAP_OFFSET, "a record has an offset"
        assert not self.entries or offset > self.entries[-1][0], "records are added in the order of the log"
        self.entries.append((offset, value))

    def last(self) -> tuple[int, T] | None:
        return self.entries[-1] if self.entries else None

    def at_or_before(self, offset: int) -> T | None:
        earlier = [value for entry_offset, value in self.entries if entry_offset <= offset]
        return earlier[-1] if earlier else None

    def truncate_from(self, offset: int) -> None:
        """Remove the values at or above `offset`, after the log has been truncated."""
        self.entries = [entry for entry in self.entries if entry[0] < offset]

    def truncate_before(self, offset: int) -> None:
        """Remove the values below the new log start `offset`, but keep the value in effect at that offset."""
        older = [entry for entry in self.entries if entry[0] <= offset]
        self.entries = older[-1:] + self.entries[len(older) :]


@dataclass(slots=True)
class VoterHistory:
    """The current voter set, and the earlier voter sets that a new snapshot may still need."""

    static_voters: VoterSet
    """The voters listed in `controller.quorum.voters`. Empty for a dynamic quorum."""
    voter_sets: LogHistory[VoterSet] = field(default_factory=LogHistory)
    kraft_versions: LogHistory[int] = field(default_factory=LogHistory)

    @property
    def last(self) -> VoterSet:
        entry = self.voter_sets.last()
        return entry[1] if entry is not None else self.static_voters

    @property
    def last_offset(self) -> int | None:
        """The latest voter set's offset, or None if the log doesn't contain one."""
        entry = self.voter_sets.last()
        return entry[0] if entry is not None else None

    @property
    def kraft_version(self) -> int:
        entry = self.kraft_versions.last()
        return entry[1] if entry is not None else 0

    def kraft_version_at(self, offset: int) -> int:
        return self.kraft_versions.at_or_before(offset) or 0

    def voters_at(self, offset: int) -> VoterSet | None:
        """Return the voter set in effect at `offset`, or None if the log has no voter set up to there."""
        return self.voter_sets.at_or_before(offset)

    def truncate_from(self, offset: int) -> None:
        self.voter_sets.truncate_from(offset)
        self.kraft_versions.truncate_from(offset)

    def truncate_before(self, offset: int) -> None:
        self.voter_sets.truncate_before(offset)
        self.kraft_versions.truncate_before(offset)

    def clear(self) -> None:
        """Remove all values, in preparation for loading a snapshot."""
        self.voter_sets.entries.clear()
        self.kraft_versions.entries.clear()
