"""Tests for the share coordinator, which stores share group progress."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import format_uuid
from ottla.protocol.wire.messages.delete_share_group_state_request import PartitionData
from ottla.protocol.wire.messages.share_snapshot_value import ShareSnapshotValue
from ottla.protocol.wire.messages.share_update_value import ShareUpdateValue
from ottla.server.core.shares.coordinator.delete import DeleteState
from ottla.server.core.shares.coordinator.upkeep import DeleteStateOfTopics
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.shares.record_state import RecordState, StateBatch
from tests.server.core.shares.coordinator import KEY, OTHER, TOPIC_ID, Coordinator

_ID = format_uuid(TOPIC_ID)
ACCEPTED = StateBatch(3, 5, RecordState.ACKNOWLEDGED, 1)


def test_a_new_leader_reads_the_state_stored_by_its_predecessor() -> None:
    coordinator = Coordinator()
    coordinator.initialize(start_offset=2)
    assert coordinator.store(ACCEPTED, start_offset=2).error_code == ErrorCode.NONE
    coordinator.fail_over()
    state = coordinator.read(leader_epoch=2)
    assert state.start_offset == 2
    [batch] = state.state_batches
    assert (batch.first_offset, batch.last_offset, batch.delivery_state, batch.delivery_count) == ACCEPTED


def test_a_stale_leader_can_neither_read_nor_write() -> None:
    coordinator = Coordinator()
    coordinator.initialize()
    coordinator.read(leader_epoch=2)
    assert coordinator.store(ACCEPTED, leader_epoch=1).error_code == ErrorCode.FENCED_LEADER_EPOCH
    assert coordinator.read(leader_epoch=1).error_code == ErrorCode.FENCED_LEADER_EPOCH


def test_a_leader_cannot_write_after_an_administrator_resets_the_offset() -> None:
    coordinator = Coordinator()
    coordinator.initialize()
    coordinator.initialize(start_offset=7, state_epoch=2)
    assert coordinator.store(ACCEPTED, state_epoch=1).error_code == ErrorCode.FENCED_STATE_EPOCH
    assert coordinator.initialize(state_epoch=1).error_code == ErrorCode.FENCED_STATE_EPOCH
    assert coordinator.read().start_offset == 7


@pytest.mark.parametrize("start_offset", [-1, 0], ids=["new topic", "added partition"])
def test_a_delayed_duplicate_initialization_does_not_reset_progress(start_offset: int) -> None:
    coordinator = Coordinator()
    coordinator.initialize(start_offset=start_offset)
    coordinator.store(ACCEPTED, start_offset=2)
    assert coordinator.initialize(start_offset=start_offset).error_code == ErrorCode.NONE
    assert coordinator.read().start_offset == 2


def test_the_start_offset_can_be_initialized_twice_in_the_same_epoch() -> None:
    coordinator = Coordinator()
    coordinator.initialize(start_offset=5)
    coordinator.initialize(start_offset=0)
    assert coordinator.read().start_offset == 0


def test_a_partition_must_exist_and_be_initialized_before_use() -> None:
    coordinator = Coordinator()
    assert coordinator.store(ACCEPTED).error_code == ErrorCode.INVALID_REQUEST
    assert coordinator.read().error_code == ErrorCode.INVALID_REQUEST
    unknown = coordinator.initialize(key=KEY._replace(partition=1))
    assert unknown.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


def test_a_snapshot_is_written_after_many_updates() -> None:
    coordinator = Coordinator(snapshot_update_records_per_snapshot=2)
    coordinator.initialize()
    for offset in range(4):
        coordinator.store(StateBatch(offset, offset, RecordState.ARCHIVED, 1))
    assert [type(value) for value in coordinator.values] == [
        ShareSnapshotValue,
        ShareUpdateValue,
        ShareUpdateValue,
        ShareSnapshotValue,
        ShareUpdateValue,
    ]
    coordinator.fail_over()


def test_records_before_the_oldest_snapshot_are_deleted() -> None:
    coordinator = Coordinator(state_topic_prune_interval_ms=1_000)
    coordinator.initialize()
    coordinator.initialize(key=OTHER)
    coordinator.initialize(state_epoch=2)
    coordinator.wait(999)
    assert coordinator.log_start == 0
    coordinator.wait(1)
    assert coordinator.log_start == 1
    coordinator.fail_over()


def test_old_snapshots_are_rewritten_so_that_the_log_can_be_trimmed() -> None:
    coordinator = Coordinator(cold_partition_snapshot_interval_ms=1_000, state_topic_prune_interval_ms=1_500)
    coordinator.initialize(start_offset=5)
    coordinator.wait(1_500)
    assert len(coordinator.log) == 2
    assert coordinator.log_start == 1
    coordinator.wait(10_000)
    assert len(coordinator.log) == 2
    assert coordinator.read().start_offset == 5


def test_state_is_removed_for_deleted_groups_and_topics() -> None:
    coordinator = Coordinator()
    coordinator.initialize()
    coordinator.initialize(key=OTHER)
    assert coordinator.submit(DeleteState(KEY, PartitionData())).error_code == ErrorCode.NONE
    assert coordinator.read().error_code == ErrorCode.INVALID_REQUEST
    coordinator.submit(DeleteStateOfTopics(frozenset([TOPIC_ID])))
    assert not len(coordinator.state.partitions)
    coordinator.fail_over()


@pytest.mark.parametrize("text", ["", "g", "g:0", f":{_ID}:0", "g:x:0", f"g:{_ID}:x"])
def test_malformed_share_partition_keys_are_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r".*"):
        SharePartitionKey.parse(text)


def test_a_key_can_contain_colons() -> None:
    key = KEY._replace(group_id="a:b")
    assert SharePartitionKey.parse(str(key)) == key
