"""Loading skips overwritten offsets, but reaches the same state as a full replay."""

from functools import reduce

from hypothesis import given
from hypothesis import strategies as st

from ottla.protocol.ids import Offset, ProducerIdAndEpoch, TopicPartition
from ottla.protocol.records.batch import read_header, set_base_offset
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.records.records import Record, find_spans, record_bytes
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.offset_commit_key import OffsetCommitKey
from ottla.server.core.groups.apply import apply
from ottla.server.core.groups.committed_offset import CommittedOffset
from ottla.server.core.groups.records import (
    GroupRecord,
    LogEntry,
    encode_record,
    group_tombstone,
    offset_commit,
    offset_tombstone,
)
from ottla.server.core.groups.state import GroupsState
from ottla.server.core.groups.types.consumer_records import epoch_record
from ottla.server.core.state_machine.replay_queue import LogReplayQueue
from ottla.server.core.state_machine.transaction_marker import TransactionMarker

PRODUCER = ProducerIdAndEpoch(7, 0)
_PRODUCERS = st.sampled_from([PRODUCER, ProducerIdAndEpoch(8, 0)])
_PARTITIONS = st.sampled_from([TopicPartition("t", 0), TopicPartition("t", 1)])


def commit(offset: int, partition: TopicPartition = TopicPartition("t", 0)) -> GroupRecord:  # noqa: B008
    return offset_commit("g", partition, CommittedOffset(offset, -1, "", 0, -1, ZERO, 0))


_COMMITS = st.builds(commit, st.integers(0, 99), _PARTITIONS)
_ENTRIES = st.one_of(
    _COMMITS,
    st.builds(lambda record, producer: record._replace(producer=producer), _COMMITS, _PRODUCERS),
    st.builds(offset_tombstone, st.just("g"), _PARTITIONS),
    st.sampled_from([group_tombstone("g"), epoch_record("g", 2, 0)]),
    st.builds(TransactionMarker, _PRODUCERS, st.just(0), st.booleans(), st.just(0)),
)


def queue_of(log: list[LogEntry], committed_end: int) -> LogReplayQueue:
    queue = LogReplayQueue(frozenset({OffsetCommitKey.KEY}), committed_end)
    for offset, entry in enumerate(log):
        if isinstance(entry, GroupRecord):
            batch = build_batch([Record(0, 0, *encode_record(entry))], producer_id=entry.producer.id)
        else:
            batch = build_end_transaction(
                entry.is_commit,
                producer_id=entry.producer.id,
                producer_epoch=0,
                coordinator_epoch=0,
                timestamp=0,
            )
        set_base_offset(batch, Offset(offset))
        header = read_header(batch)
        data = record_bytes(batch, 0, header)
        queue.add(header, data, list(find_spans(data, 1)), 0)
    return queue


def kept_offsets(log: list[LogEntry], committed_end: int) -> list[int]:
    return [offset for _, offset, _, _ in queue_of(log, committed_end).pop_all()]


def state_after(log: list[LogEntry], offsets: list[int]) -> GroupsState:
    return reduce(lambda state, offset: apply(state, log[offset], offset), offsets, GroupsState())


@given(st.lists(_ENTRIES, max_size=20), st.integers(0, 20))
def test_the_committed_and_final_states_match_a_full_replay(log: list[LogEntry], committed_end: int) -> None:
    kept = kept_offsets(log, committed_end)

    for end in min(committed_end, len(log)), len(log):
        assert state_after(log, [each for each in kept if each < end]) == state_after(log, [*range(end)])


def test_only_the_last_committed_offset_of_a_partition_is_replayed() -> None:
    assert kept_offsets([commit(offset) for offset in range(10)], committed_end=8) == [7, 8, 9]


def test_offsets_superseded_by_a_later_committed_transaction_are_not_replayed() -> None:
    pending = commit(1)._replace(producer=PRODUCER)
    markers = [TransactionMarker(PRODUCER, 0, is_commit, 0) for is_commit in (True, True, True, False)]
    log: list[LogEntry] = [entry for marker in markers for entry in (pending, marker)]

    assert [offset for offset in kept_offsets(log, len(log)) if log[offset] is pending] == [4, 6]


def test_overwritten_records_do_not_count_towards_the_queue_limit() -> None:
    large = CommittedOffset(0, -1, "x" * 30_000, 0, -1, ZERO, 0)
    different: list[LogEntry] = [offset_commit("g", TopicPartition("t", at), large) for at in range(200)]

    assert queue_of(different, 200).is_full
    assert not queue_of(different[:1] * 200, 200).is_full
