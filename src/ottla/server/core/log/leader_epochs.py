"""Tracks the offset at which each leader epoch starts.

Two replicas can hold different records at the same offset. Since each epoch has only one leader, the replicas
can find where their logs diverge by comparing epochs (KIP-101, KIP-279). The entries are saved in
`leader-epoch-checkpoint`: a line with `0`, a line with the number of entries, and then one `epoch offset`
line per entry. That file and the segments reach the disk separately, so they can disagree after a crash.

Invariants:

- Both epochs and offsets are in ascending order.
- A new epoch is on disk before the recovery point passes the epoch's first record. Until then, recovery can
  find the epoch in the batches.
- Removed entries may remain in the file for a while, because loading the log removes them again.
- If a batch and the file disagree, the batch wins.

For example, with the entries (3, 0) and (5, 100), a follower that asks about epoch 4 learns that epoch 3 ends
at offset 100. It truncates to 100, and then appends records from epoch 5.

Simply trusting the file at startup would be wrong. If that follower ran Apache Kafka, a power cut can undo
its truncation and appends, yet keep its new checkpoint. The old records would then appear to belong to epoch
5, which would hide the divergence.
"""

from bisect import bisect_right
from collections.abc import Callable
from typing import Final, NamedTuple

from ottla.host.ports import Disk
from ottla.server.core.log.files.checkpoint_file import CheckpointDamaged, encode_checkpoint, parse_checkpoint

FILE_NAME: Final = "leader-epoch-checkpoint"
UNDEFINED_EPOCH: Final = -1
UNDEFINED_EPOCH_OFFSET: Final = -1


class EpochStart(NamedTuple):
    """The offset of an epoch's first record, or of the next record if the epoch is still empty."""

    epoch: int
    start_offset: int


