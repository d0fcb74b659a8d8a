"""With `emit="close"`, an aggregation passes on one result for each window."""

from datetime import timedelta
from typing import Any

import pytest

from ottla.streams import (
    App,
    SessionWindows,
    SlidingWindows,
    Table,
    TimeWindows,
    Topic,
    TopologyTestDriver,
    Windowed,
)
from ottla.streams.state.closing import ClosingWindowStore
from ottla.streams.state.key_value import log_nothing
from ottla.streams.state.storage import MemoryStorage
from tests.streams.comparison.with_faults import results_with_and_without_faults

PULSES, COUNTS = Topic("pulses", key=str, value=int), Topic("counts", key=str, value=int)
SECOND, MINUTE = timedelta(seconds=1), timedelta(minutes=1)


def counting(windows: Any, **options: Any) -> tuple[TopologyTestDriver, Table[Windowed[str], int]]:
    app = App("ward")
    counts = app.stream(PULSES).group_by_key().windowed_by(windows, emit="close", **options).count("counts")
    counts.to_stream().map(lambda window, count: (f"{window.key}@{window.start_ms}", count)).to(COUNTS)
    return TopologyTestDriver(app), counts


def send(driver: TopologyTestDriver, *timestamps_ms: int) -> None:
    for timestamp_ms in timestamps_ms:
        driver.send(PULSES, 72, key="ana", timestamp_ms=timestamp_ms)


def wait(driver: TopologyTestDriver, seconds: int) -> None:
    for _ in range(seconds):
        driver.advance(SECOND)


def test_a_window_has_one_result_when_its_grace_period_is_over() -> None:
    driver, _ = counting(TimeWindows(MINUTE, grace=SECOND))
    send(driver, 0, 60_999, 1)
    assert driver.read(COUNTS) == []
    send(driver, 61_000, 2, 61_001)
    assert driver.read(COUNTS) == [("ana@0", 2)]


def test_a_query_sees_a_window_before_it_closes() -> None:
    driver, counts = counting(TimeWindows(MINUTE))
    send(driver, 0, 1)
    assert dict(driver.query(counts)) == {Windowed("ana", 0, 60_000): 2}


@pytest.mark.parametrize("windows", [TimeWindows(SECOND), SlidingWindows(SECOND), SessionWindows(SECOND)])
def test_a_record_that_is_much_later_closes_a_window_before_it_expires(windows: Any) -> None:
    driver, _ = counting(windows)
    send(driver, 0, 86_400_000)
    assert driver.read(COUNTS) == [("ana@0", 1)]


def test_a_window_closes_by_the_clock_when_its_stream_is_idle() -> None:
    driver, _ = counting(TimeWindows(MINUTE, grace=MINUTE), idle=SECOND)
    send(driver, 0)
    wait(driver, 120)
    assert driver.read(COUNTS) == []
    wait(driver, 1)
    assert driver.read(COUNTS) == [("ana@0", 1)]


def test_a_window_that_was_closed_by_the_clock_accepts_no_record() -> None:
    driver, _ = counting(TimeWindows(MINUTE), idle=SECOND)
    send(driver, 0)
    wait(driver, 61)
    send(driver, 1, 120_000)
    assert driver.read(COUNTS) == [("ana@0", 1)]


def test_a_session_that_was_closed_by_the_clock_is_not_part_of_a_later_one() -> None:
    driver, _ = counting(SessionWindows(10 * SECOND), idle=SECOND)
    send(driver, 0)
    wait(driver, 12)
    send(driver, 5_000, 120_000)
    assert driver.read(COUNTS) == [("ana@0", 1), ("ana@5000", 1)]


def test_a_standby_replica_keeps_no_expired_windows_in_its_index() -> None:
    store = ClosingWindowStore[str, int](PULSES.key, PULSES.value, MemoryStorage(), log_nothing, 10, 10)
    for start_ms in range(0, 1000, 10):
        store.put("ana", 1, start_ms, start_ms)
    assert list(store.index.ending_before(2000)) == [(b"ana", 990, 1000)]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"emit": "final"}, "must be one of"),
        ({"idle": MINUTE}, "idle needs emit='close'"),
        ({"emit": "close", "idle": timedelta(0)}, "at least a millisecond"),
    ],
)
def test_wrong_arguments_are_refused(options: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        App("ward").stream(PULSES).group_by_key().windowed_by(TimeWindows(MINUTE), **options)


@pytest.mark.integration
@pytest.mark.parametrize(("name", "seed"), [("hopping_on_close", 1), ("session_on_close", 2)])
def test_faults_neither_repeat_nor_lose_a_final_result(name: str, seed: int) -> None:
    with_faults, without_faults = results_with_and_without_faults(name, seed)
    assert with_faults == without_faults
