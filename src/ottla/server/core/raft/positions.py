"""Positions in the metadata log."""

from typing import NamedTuple


class EpochAndOffset(NamedTuple):
    """A log's end or a snapshot's id: an end offset, and the epoch of the last record before it.

    The log with the greater value is more up to date, as in Raft and in Kafka's `OffsetAndEpoch`.
    """

    epoch: int
    offset: int

    def __str__(self) -> str:
        return f"OffsetAndEpoch[offset={self.offset}, epoch={self.epoch}]"


BOOTSTRAP_SNAPSHOT = EpochAndOffset(epoch=0, offset=0)
"""The id of the snapshot written when a dynamic quorum is formatted. Other replicas can't fetch it."""
