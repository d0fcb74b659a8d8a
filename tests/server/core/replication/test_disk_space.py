"""When a log directory is short of space."""

import pytest

from ottla.protocol.ids import TopicPartition
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.replication.disk_space import DirectorySpace, DiskSpace, check_interval_s

GIB = 2**30
VITALS = TopicPartition("vitals", 0)
ORDERS = TopicPartition("orders", 0)


@pytest.fixture
def space() -> DiskSpace:
    return DiskSpace(lambda: EMPTY)


@pytest.mark.parametrize(
    ("log_bytes", "reserve_bytes"), [(1_000, 100), (50 * GIB, 5 * GIB), (900 * GIB, 5 * GIB)]
)
def test_the_reserve_is_a_tenth_of_the_logs_and_at_most_5_gib(
    space: DiskSpace, log_bytes: int, reserve_bytes: int
) -> None:
    space.update(1, [DirectorySpace("/data", reserve_bytes, {VITALS: log_bytes})])
    space.update(2, [DirectorySpace("/data", reserve_bytes - 1, {VITALS: log_bytes})])
    assert list(space.shortages) == [2]


def test_a_replica_is_judged_by_its_own_directory(space: DiskSpace) -> None:
    space.update(1, [DirectorySpace("/full", 1, {VITALS: GIB}), DirectorySpace("/other", GIB, {ORDERS: GIB})])
    assert space.is_short(1, VITALS)
    assert not space.is_short(1, ORDERS)


def test_a_directory_stays_short_until_the_files_of_deleted_segments_are_removed(space: DiskSpace) -> None:
    for free_bytes, log_bytes, is_short in ((90, 1_000, True), (90, 10, True), (1_080, 10, False)):
        space.update(1, [DirectorySpace("/data", free_bytes, {VITALS: log_bytes})])
        assert space.is_short(1, VITALS) == is_short


@pytest.mark.parametrize(("free_gib", "interval_s"), [(0, 1), (5, 1), (8, 6), (900, 15)])
def test_a_broker_with_much_room_is_measured_rarely(free_gib: int, interval_s: int) -> None:
    assert check_interval_s([DirectorySpace("/data", free_gib * GIB, {})]) == interval_s
