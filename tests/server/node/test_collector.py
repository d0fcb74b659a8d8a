"""Objects that are created during a start are excluded from garbage collection."""

import gc
from collections.abc import Iterator

import pytest

from ottla.server.node.collector import frozen_objects


@pytest.fixture(autouse=True)
def _as_before() -> Iterator[None]:
    yield
    gc.unfreeze()


def test_objects_created_during_the_start_are_not_collected() -> None:
    with frozen_objects():
        assert not gc.isenabled()
        lasts = [object()]
    assert gc.isenabled()
    assert not any(each is lasts for each in gc.get_objects())
