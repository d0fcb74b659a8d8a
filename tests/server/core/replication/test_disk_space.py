"""Tests for detecting and handling low disk space in a log directory."""

import pytest

from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.replication.disk_space import DirectorySpace, DiskSpace, check_interval_s
from tests.server.core.metadata.histories import image_of
from tests.server.core.replication.a_partition import a_leader

GIB = 2**30
VITALS = TopicPartition("vitals", 0)
ORDERS = TopicPartition("orders", 0)


@pytest.fixture
def space() -> DiskSpace:
    topic = TopicRecord(name=VITALS.topic, topic_id=Uuid(b"t" * 16))
    image = image_of(
        [
            topic,
            PartitionRecord(partition_id=0, topic_id=topic.topic_id, replicas=[1, 2, 3], isr=[1], leader=1),
        ]
    )
    return DiskSpace(lambda: image)


@pytest.mark.parametrize(
    ("log_bytes", "reserve_bytes"), [(1_000, 100), (50 * GIB, 5 * GIB), (900 * GIB, 5 * GIB)]
)
def test_the_reserve_is_a_tenth_of_the_log_size_capped_at_5_gib(
    space: DiskSpace, log_bytes: int, reserve_bytes: int
) -> None:
    space.update(1, [DirectorySpace("/data", reserve_bytes, {VITALS: log_bytes})])
    space.update(2, [DirectorySpace("/data", reserve_bytes - 1, {VITALS: log_bytes})])
    assert list(space.low_space) == [2]


def test_low_space_is_determined_by_the_directory_holding_the_replica(space: DiskSpace) -> None:
    space.update(1, [DirectorySpace("/full", 1, {VITALS: GIB}), DirectorySpace("/other", GIB, {ORDERS: GIB})])
    assert space.is_low_on_space(1, VITALS)
    assert not space.is_low_on_space(1, ORDERS)


def test_space_stays_low_until_deleted_segment_files_are_removed(space: DiskSpace) -> None:
    for free_bytes, log_bytes, is_low_on_space in ((90, 1_000, True), (90, 10, True), (1_080, 10, False)):
        space.update(1, [DirectorySpace("/data", free_bytes, {VITALS: log_bytes})])
        assert space.is_low_on_space(1, VITALS) == is_low_on_space


def test_one_full_broker_is_tolerated_only_if_the_isr_exceeds_min_isr(space: DiskSpace) -> None:
    space.update(2, [DirectorySpace("/data", 1, {VITALS: GIB})])
    space.check_room(VITALS, a_leader(isr=(1, 2, 3), min_isr=2))
    with pytest.raises(AppendRefused):
        space.check_room(VITALS, a_leader(isr=(1, 2), min_isr=2))


def test_full_disks_still_accept_writes_to_internal_topics(space: DiskSpace) -> None:
    internal = TopicPartition("__remote_log_metadata", 0)
    for broker in (1, 2, 3):
        space.update(broker, [DirectorySpace("/data", 1, {VITALS: GIB, internal: GIB})])
    space.check_room(internal, a_leader())
    with pytest.raises(AppendRefused):
        space.check_room(VITALS, a_leader())


@pytest.mark.parametrize(("free_gib", "interval_s"), [(0, 1), (5, 1), (8, 6), (900, 15)])
def test_a_broker_with_plenty_of_free_space_is_checked_less_often(free_gib: int, interval_s: int) -> None:
    assert check_interval_s([DirectorySpace("/data", free_gib * GIB, {})]) == interval_s
