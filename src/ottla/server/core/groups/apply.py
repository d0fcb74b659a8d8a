"""Applies records and transaction markers to the durable group state, one at a time.

No other code changes this state, whether the coordinator is running or loading its partition.
"""

from typing import Any, Final, TypeVar

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import NO_PRODUCER_ID
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.legacy_offset_commit_key import LegacyOffsetCommitKey
from ottla.protocol.wire.messages.offset_commit_key import OffsetCommitKey
from ottla.protocol.wire.messages.offset_commit_value import OffsetCommitValue
from ottla.server.core.groups.committed_offset import CommittedOffset
from ottla.server.core.groups.records import GroupRecord, LogEntry
from ottla.server.core.groups.state import NO_OFFSETS, GroupsState, OpenTransactions
from ottla.server.core.groups.types import classic_records, consumer_records, share_records, streams_records
from ottla.server.core.groups.types.classic import GroupMetadata
from ottla.server.core.state_machine.maps import PersistentMap
from ottla.server.core.state_machine.transaction_marker import TransactionMarker

K = TypeVar("K")
L = TypeVar("L")
V = TypeVar("V")
_REPLAY: Final = {
    type_: module.replay
    for module in (classic_records, consumer_records, share_records, streams_records)
    for type_ in module.RECORD_TYPES
}
"""The function that replays each type of group record."""


def apply(state: GroupsState, record: LogEntry, offset: int | None = None) -> GroupsState:
    """Apply `record`, which is at `offset` in the log (by default, right after the previous record).

    An offset commit that carries a producer id is transactional, so it stays pending until the transaction's
    marker arrives.

    Raises:
        IllegalReplay: If the record doesn't fit the current state.
    """
    if isinstance(record, TransactionMarker):
        return apply_marker(state, record.producer.id, record.is_commit, offset)

    record_offset = state.next_offset if offset is None else offset
    assert record_offset >= state.next_offset, "records are applied in the order of the log"

    type_ = record.key.KEY
    if type_ in (OffsetCommitKey.KEY, LegacyOffsetCommitKey.KEY):
        state = _apply_offset(state, record, record_offset, record.producer.id)
        return (
            state if state.next_offset == record_offset + 1 else state._replace(next_offset=record_offset + 1)
        )
    return state._replace(groups=_REPLAY[type_](state.groups, record), next_offset=record_offset + 1)


def apply_marker(
    state: GroupsState, producer_id: int, committed: bool, offset: int | None = None
) -> GroupsState:
    """Complete the producer's transaction. A commit replaces older offsets with the pending ones."""
    marker_offset = state.next_offset if offset is None else offset
    offsets = state.offsets
    transactions = state.open_transactions

    for (group_id, partition), pending in state.pending.get(producer_id, _NOTHING).sorted_items():
        transactions = _closed(transactions, group_id, partition, producer_id)
        group = offsets.get(group_id, PersistentMap())
        current = group.get(partition)
        if committed and (current is None or pending.record_offset > current.record_offset):
            offsets = offsets.set(group_id, group.set(partition, pending))

    return state._replace(
        offsets=offsets,
        open_transactions=transactions,
        pending=state.pending.remove(producer_id),
        next_offset=marker_offset + 1,
    )


def skip_to(state: GroupsState, offset: int) -> GroupsState:
    """Advance the state to at least `offset`, skipping a gap in the log (after compaction, for example)."""
    return state._replace(next_offset=max(offset, state.next_offset))


_NOTHING: Final[PersistentMap[tuple[str, TopicPartition], CommittedOffset]] = PersistentMap()


def _apply_offset(
    state: GroupsState, record: GroupRecord, record_offset: int, producer_id: int
) -> GroupsState:
    key: Any = record.key
    partition = TopicPartition(key.topic, key.partition)
    if record.value is None:
        return _without_offset(state, key.group, partition)

    if key.group not in state.groups:
        state = state._replace(groups=state.groups.set(key.group, GroupMetadata()))
    committed = _committed(record.value, record_offset)
    if producer_id != NO_PRODUCER_ID:
        return _with_pending(state, key.group, partition, committed, producer_id)

    groups, offsets, pending, transactions, _ = state
    group = offsets.get(key.group, NO_OFFSETS).set(partition, committed)
    # Fast path: nearly all records are committed offsets, so copy the state only once per record.
    return GroupsState(groups, offsets.set(key.group, group), pending, transactions, record_offset + 1)


def _committed(value: Any, record_offset: int) -> CommittedOffset:
    # Pass arguments by position: keywords would take twice as long, and startup replays millions of offsets.
    if not isinstance(value, OffsetCommitValue):
        return CommittedOffset(
            value.offset, -1, value.metadata, value.commit_timestamp, -1, ZERO, record_offset
        )
    return CommittedOffset(
        value.offset,
        value.leader_epoch,
        value.metadata,
        value.commit_timestamp,
        value.expire_timestamp,
        value.topic_id,
        record_offset,
    )


def _with_pending(
    state: GroupsState, group_id: str, partition: TopicPartition, committed: CommittedOffset, producer_id: int
) -> GroupsState:
    producer_offsets = state.pending.get(producer_id, _NOTHING).set((group_id, partition), committed)
    group_transactions = state.transactions_of(group_id)
    producers = group_transactions.get(partition, frozenset()) | {producer_id}
    return state._replace(
        pending=state.pending.set(producer_id, producer_offsets),
        open_transactions=state.open_transactions.set(group_id, group_transactions.set(partition, producers)),
    )


def _without_offset(state: GroupsState, group_id: str, partition: TopicPartition) -> GroupsState:
    """Delete a partition's committed offset, along with any pending transactional offsets."""
    group = state.offsets_of(group_id).remove(partition)
    pending = state.pending
    transactions = state.open_transactions
    for producer_id in sorted(state.transactions_of(group_id).get(partition, frozenset())):
        producer_offsets = pending[producer_id].remove((group_id, partition))
        pending = _set_or_remove(pending, producer_id, producer_offsets)
        transactions = _closed(transactions, group_id, partition, producer_id)

    return state._replace(
        offsets=_set_or_remove(state.offsets, group_id, group),
        pending=pending,
        open_transactions=transactions,
    )


def _closed(
    transactions: PersistentMap[str, OpenTransactions],
    group_id: str,
    partition: TopicPartition,
    producer_id: int,
) -> PersistentMap[str, OpenTransactions]:
    group = transactions[group_id]
    producers = group[partition] - {producer_id}
    group = group.set(partition, producers) if producers else group.remove(partition)
    return _set_or_remove(transactions, group_id, group)


def _set_or_remove(
    outer: PersistentMap[K, PersistentMap[L, V]], key: K, inner: PersistentMap[L, V]
) -> PersistentMap[K, PersistentMap[L, V]]:
    """Set `inner` in `outer`, or remove the key if `inner` is empty."""
    return outer.set(key, inner) if len(inner) else outer.remove(key)
