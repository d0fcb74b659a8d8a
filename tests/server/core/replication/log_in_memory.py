"""An in-memory replica log that uses the real leader epoch implementation."""

from struct import Struct
from typing import NamedTuple

from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.server.core.log.leader_epochs import LeaderEpochs
from tests.server.core.log.memory_disk import MemoryDisk

_ENTRY = Struct(">ii")


class Entry(NamedTuple):
    """One record."""

    epoch: int
    value: int


class LogInMemory:
    """A log that is kept when its broker restarts."""

    def __init__(self) -> None:
        self.log_start_offset = Offset(0)
        self._entries: list[Entry] = []
        self.epochs = LeaderEpochs(MemoryDisk(), "leader-epoch-checkpoint")

    @property
    def log_end_offset(self) -> Offset:
        return Offset(self.log_start_offset + len(self._entries))

    @property
    def latest_epoch(self) -> int:
        return self.epochs.latest

    def end_offset_for_epoch(self, epoch: LeaderEpoch) -> tuple[int, int]:
        return self.epochs.end_offset_for(epoch, self.log_end_offset)

    def entries(self, start: int, end: int) -> list[Entry]:
        """Return the existing records from `start` up to `end`."""
        first = self.log_start_offset
        return self._entries[max(0, start - first) : max(0, end - first)]

    def read(self, start: int, end: int) -> bytes:
        """Return the same records encoded, as in a response."""
        return b"".join(_ENTRY.pack(*entry) for entry in self.entries(start, end))

    def append(self, *entries: Entry) -> None:
        for entry in entries:
            self.epochs.assign(entry.epoch, self.log_end_offset)
            self._entries.append(entry)

    def append_copied(self, records: bytes) -> None:
        self.append(*(Entry(*each) for each in _ENTRY.iter_unpack(records)))

    def truncate_to(self, offset: int) -> None:
        if offset < self.log_start_offset:
            self.begin_anew_at(offset)
        else:
            del self._entries[offset - self.log_start_offset :]
            self.epochs.truncate_from_end(self.log_end_offset)

    def begin_anew_at(self, offset: int) -> None:
        self._entries.clear()
        self.epochs.clear()
        self.log_start_offset = Offset(offset)

    def advance_log_start(self, offset: int) -> None:
        if offset > self.log_start_offset:
            del self._entries[: offset - self.log_start_offset]
            self.log_start_offset = Offset(offset)
            self.epochs.truncate_from_start(offset)
