"""The share coordinator as a replicated state machine. The commands live in separate modules."""

from collections.abc import Sequence
from functools import reduce
from typing import Any, NamedTuple

from ottla.protocol.ids import NO_PRODUCER, ProducerIdAndEpoch, Ticket
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.shares.coordinator.config import ShareCoordinatorConfig
from ottla.server.core.shares.coordinator.context import SharesContext
from ottla.server.core.shares.coordinator.records import ShareRecord, decode_record, encode_record
from ottla.server.core.shares.coordinator.state import ShareState, apply
from ottla.server.core.shares.coordinator.upkeep import Prune, SnapshotColdPartitions
from ottla.server.core.state_machine.decision import NO_TICKET, Command, Event
from ottla.server.core.state_machine.now import Now


class ShareMachine(NamedTuple):
    """The state machine for one partition of `__share_group_state`."""

    config: ShareCoordinatorConfig
    image: MetadataImage
    """The cluster metadata that decisions may use."""

    # Loading

    @property
    def overwriting_types(self) -> frozenset[int]:
        """An empty set: updates build on earlier records, so every record has to be replayed."""
        return frozenset()

    def initial_state(self, offset: int) -> ShareState:
        """Return the empty state for a log whose first record is at or after `offset`."""
        return ShareState(next_offset=offset)

    def replay(
        self, state: ShareState, key: bytes, value: bytes | None, offset: int, producer_id: int, time_ms: int
    ) -> ShareState:
        """Decode and apply a record that was read from the log."""
        del producer_id, time_ms
        return apply(state, decode_record(key, value), offset)

    def replay_marker(
        self, state: ShareState, producer_id: int, offset: int, *, is_committed: bool
    ) -> ShareState:
        """Skip a marker, since nothing writes to this topic transactionally."""
        del producer_id, is_committed
        return self.skip_to(state, offset + 1)

    def skip_to(self, state: ShareState, offset: int) -> ShareState:
        """Advance the state to `offset`, skipping a range of the log that contains no records."""
        return state._replace(next_offset=max(offset, state.next_offset))

    def start(self, state: ShareState, now: Now) -> SharesContext:
        """Start the periodic maintenance timers once the partition has loaded."""
        context = SharesContext(state, NO_TICKET, now, self.image, self.config)
        context.set_timer(Prune, self.config.state_topic_prune_interval_ms, Prune())
        interval_ms = self.config.cold_partition_snapshot_interval_ms
        context.set_timer(SnapshotColdPartitions, interval_ms, SnapshotColdPartitions())
        return context

    # Running

    def decide(
        self,
        state: ShareState,
        soft: None,
        command: Command[SharesContext, Any] | Event[SharesContext],
        ticket: Ticket,
        now: Now,
    ) -> SharesContext:
        """Run `command`, and return the context that holds its results."""
        del soft
        context = SharesContext(state, ticket, now, self.image, self.config)
        context.run(command)
        return context

    def apply_all(self, state: ShareState, records: Sequence[ShareRecord]) -> ShareState:
        return reduce(apply, records, state)

    def forget(self, soft: None, tickets: frozenset[Ticket]) -> None:
        """Return `soft` unchanged, because this coordinator keeps no pending commands."""

    def encode(self, record: ShareRecord) -> tuple[bytes, bytes | None]:
        return encode_record(record)

    def producer_of(self, record: ShareRecord) -> ProducerIdAndEpoch:
        """Return NO_PRODUCER, because the coordinator writes all the records itself."""
        del record
        return NO_PRODUCER

    def is_larger(self, record: ShareRecord, size_max: int) -> bool:
        """Return whether a record might be too large to fit in a batch."""
        return len(encode_record(record)[1] or b"") > size_max
