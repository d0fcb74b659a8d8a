"""Checks that the quorum still has the metadata that this broker knows to be committed.

If controllers start with empty disks and the same cluster id, their epochs and offsets start from zero again,
so Raft can't tell their log from the old one. A broker that followed them would give up all its partitions.
To prevent this, the broker's first fetch asks for a batch that the broker knows was committed, and the broker
compares the checksum. A broker that isn't also a controller repeats the check after every failed request.
"""

from typing import NamedTuple

from ottla.server.core.raft.batches import BatchView


class CommittedBatch(NamedTuple):
    """Identifies a batch in the metadata log. The checksum also covers the batch's timestamp."""

    offset: int
    epoch: int
    crc: int

    @classmethod
    def of(cls, batch: BatchView) -> "CommittedBatch":
        return cls(batch.base_offset, batch.epoch, batch.header.crc)

    def is_confirmed_by(self, batches: list[BatchView], snapshot_end_offset: int) -> bool:
        """Return whether a fetch at `offset` returned this batch, or a snapshot that supersedes it."""
        if batches:
            return CommittedBatch.of(batches[0]) == self
        return snapshot_end_offset >= self.offset


class LostMetadata(Exception):
    """The broker must not follow this quorum, because the quorum is missing a committed batch."""

    def __init__(self, batch: CommittedBatch) -> None:
        super().__init__(
            f"The controllers are missing metadata that was committed at offset {batch.offset} in epoch "
            f"{batch.epoch}. Were they started without their volumes, or from an older backup? This broker "
            "has not changed its logs. Start the controllers with their data, and then start this broker. "
            "To accept the loss instead, remove this broker's __cluster_metadata-0 directory. The broker "
            "will then rename any partitions that the controllers don't know about to -stray."
        )
