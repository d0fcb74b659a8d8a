"""Tests that the docstring examples in `processors/sliding.py` and `state/stores/versions.py` are correct."""

from datetime import timedelta

from ottla.streams import App, MockContext, SlidingWindows, Topic, TopologyTestDriver, VersionedStateStore

MILLISECOND = timedelta(milliseconds=1)


def test_four_records_produce_seven_sliding_windows() -> None:
    app, letters = App("app"), Topic("letters", key=str, value=str)
    windows = (
        app.stream(letters)
        .group_by_key()
        .windowed_by(SlidingWindows(10 * MILLISECOND, 99 * MILLISECOND), late="drop")
    )
    table = windows.reduce("windows", str.__add__)
    driver = TopologyTestDriver(app)
    for letter, timestamp_ms in (("a", 100), ("b", 104), ("c", 112), ("d", 103)):
        driver.send(letters, letter, key="key", timestamp_ms=timestamp_ms)
    by_start = {window.start_ms: value for window, value in driver.query(table).items()}
    assert by_start == {90: "a", 93: "ad", 94: "abd", 101: "bd", 102: "bcd", 104: "bc", 105: "c"}


def test_an_out_of_order_record_splits_a_version() -> None:
    store = VersionedStateStore("letters", key=str, value=str, history=99 * MILLISECOND)
    letters = MockContext[str, str](store).store(store)
    for letter, timestamp_ms in (("a", 10), ("b", 30), ("c", 20), (None, 40)):
        letters.put("key", letter, timestamp_ms)
    versions = [letters.version("key", time_ms) for time_ms in (5, 15, 25, 35, 45)]
    assert versions == [None, ("a", 10, 20), ("c", 20, 30), ("b", 30, 40), None]
