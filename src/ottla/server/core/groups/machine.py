"""The group coordinator as a replicated state machine. The commands live in separate modules."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import reduce
from typing import Any, Final, NamedTuple

from ottla.protocol.ids import NO_PRODUCER, ProducerIdAndEpoch, Ticket
from ottla.protocol.wire.messages.consumer_group_metadata_key import ConsumerGroupMetadataKey
from ottla.protocol.wire.messages.offset_commit_key import OffsetCommitKey
from ottla.protocol.wire.messages.offset_commit_value import OffsetCommitValue
from ottla.protocol.wire.messages.share_group_metadata_key import ShareGroupMetadataKey
from ottla.protocol.wire.messages.streams_group_metadata_key import StreamsGroupMetadataKey
from ottla.server.core.groups.apply import apply, apply_marker, skip_to
from ottla.server.core.groups.classic.rebalance import prepare_rebalance, renew_session
from ottla.server.core.groups.classic_request import IN_CONSUMER_GROUPS, RequestToConsumerGroup
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.consumer.members import start_timers
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.offsets.expire import schedule_expiry
from ottla.server.core.groups.records import GroupRecord, LogEntry, decode_record, encode_record
from ottla.server.core.groups.share.members import start_sessions
from ottla.server.core.groups.state import GroupsState, SoftState
from ottla.server.core.groups.streams.members import start_timers as start_streams_timers
from ottla.server.core.groups.types.classic import ClassicGroup, GroupMetadata
from ottla.server.core.groups.types.consumer import ConsumerGroup
from ottla.server.core.groups.types.share import ShareGroup
from ottla.server.core.groups.types.streams import StreamsGroup
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.state_machine.decision import NO_TICKET, Command, Event
from ottla.server.core.state_machine.now import Now

_EPOCH_KEYS: Final = (ConsumerGroupMetadataKey, ShareGroupMetadataKey, StreamsGroupMetadataKey)
"""The records that are written whenever a member joins or leaves, but don't contain the time."""


class GroupMachine(NamedTuple):
    """The state machine for the groups in one partition of `__consumer_offsets`."""

    config: GroupsConfig
    image: MetadataImage
    """The cluster metadata that decisions may use."""

    # Loading

    @property
    def overwriting_types(self) -> frozenset[int]:
        """The record types for which only the last record per key matters. These are the offset commits.

        Group records depend on earlier records, so all of them are replayed.
        """
        return frozenset({OffsetCommitKey.KEY})

    def initial_state(self, offset: int) -> GroupsState:
        """Return the empty state for a log whose first record is at or after `offset`."""
        return GroupsState(next_offset=offset)

    def replay(
        self, state: GroupsState, key: bytes, value: bytes | None, offset: int, producer_id: int, time_ms: int
    ) -> GroupsState:
        """Decode and apply a record that was read from the log."""
        record = decode_record(key, value)
        if producer_id != NO_PRODUCER.id:
            record = record._replace(producer=ProducerIdAndEpoch(producer_id, 0))
        state = apply(state, record, offset)

        if value is not None and isinstance(record.key, _EPOCH_KEYS):
            group_id = record.key.group_id
            group = state.groups[group_id]
            assert not isinstance(group, GroupMetadata), "the record has made this a group of its own type"
            state = state._replace(
                groups=state.groups.set(group_id, replace(group, loaded_change_ms=time_ms))
            )
        return state

    def replay_marker(
        self, state: GroupsState, producer_id: int, offset: int, *, is_committed: bool
    ) -> GroupsState:
        """Apply a transaction's commit or abort marker."""
        return apply_marker(state, producer_id, is_committed, offset)

    def skip_to(self, state: GroupsState, offset: int) -> GroupsState:
        """Advance the state to `offset`, skipping a range of the log that contains no records."""
        return skip_to(state, offset)

    def start(self, state: GroupsState, now: Now) -> GroupsContext:
        """Set up the soft state and timers once the partition has loaded.

        Every member starts a new session. If group.max.size has been lowered, any group that now exceeds it
        rebalances.
        """
        context = GroupsContext(state, SoftState(), NO_TICKET, now, self.image, self.config)
        for group_id, durable in state.groups.sorted_items():
            _START_BY_TYPE[type(durable)](context, group_id, durable)
        schedule_expiry(context)
        return context

    # Running

    def decide(
        self,
        state: GroupsState,
        soft: SoftState,
        command: Command[GroupsContext, Any] | Event[GroupsContext],
        ticket: Ticket,
        now: Now,
    ) -> GroupsContext:
        """Run `command`, and return the context that holds its results."""
        context = GroupsContext(state, soft, ticket, now, self.image, self.config)

        if type(command) in IN_CONSUMER_GROUPS:
            group = state.groups.get(command.group_id)  # type: ignore[union-attr]  # all have a group_id
            if isinstance(group, ConsumerGroup) and not group.is_empty:
                command = RequestToConsumerGroup(group, command)

        context.run(command)
        return context

    def apply_all(self, state: GroupsState, records: Sequence[LogEntry]) -> GroupsState:
        return reduce(apply, records, state)

    def forget(self, soft: SoftState, tickets: frozenset[Ticket]) -> SoftState:
        return soft.forget(tickets)

    def encode(self, record: LogEntry) -> tuple[bytes, bytes | None]:
        assert isinstance(record, GroupRecord), "the log writes markers itself"
        return encode_record(record)

    def producer_of(self, record: LogEntry) -> ProducerIdAndEpoch:
        return record.producer

    def is_larger(self, record: LogEntry, size_max: int) -> bool:
        """Return whether a record might be too large to fit in a batch.

        Offset commits don't need checking, because their metadata size is already limited.
        """
        if not isinstance(record, GroupRecord) or isinstance(record.value, OffsetCommitValue | None):
            return False
        key, value = encode_record(record)
        return len(key) + len(value or b"") > size_max


def _start_classic_group(context: GroupsContext, group_id: str, durable: GroupMetadata) -> None:
    if not durable.members:
        return

    group = ClassicGroup.loaded(group_id, durable)
    for member in group.all_members():
        renew_session(context, group.id, member)

    size_max = context.config.group_max_size
    if len(group.members) > size_max:
        reason = (
            f"Freshly-loaded group {group.id} (size {len(group.members)}) is over capacity {size_max}. "
            "Rebalancing in order to give a chance for consumers to commit offsets"
        )
        group = prepare_rebalance(context, group, reason)

    context.keep(group)


_START_BY_TYPE: Final[Mapping[type, Callable[[GroupsContext, str, Any], None]]] = {
    GroupMetadata: _start_classic_group,
    ConsumerGroup: start_timers,
    ShareGroup: start_sessions,
    StreamsGroup: start_streams_timers,
}
"""For each type of group, the function that starts the member timers after loading."""
