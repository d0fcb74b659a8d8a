"""Tests for partition changes (elections, ELR and epochs), compared with Kafka's builder."""

from random import Random
from typing import Any

import pytest

from ottla.protocol.uuid import ZERO, Uuid
from ottla.protocol.wire.messages.partition_change_record import PartitionChangeRecord
from ottla.protocol.wire.metadata_records import decode_metadata_record, encode_metadata_record
from ottla.server.core.controller.leadership.partition_change import Election, PartitionChangeBuilder
from ottla.server.core.metadata.partitions import LeaderRecoveryState, PartitionRegistration, merged
from tests.server.core.controller.conftest import Ask

TOPIC = Uuid((1).to_bytes(8, "big") + (2).to_bytes(8, "big"))


def numbered(high: int, low: int) -> Uuid:
    return Uuid(high.to_bytes(8, "big") + low.to_bytes(8, "big"))


def a_partition(**changes: Any) -> PartitionRegistration:
    """Return a partition with three replicas in sync and leader 1."""
    replicas = changes.get("replicas", (1, 2, 3))
    partition = PartitionRegistration(
        replicas=replicas,
        directories=tuple(numbered(0, 100 + broker_id) for broker_id in replicas),
        isr=(1, 2, 3),
        removing_replicas=(),
        adding_replicas=(),
        leader=1,
        leader_recovery_state=LeaderRecoveryState.RECOVERED,
        leader_epoch=5,
        partition_epoch=9,
    )
    return partition._replace(**changes)


def change_of(
    partition: PartitionRegistration, *, level: int = 25, elr: bool = False, min_isr: int = 2, **targets: Any
) -> PartitionChangeBuilder:
    alive = targets.pop("alive", {1, 2, 3, 4})
    change = PartitionChangeBuilder(
        partition,
        TOPIC,
        3,
        acceptable=lambda broker_id: broker_id in alive,
        level=level,
        min_isr=min_isr if elr else None,
        default_directory=lambda broker_id: numbered(5, broker_id),
    )
    for name, value in targets.items():
        setattr(change, name, value)
    return change


def changed(partition: PartitionRegistration, **how: Any) -> dict[str, Any]:
    """Return the fields of the record that the builder returns."""
    record = change_of(partition, **how).build()
    if record is None:
        return {}
    plain = PartitionChangeRecord(topic_id=TOPIC, partition_id=3)
    fields = {name: getattr(record.message, name) for name in PartitionChangeRecord.FIELDS}
    return {name: value for name, value in fields.items() if value != getattr(plain, name)}


def test_an_unchanged_partition_needs_no_record() -> None:
    assert changed(a_partition()) == {}


def test_the_first_live_in_sync_replica_becomes_leader() -> None:
    assert changed(a_partition(), isr=(2, 3), alive={2, 3}) == {"leader": 2, "isr": [2, 3]}


def test_the_leader_is_unchanged_without_a_preferred_election() -> None:
    assert changed(a_partition(leader=2)) == {}


def test_a_preferred_election_elects_the_preferred_replica_if_it_is_in_sync() -> None:
    assert changed(a_partition(leader=2), election=Election.PREFERRED) == {"leader": 1}
    assert changed(a_partition(leader=2, isr=(2, 3)), election=Election.PREFERRED) == {}


def test_the_last_in_sync_replica_stays_in_the_isr() -> None:
    assert changed(a_partition(isr=(1,)), isr=(), alive={2, 3}) == {"leader": -1}


def test_an_unclean_election_leaves_only_the_new_leader_in_sync() -> None:
    partition = a_partition(isr=(1,))
    assert changed(partition, isr=(), alive={3}, election=Election.UNCLEAN) == {
        "leader": 3,
        "isr": [3],
        "leader_recovery_state": LeaderRecoveryState.RECOVERING,
    }


def test_an_unclean_election_prefers_in_sync_replicas() -> None:
    partition = a_partition()
    assert changed(partition, isr=(3,), alive={2, 3}, election=Election.UNCLEAN) == {"leader": 3, "isr": [3]}


