"""Tests for key range and window range queries on table views."""

from datetime import timedelta
from typing import Any

import pytest

from ottla.client import RecordMetadata
from ottla.streams import App, SessionWindows, TimeWindows, Topic, TopologyTestDriver, Version, Windowed

PULSES = Topic("pulses", key=str, value=int)
TEN_MS, HOUR = timedelta(milliseconds=10), timedelta(hours=1)


def driven(app: App) -> TopologyTestDriver:
    driver = TopologyTestDriver(app)
    for key, time_ms in ("c", 0), ("b", 5), ("bb", 10), ("b", 12), ("a", 20), ("b", 30):
        driver.send(PULSES, time_ms, key=key, timestamp_ms=time_ms)
    return driver


@pytest.mark.parametrize("kind", [{}, {"ttl": HOUR}, {"history": HOUR}])
def test_a_range_includes_both_bounds(kind: dict[str, Any]) -> None:
    app = App("ranges")
    table = app.table(PULSES, name="latest", late="drop", **kind)
    view = driven(app).query(table)
    assert list(view.range("a", "b")) == [("a", 20), ("b", 30)]
    assert list(view.range("bb")) == [("bb", 10), ("c", 0)]
    assert list(view.range("b", "bb", descending=True)) == [("bb", 10), ("b", 30)]
    assert list(view.range(descending=True)) == list(view.range())[::-1]
    with pytest.raises(ValueError, match="'b' comes after 'a'"):
        view.range("b", "a")


def test_a_range_query_can_return_values_as_of_an_earlier_time() -> None:
    app = App("ranges")
    table = app.table(PULSES, name="latest", history=HOUR, late="drop")
    view = driven(app).query(table, as_of_ms=10)
    assert list(view.range(last="bb")) == [("b", 5), ("bb", 10)]
    assert list(view.range("c")) == [("c", 0)]
    assert list(view.range(descending=True)) == [("c", 0), ("bb", 10), ("b", 5)]


def test_versions_are_found_if_they_are_valid_at_any_time_in_the_period() -> None:
    app = App("ranges")
    table = app.table(PULSES, name="latest", history=HOUR, late="drop")
    view = driven(app).query(table)
    assert view.versions("b") == [Version(5, 5, 12), Version(12, 12, 30), Version(30, 30, None)]
    assert view.versions("b", from_ms=12, to_ms=29) == [Version(12, 12, 30)]
    assert view.versions("b", to_ms=4) == []


def test_a_view_position_tracks_the_last_record_from_its_own_topic() -> None:
    app, others = App("ranges"), Topic("others", key=str, value=int)
    pulses = app.stream(PULSES)
    table = pulses.to_table("latest")
    pulses.merge(app.stream(others))
    driver = driven(app)
    driver.send(others, 1, key="a")
    assert driver.query(table).position == [RecordMetadata("pulses", 0, 5)]


def test_windows_are_found_if_they_start_in_the_period() -> None:
    app = App("ranges")
    table = (
        app.stream(PULSES)
        .group_by_key()
        .windowed_by(TimeWindows(TEN_MS, grace=HOUR), late="drop")
        .count("counts")
    )
    view = driven(app).query(table)
    assert view.windows("b", from_ms=1) == [(Windowed("b", 10, 20), 1), (Windowed("b", 30, 40), 1)]
    assert [window.key for window, _ in view.windows(from_ms=10, to_ms=20)] == ["b", "bb", "a"]
    with pytest.raises(ValueError, match="Use `windows` instead"):
        view.range()


def test_sessions_are_found_if_they_overlap_the_period() -> None:
    app = App("ranges")
    table = (
        app.stream(PULSES)
        .group_by_key()
        .windowed_by(SessionWindows(TEN_MS, grace=HOUR), late="drop")
        .count("counts")
    )
    view = driven(app).query(table)
    assert view.windows("b", from_ms=12, to_ms=29) == [(Windowed("b", 5, 12), 2)]
    assert [window.key for window, _ in view.windows(from_ms=11, to_ms=20)] == ["b", "a"]


@pytest.mark.parametrize("argument", ["as_of_ms", "from_ms", "to_ms"])
def test_a_fractional_timestamp_is_rejected(argument: str) -> None:
    app, times = App("app"), dict[str, Any]({argument: 1.5})
    table = app.table(Topic("beds", key=str, value=int), name="beds", history=timedelta(days=1), late="drop")
    as_of_ms = times.pop("as_of_ms", None)
    with pytest.raises(TypeError, match=f"{argument}.* int"):
        TopologyTestDriver(app).query(table, as_of_ms=as_of_ms).versions("ana", **times)
