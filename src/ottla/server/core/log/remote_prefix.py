"""What a replica needs to know about the records that exist only in tiered storage."""

from typing import NamedTuple

from ottla.protocol.ids import Offset
from ottla.server.core.log.leader_epochs import EpochStart


class RemotePrefix(NamedTuple):
    """A log's remote offsets, from `start` up to `end`, and the state that those records produce."""

    start: Offset
    end: Offset
    epochs: list[EpochStart]
    producer_snapshot: bytes