def test_an_isr_shrink_keeps_the_leader_epoch_from_metadata_version_12_onwards() -> None:
    assert changed(a_partition(), isr=(1, 2)) == {"isr": [1, 2]}
    assert changed(a_partition(), isr=(1, 2), level=12) == {"isr": [1, 2]}
    assert changed(a_partition(), isr=(1, 2), level=11) == {"isr": [1, 2], "leader": 1}


def test_expanding_the_isr_does_not_bump_the_leader_epoch() -> None:
    assert changed(a_partition(isr=(1, 2)), isr=(1, 2, 3), level=7) == {"isr": [1, 2, 3]}


def test_removing_a_replica_bumps_the_leader_epoch() -> None:
    fields = changed(a_partition(), replicas=(1, 2), isr=(1, 2))
    assert (fields["leader"], fields["replicas"]) == (1, [1, 2])


def test_directories_are_written_with_replicas_only_from_metadata_version_17_onwards() -> None:
    assert changed(a_partition(), replicas=(1, 2, 3, 4))["directories"] == [
        numbered(0, 101),
        numbered(0, 102),
        numbered(0, 103),
        numbered(5, 4),
    ]
    assert "directories" not in changed(a_partition(), replicas=(1, 2, 3, 4), level=16)


def test_a_reassignment_completes_when_all_new_replicas_are_in_sync() -> None:
    moving = a_partition(replicas=(4, 2, 1, 3), adding_replicas=(4,), removing_replicas=(1, 3), isr=(1, 2, 3))
    assert "replicas" not in changed(moving, isr=(1, 2, 3))
    done = changed(moving, isr=(1, 2, 3, 4))
    assert (done["replicas"], done["isr"], done["leader"]) == ([4, 2], [2, 4], 4)
    assert done["removing_replicas"] == done["adding_replicas"] == []


class TestEligibleLeaderReplicas:
    """KIP-966: replicas that leave the ISR below min.insync.replicas stay eligible."""

    def test_a_replica_that_leaves_the_isr_below_min_isr_stays_eligible(self) -> None:
        fields = changed(a_partition(isr=(1, 2)), isr=(1,), elr=True)
        assert fields == {"isr": [1], "eligible_leader_replicas": [2]}

    def test_a_replica_that_leaves_the_isr_above_min_isr_is_not_eligible(self) -> None:
        assert changed(a_partition(), isr=(1, 2), elr=True) == {"isr": [1, 2]}

    def test_the_last_in_sync_replica_becomes_eligible_and_the_last_known_leader(self) -> None:
        fields = changed(a_partition(isr=(1,)), isr=(), elr=True, alive={2, 3})
        assert fields == {"isr": [], "eligible_leader_replicas": [1], "leader": -1, "last_known_elr": [1]}

    def test_an_eligible_replica_is_elected_cleanly_when_the_isr_is_empty(self) -> None:
        partition = a_partition(isr=(), leader=-1, last_known_elr=(1,))
        partition = partition._replace(elr=(1, 2))
        assert changed(partition, elr=True, alive={2}) == {
            "leader": 2,
            "isr": [2],
            "eligible_leader_replicas": [1],
            "last_known_elr": [],
        }

    def test_only_the_last_known_leader_is_elected_uncleanly_if_the_elr_is_empty(self) -> None:
        partition = a_partition(isr=(), leader=-1, last_known_elr=(3,))
        assert changed(partition, elr=True, alive={1, 2}) == {}
        assert changed(partition, elr=True, alive={1, 3}) == {
            "leader": 3,
            "isr": [3],
            "leader_recovery_state": LeaderRecoveryState.RECOVERING,
            "last_known_elr": [],
        }

    def test_a_replica_that_shut_down_uncleanly_is_not_eligible(self) -> None:
        partition = a_partition(isr=(1, 2))._replace(elr=(3,))
        fields = changed(partition, isr=(1,), elr=True, unclean_shutdown=(3,))
        assert fields == {"isr": [1], "eligible_leader_replicas": [2]}

    def test_a_removed_replica_is_not_eligible(self) -> None:
        partition = a_partition(isr=(1, 2))
        fields = changed(partition, isr=(3,), replicas=(2, 3), removing=(1,), elr=True)
        assert fields["eligible_leader_replicas"] == [2]

    def test_the_elr_is_cleared_when_enough_replicas_are_in_sync(self) -> None:
        partition = a_partition(isr=(1,))._replace(elr=(2,))
        assert changed(partition, isr=(1, 2), elr=True) == {"isr": [1, 2], "eligible_leader_replicas": []}


