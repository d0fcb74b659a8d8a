"""The state that a consumer keeps for each partition."""

from dataclasses import dataclass

from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.protocol.errors import KafkaError

NO_TOPIC_ID = bytes(16)


@dataclass(slots=True)
class FetchPosition:
    """Where the next fetch from a partition starts, and whether it can be sent now."""

    offset: int | None = None
    """The next offset to fetch, or None if it first has to be looked up by timestamp."""
    leader_epoch: int = -1
    """The leader epoch of the record before `offset`, or -1 if unknown."""
    reset_to: int | None = None
    """The timestamp to look up the offset by, or None to apply `auto.offset.reset`."""
    reset_from: int | None = None
    """The offset that `auto.offset.reset` is replacing, because it is out of range or its topic was
    deleted."""
    is_beginning: bool = False
    """Whether the application asked for offset 0, which means the first record that still exists."""
    is_in_flight: bool = False
    """Whether a fetch is in flight."""
    unread: FetchedPartition | None = None
    """Fetched data that hasn't been fully decoded yet."""
    not_before_ms: int = 0
    is_paused: bool = False
    nearest_replica: int | None = None
    """The preferred read replica that the leader recommended (KIP-392)."""
    end_offset: int | None = None
    """The offset just after the last record that was readable by this consumer, as of the last fetch."""
    high_watermark: int = 0
    """The high watermark as of the last fetch. An open transaction keeps `end_offset` below it."""
    is_readable: bool = False
    """Whether the last fetch succeeded."""
    topic_id: bytes = NO_TOPIC_ID
    """The id of the topic that `offset` refers to."""
    is_unknown_to_node: bool = False
    """Whether the last fetch failed with UNKNOWN_TOPIC_ID."""
    failure: KafkaError | None = None
    """The error to raise until the application seeks, because the position is invalid."""

    @property
    def may_fetch(self) -> bool:
        return not self.is_in_flight and not self.is_paused and self.unread is None and self.failure is None
