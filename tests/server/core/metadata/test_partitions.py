"""Tests for partitions and the records that create and change them."""

from typing import Any

import pytest

from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages.partition_change_record import PartitionChangeRecord
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.server.core.metadata.partitions import (
    MIGRATING,
    LeaderRecoveryState,
    PartitionRegistration,
    merged,
    partition_of,
    record_of,
    without_elr,
)
from ottla.server.core.metadata.record import ReplayError

DIRS: list[bytes] = [bytes([9]) * 15 + bytes([n]) for n in range(4)]


def uuids(directories: list[bytes]) -> tuple[Uuid, ...]:
    return tuple(map(Uuid, directories))


def a_partition(**changes: Any) -> PartitionRegistration:
    partition = PartitionRegistration(
        replicas=(1, 2, 3),
        directories=uuids(DIRS[:3]),
        isr=(1, 2),
        removing_replicas=(),
        adding_replicas=(),
        leader=1,
        leader_recovery_state=LeaderRecoveryState.RECOVERED,
        leader_epoch=4,
        partition_epoch=7,
    )
    return partition._replace(**changes)


def test_a_change_keeps_other_fields_and_increases_the_partition_epoch() -> None:
    assert merged(a_partition(), PartitionChangeRecord(isr=[1])) == a_partition(isr=(1,), partition_epoch=8)


def test_a_change_with_the_same_leader_increases_the_leader_epoch() -> None:
    changed = merged(a_partition(), PartitionChangeRecord(leader=1))
    assert changed == a_partition(leader_epoch=5, partition_epoch=8)


def test_a_directory_change_keeps_the_leader_epoch() -> None:
    changed = merged(a_partition(), PartitionChangeRecord(directories=DIRS[1:]))
    assert changed == a_partition(directories=uuids(DIRS[1:]), partition_epoch=8)


def test_every_field_can_change_at_once() -> None:
    change = PartitionChangeRecord(
        isr=[4],
        leader=4,
        replicas=[4, 1],
        directories=DIRS[:2],
        removing_replicas=[1],
        adding_replicas=[4],
        leader_recovery_state=1,
        eligible_leader_replicas=[1],
        last_known_elr=[2],
    )
    assert merged(a_partition(), change) == PartitionRegistration(
        replicas=(4, 1),
        directories=uuids(DIRS[:2]),
        isr=(4,),
        removing_replicas=(1,),
        adding_replicas=(4,),
        leader=4,
        leader_recovery_state=LeaderRecoveryState.RECOVERING,
        leader_epoch=5,
        partition_epoch=8,
        elr=(1,),
        last_known_elr=(2,),
    )


def test_replicas_from_old_nodes_are_in_the_migrating_directory() -> None:
    for directories in list[list[bytes]]([[], [MIGRATING, MIGRATING]]):
        record = PartitionRecord(replicas=[1, 2], directories=directories)
        assert partition_of(record).directories == (MIGRATING, MIGRATING)


def test_there_is_one_migrating_directory_per_replica() -> None:
    partition = a_partition(directories=(MIGRATING,) * 3)
    assert merged(partition, PartitionChangeRecord(replicas=[1])).directories == (MIGRATING,)


def test_a_wrong_number_of_directories_stops_replay() -> None:
    with pytest.raises(ReplayError, match="PartitionRecord: 2 replicas but 1 directories"):
        partition_of(PartitionRecord(replicas=[1, 2], directories=DIRS[:1]))
    with pytest.raises(ReplayError, match="PartitionChangeRecord: 1 replicas but 3 directories"):
        merged(a_partition(), PartitionChangeRecord(replicas=[1]))


def test_an_unknown_recovery_state_stops_replay() -> None:
    with pytest.raises(ReplayError, match="Value 7 is not a valid leader recovery state"):
        partition_of(PartitionRecord(leader_recovery_state=7))


def test_clearing_eligible_replicas_changes_only_partitions_that_have_some() -> None:
    plain = a_partition()
    assert without_elr(plain) is plain
    assert without_elr(a_partition(elr=(3,), last_known_elr=(2,))) == a_partition(partition_epoch=8)


@pytest.mark.parametrize("level", [25, 30])
def test_a_partition_survives_encoding_as_a_record(level: int) -> None:
    partition = a_partition(elr=(3,), last_known_elr=(1,))
    message, version = record_of(partition, Uuid(DIRS[0]), 2, level, elr_enabled=True)
    assert isinstance(message, PartitionRecord)
    assert (version, partition_of(message)) == (2, partition)


def test_eligible_replicas_are_written_only_if_the_feature_is_enabled() -> None:
    message, _ = record_of(a_partition(elr=(3,)), Uuid(DIRS[0]), 0, 25, elr_enabled=False)
    assert isinstance(message, PartitionRecord)
    assert message.eligible_leader_replicas is None


def test_a_replica_directory_can_be_looked_up_by_broker_id() -> None:
    assert a_partition().directory(2) == DIRS[1]
    assert a_partition().directory(9) is None