def random_question(random: Random) -> tuple[PartitionRegistration, dict[str, Any]]:
    """Return a random partition and a random change."""

    def some(pool: range | tuple[int, ...], least: int = 0) -> tuple[int, ...]:
        return tuple(random.sample(tuple(pool), random.randint(least, len(tuple(pool)))))

    replicas = some(range(6), 1)
    isr = some(replicas)
    outside = tuple(each for each in replicas if each not in isr)
    partition = a_partition(
        replicas=replicas,
        isr=isr,
        leader=random.choice([-1, *replicas]),
        removing_replicas=random.choice([(), some(replicas)]),
        adding_replicas=random.choice([(), some(replicas)]),
        leader_recovery_state=LeaderRecoveryState(random.randint(0, 1)),
        last_known_elr=random.choice([(), some(replicas), replicas[:1]]),
    )._replace(elr=random.choice([(), some(outside)]))
    how: dict[str, Any] = {
        "alive": set(some(range(6))),
        "level": random.choice([7, 11, 12, 17, 23, 25, 30]),
        "min_isr": random.randint(1, 3),
        "election": random.choice(list(Election)),
    }
    how["elr"] = how["level"] >= 23 and random.random() < 0.7
    if how["level"] < 23:
        partition = partition._replace(elr=(), last_known_elr=())
    if how["level"] < 17:
        partition = partition._replace(directories=(ZERO,) * len(replicas))
    targets = {
        "isr": random.choice([(), some(replicas), tuple(each for each in isr if each != partition.leader)]),
        "replicas": (*replicas, *(each for each in some(range(6)) if each not in replicas)),
        "removing": some(replicas),
        "adding": some(replicas),
        "recovery_state": LeaderRecoveryState(random.randint(0, 1)),
        "unclean_shutdown": some(replicas),
    }
    return partition, how | {name: value for name, value in targets.items() if random.random() < 0.4}


def as_question(partition: PartitionRegistration, how: dict[str, Any]) -> dict[str, Any]:
    state = partition._asdict() | {
        "directories": [int.from_bytes(each, "big") for each in partition.directories]
    }
    return how | {
        "partition": state,
        "acceptable": sorted(how["alive"]),
        "election": how["election"].name,
        "alive": None,
    }


@pytest.mark.needs("kafka")
def test_kafka_builds_the_same_changes(kafka: Ask) -> None:
    random = Random(11)
    for _ in range(3000):
        partition, how = random_question(random)
        record = change_of(partition, **how).build()
        ours = "nothing" if record is None else encode_metadata_record(*record).hex()
        theirs = kafka(as_question(partition, how))
        assert ours == theirs or keeps_a_removed_replica(partition, theirs), (partition, how)


def keeps_a_removed_replica(partition: PartitionRegistration, theirs: str) -> bool:
    """Return whether Kafka has kept a removed replica as eligible, which is a bug in Kafka."""
    if theirs == "nothing":
        return False
    record, _ = decode_metadata_record(bytes.fromhex(theirs))
    assert isinstance(record, PartitionChangeRecord)
    after = merged(partition, record)
    return not {*after.elr, *after.isr} <= set(after.replicas)


def test_a_built_change_can_always_be_replayed() -> None:
    random = Random(12)
    changes = 0
    for _ in range(2000):
        partition, how = random_question(random)
        record = change_of(partition, **how).build()
        if record is not None:
            changes += 1
            assert isinstance(record.message, PartitionChangeRecord)
            after = merged(partition, record.message)
            assert after.partition_epoch == partition.partition_epoch + 1
    assert changes > 100
