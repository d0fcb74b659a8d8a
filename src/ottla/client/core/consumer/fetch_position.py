"""A consumer's state of one partition."""

from dataclasses import dataclass

from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.protocol.errors import KafkaError

NO_TOPIC_ID = bytes(16)


@dataclass(slots=True)
class FetchPosition:
    """Where the next fetch of a partition starts, and whether it may start now."""

    offset: int | None = None
    """Offset of the next fetch. None if it must be found by timestamp first."""
    leader_epoch: int = -1
    """Epoch of the record before `offset`, or -1 if unknown."""
    reset_to: int | None = None
    """The timestamp by which to look up the offset. None means that `auto.offset.reset` applies."""
    reset_from: int | None = None
    """The offset that `auto.offset.reset` replaces, because it is out of range or its topic is deleted."""
    is_in_flight: bool = False
    """Whether a fetch is in flight."""
    unread: FetchedPartition | None = None
    """Fetched data that is not decoded completely."""
    not_before_ms: int = 0
    is_paused: bool = False
    nearest_replica: int | None = None
    """Node that the leader recommends for reading (KIP-392)."""
    end_offset: int | None = None
    """Offset after the last record that this consumer could read at the last fetch."""
    high_watermark: int = 0
    """The end of the log at the last fetch. An open transaction keeps `end_offset` below it."""
    is_readable: bool = False
    """Whether the last fetch has succeeded."""
    topic_id: bytes = NO_TOPIC_ID
    """Id of the topic that `offset` belongs to."""
    is_unknown_to_node: bool = False
    """Whether the last fetch has failed with UNKNOWN_TOPIC_ID."""
    failure: KafkaError | None = None
    """The error to raise until the application seeks, if `auto.offset.reset` is `none`."""

    @property
    def may_fetch(self) -> bool:
        return not self.is_in_flight and not self.is_paused and self.unread is None and self.failure is None