class LeaderEpochs:
    """A log's leader epochs and their start offsets, both in ascending order."""

    __slots__ = ("_disk", "_entries", "_observed", "latest", "path", "replace_file", "unsaved")

    def __init__(self, disk: Disk, path: str, entries: list[EpochStart] | None = None) -> None:
        self._disk = disk
        self.path = path
        self.replace_file: Callable[[str, bytes], None] = disk.replace
        """Rewrites the file after entries are removed. Once the log is open, this happens in the
        background."""
        self._entries: list[EpochStart] = entries or []
        self._observed = self._entries
        """Only used while loading the log: the file's entries, corrected by the batches read so far."""
        self.unsaved = False
        """Whether an epoch has been added since the checkpoint file was last written."""
        self.latest = self._entries[-1].epoch if self._entries else UNDEFINED_EPOCH

    @classmethod
    def load(cls, disk: Disk, path: str) -> "LeaderEpochs":
        """Read the file, if there is one. Raises CheckpointDamaged."""
        return cls(disk, path, decode_epochs(path, disk.read_all(path)) if disk.exists(path) else [])

    def entries(self) -> list[EpochStart]:
        return list(self._entries)

    def between(self, start: int, end: int) -> list[EpochStart]:
        """Return the epochs that cover the offsets from `start` up to `end`.

        The first epoch is clipped so that it doesn't begin before `start`.
        """
        return [entry for entry in _clip_start(start, self._entries) if entry.start_offset < end]

    def epoch_at(self, offset: int) -> int:
        """Return the epoch of the record at `offset`, or -1 if unknown."""
        slot = bisect_right(self._entries, offset, key=_start)
        return self._entries[slot - 1].epoch if slot else UNDEFINED_EPOCH

    def assign(self, epoch: int, start_offset: int) -> None:
        """Add an epoch if it is new, and remove any entries that contradict it.

        The file isn't written until `save` is called. If the node crashes first, recovery finds the epoch in
        the batches.
        """
        assert epoch >= 0, "a leader has an epoch"
        assert start_offset >= 0, "an epoch starts at an offset"
        if epoch == self.latest and start_offset >= self._entries[-1].start_offset:
            return

        kept = [e for e in self._entries if e.epoch < epoch and e.start_offset < start_offset]
        self._entries = [*kept, EpochStart(epoch, start_offset)]
        self.latest = epoch
        self.unsaved = True

    def save(self) -> None:
        """Write the file if any epochs are unsaved."""
        if (content := self.unsaved_content()) is not None:
            self._disk.replace(self.path, content)

    def unsaved_content(self) -> bytes | None:
        """Return the content that the caller must write to the file, or None if all epochs are saved."""
        content = self._content() if self.unsaved else None
        self.unsaved = False
        return content

    def observe(self, epoch: int, first_offset: int, last_offset: int) -> None:
        """Record a batch's epoch during loading. Batches may come in any order; call `settle` last.

        If the batch and the checkpoint file disagree, the batch wins. A power cut can lose an unsynced
        truncation and the later appends, leaving the old batches in the log but the new epoch in the file.
        """
        assert epoch >= 0, "batches without an epoch start none"

        entries = self._observed
        slot = bisect_right(entries, last_offset, key=_start) - 1
        if slot >= 0 and entries[slot].epoch == epoch and entries[slot].start_offset <= first_offset:
            return

        before = [e for e in entries if e.epoch <= epoch and e.start_offset < first_offset]
        if not before or before[-1].epoch < epoch:
            before.append(EpochStart(epoch, first_offset))
        self._observed = before + [e for e in entries if e.epoch > epoch and e.start_offset > last_offset]

    def settle(self, start_offset: int, end_offset: int) -> None:
        """Adopt the observed epochs for a log that spans `start_offset` to `end_offset`."""
        assert start_offset <= end_offset, "a log starts before it ends"
        entries = _clip_start(start_offset, self._observed)
        self._replace([entry for entry in entries if entry.start_offset < end_offset])
        self._observed = []

    def end_offset_for(self, epoch: int, log_end_offset: int) -> tuple[int, int]:
        """Return the largest known epoch up to `epoch` and its end offset, or (-1, -1) if unknown."""
        if epoch == UNDEFINED_EPOCH:
            return UNDEFINED_EPOCH, UNDEFINED_EPOCH_OFFSET
        if epoch == self.latest:
            return epoch, log_end_offset

        higher = bisect_right(self._entries, epoch, key=_epoch)
        if higher == len(self._entries):
            return UNDEFINED_EPOCH, UNDEFINED_EPOCH_OFFSET
        end = self._entries[higher].start_offset
        # If the epoch predates all remaining records, the start of the next epoch is a safe answer.
        return (self._entries[higher - 1].epoch if higher else epoch), end

    def truncate_from_end(self, end_offset: int) -> None:
        """Remove the epochs that start at `end_offset` or later."""
        if self._entries and self._entries[-1].start_offset >= end_offset:
            self._replace([entry for entry in self._entries if entry.start_offset < end_offset])

    def truncate_from_start(self, start_offset: int) -> None:
        """Remove the epochs that end before `start_offset`, and start the first remaining epoch there."""
        self._replace(_clip_start(start_offset, self._entries))

    def clear(self) -> None:
        self._observed = []
        self._replace([])
        assert self.latest == UNDEFINED_EPOCH, "an empty log has no epoch"

    def reset(self, entries: list[EpochStart], start_offset: int) -> None:
        """Replace all epochs with another replica's epochs, starting at `start_offset`."""
        self.clear()
        self._replace(_clip_start(start_offset, entries))

    def _replace(self, entries: list[EpochStart]) -> None:
        starts = [entry.start_offset for entry in entries]
        assert starts == sorted(starts), "a later epoch does not start before an earlier one"
        if entries != self._entries:
            self._entries = entries
            self.latest = entries[-1].epoch if entries else UNDEFINED_EPOCH
            self.replace_file(self.path, self._content())

    def _content(self) -> bytes:
        assert not self._entries or self._entries[-1].epoch == self.latest, (
            "the latest epoch is the last entry"
        )
        return encode_epochs(self._entries)


def encode_epochs(entries: list[EpochStart]) -> bytes:
    return encode_checkpoint([f"{epoch} {start}" for epoch, start in entries])


def decode_epochs(path: str, content: bytes) -> list[EpochStart]:
    """Parse the content of the file at `path`. Raises CheckpointDamaged."""
    entries = []
    for fields in parse_checkpoint(path, content, 2):
        try:
            entries.append(EpochStart(int(fields[0]), int(fields[1])))
        except ValueError:
            raise CheckpointDamaged(path, " ".join(fields)) from None
    return sorted(entries)


def _clip_start(start_offset: int, entries: list[EpochStart]) -> list[EpochStart]:
    """Return `entries`, clipped so that the first epoch doesn't start before `start_offset`."""
    before = [entry for entry in entries if entry.start_offset <= start_offset]
    return [EpochStart(before[-1].epoch, start_offset), *entries[len(before) :]] if before else entries


def _epoch(entry: EpochStart) -> int:
    return entry.epoch


def _start(entry: EpochStart) -> int:
    return entry.start_offset
