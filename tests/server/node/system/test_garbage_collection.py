"""Tests that objects created at startup, or for many partitions, are excluded from garbage collection."""

import gc
from collections.abc import Iterator

import pytest

from ottla.server.node.system.garbage_collection import freeze_new_objects, freeze_on_growth


@pytest.fixture(autouse=True)
def _as_before() -> Iterator[None]:
    yield
    gc.unfreeze()


def test_objects_created_at_startup_are_excluded_from_collection() -> None:
    with freeze_new_objects():
        assert not gc.isenabled()
        lasts = [object()]
    assert gc.isenabled()
    assert not any(each is lasts for each in gc.get_objects())


def test_a_large_node_freezes_new_objects_only_if_there_are_many() -> None:
    def is_frozen(count: int) -> bool:
        survivors = [[None] for _ in range(count)]
        gc.collect()
        return not any(each is survivors for each in gc.get_objects())

    with freeze_on_growth(lambda: 1_000):
        gc.collect()
        assert (is_frozen(10), is_frozen(20_001)) == (False, True)


def test_a_large_node_runs_full_collections_more_often_until_shutdown() -> None:
    usual = gc.get_threshold()
    with freeze_on_growth(lambda: 1_000):
        gc.collect()
        assert gc.get_threshold()[2] <= 1
    assert gc.get_threshold() == usual


def test_objects_are_frozen_only_when_the_node_grows_well_beyond_its_previous_peak() -> None:
    size, frozen = 0, []
    with freeze_on_growth(lambda: size):
        for size in (999, 1_000, 0, 1_999, 2_000):
            survivor = [object()]
            gc.collect()
            if not any(each is survivor for each in gc.get_objects()):
                frozen.append(size)
    assert frozen == [1_000, 2_000]
