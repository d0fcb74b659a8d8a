"""Tests for querying processor stores through the test drivers."""

from datetime import timedelta
from functools import partial
from typing import Any, assert_type

import pytest

from ottla.streams import (
    App,
    Context,
    DuplicateWindowStateStore,
    SessionStateStore,
    StateStore,
    Topic,
    TopologyTestDriver,
    VersionedStateStore,
    Windowed,
    WindowStateStore,
)
from ottla.testing.streams import SimulatedTestDriver

SECOND = timedelta(seconds=1)
PULSES = Topic("pulses", key=str, value=int)
WINDOW = Windowed("ana", 0, 1_000)
LATEST = StateStore("latest", key=str, value=int)
VERSIONS = VersionedStateStore("versions", key=str, value=int, history=SECOND)
DUPLICATES = DuplicateWindowStateStore("all", key=str, value=int, size=SECOND, retention=SECOND)


class Remember:
    def __init__(self, store: Any, key: object, context: Context[str, int]) -> None:
        opened = context.store(store)
        self.put = partial(opened.add if store is DUPLICATES else opened.__setitem__, key)

    def process(self, patient: str, pulse: int) -> None:
        self.put(pulse)


def remembering(store: Any, key: object) -> App:
    app = App("ward")
    app.stream(PULSES).process(partial(Remember, store, key), store)
    return app


def after_two_pulses(store: Any, key: object) -> TopologyTestDriver:
    driver = TopologyTestDriver(remembering(store, key))
    driver.send(PULSES, 70, key="ana", timestamp_ms=1)
    driver.send(PULSES, 80, key="ana", timestamp_ms=2)
    return driver


@pytest.mark.parametrize(
    ("store", "key"),
    [
        (LATEST, "ana"),
        (StateStore("expiring", key=str, value=int, ttl=SECOND), "ana"),
        (VERSIONS, "ana"),
        (WindowStateStore("windows", key=str, value=int, size=SECOND, retention=SECOND), WINDOW),
        (SessionStateStore("sessions", key=str, value=int, retention=SECOND), WINDOW),
    ],
)
def test_a_query_returns_the_latest_values(store: Any, key: object) -> None:
    assert dict(after_two_pulses(store, key).query(store)) == {key: 80}


def test_a_query_reads_earlier_versions() -> None:
    assert assert_type(after_two_pulses(VERSIONS, "ana").query(VERSIONS, as_of_ms=1)["ana"], int) == 70


def test_duplicates_can_be_read_only_as_a_list() -> None:
    view = after_two_pulses(DUPLICATES, WINDOW).query(DUPLICATES)
    assert view.windows("ana") == [(WINDOW, 70), (WINDOW, 80)]
    with pytest.raises(ValueError, match="Use `windows`"):
        dict(view)


def test_querying_a_store_that_no_step_uses_is_rejected() -> None:
    with pytest.raises(ValueError, match="has no store 'versions'"):
        after_two_pulses(LATEST, "ana").query(VERSIONS)


@pytest.mark.slow
def test_the_simulated_driver_can_also_query_a_store() -> None:
    with SimulatedTestDriver(remembering(LATEST, "ana")) as driver:
        driver.send(PULSES, 70, key="ana")
        assert dict(driver.query(LATEST)) == {"ana": 70}
