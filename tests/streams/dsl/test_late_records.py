"""Tests that every step that can see late records routes them to a stream or to the dead-letter topic."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from ottla.streams import (
    App,
    SessionWindows,
    SlidingWindows,
    TimeWindows,
    Topic,
    TopologyError,
    TopologyTestDriver,
    log_and_continue,
)
from ottla.streams.dsl import GroupedStream

PULSES, BEDS = Topic("pulses", key=str, value=int), Topic("beds", key=str, value=int)
LATE, FAILED = Topic("late", key=str, value=int), Topic("failed")
SECOND = timedelta(seconds=1)
SECONDS = TimeWindows(SECOND, grace=timedelta(0))


def grouped(app: App, topic: Topic[str, int] = PULSES) -> GroupedStream[str, int]:
    return app.stream(topic).group_by_key()


def add(total: int, value: int) -> int:
    return total + value


STEPS: dict[str, Callable[[App, Any], object]] = {
    "tumbling": lambda app, late: grouped(app).windowed_by(SECONDS, late=late).count("step"),
    "hopping": lambda app, late: (
        grouped(app)
        .windowed_by(TimeWindows(3 * SECOND, advance=SECOND, grace=timedelta(0)), late=late)
        .count("step")
    ),
    "final results": lambda app, late: (
        grouped(app).windowed_by(SECONDS, emit="close", late=late).mean("step")
    ),
    "sliding": lambda app, late: (
        grouped(app).windowed_by(SlidingWindows(SECOND, grace=timedelta(0)), late=late).count("step")
    ),
    "sessions": lambda app, late: (
        grouped(app).windowed_by(SessionWindows(SECOND, grace=timedelta(0)), late=late).count("step")
    ),
    "repartitioned": lambda app, late: (
        app.stream(PULSES).group_by(lambda _: "ana", key=str).windowed_by(SECONDS, late=late)
    ).count("step"),
    "cogroup": lambda app, late: (
        grouped(app, BEDS).cogroup(add).cogroup(grouped(app), add).windowed_by(SECONDS, late=late)
    ).aggregate("step", int),
    "table": lambda app, late: app.table(PULSES, name="step", history=SECOND, late=late),
    "to_table": lambda app, late: app.stream(PULSES).to_table("step", history=SECOND, late=late),
    "join with a history": lambda app, late: app.stream(PULSES).join(
        app.table(BEDS, name="beds", history=SECOND, late="drop"), add, name="step", late=late
    ),
    "left side of a join": lambda app, late: app.stream(PULSES).join(
        app.stream(BEDS), add, within=SECOND, name="step", late=late, grace=timedelta(0)
    ),
    "right side of a join": lambda app, late: app.stream(BEDS).left_join(
        app.stream(PULSES), lambda bed, _: bed, within=SECOND, name="step", late=late, grace=timedelta(0)
    ),
}


def send_a_late_pulse(app: App) -> TopologyTestDriver:
    """Of the three pulses, only the value 2 is too late."""
    driver = TopologyTestDriver(app)
    driver.send(BEDS, 7, key="ana", timestamp_ms=60_500)
    for pulse, timestamp_ms in ((1, 60_500), (2, 10_000), (3, 60_000)):
        driver.send(PULSES, pulse, key="ana", timestamp_ms=timestamp_ms, headers=[("unit", b"bpm")])
    return driver


@pytest.mark.parametrize("step", STEPS)
def test_a_late_record_is_routed_unchanged_to_the_late_stream(step: str) -> None:
    app = App("app")
    STEPS[step](app, lambda late: late.to(LATE))
    (record,) = send_a_late_pulse(app).read_records(LATE)
    assert (record.key, record.value, record.timestamp) == ("ana", 2, 10_000)
    assert list(record.headers) == [("unit", b"bpm")]


@pytest.mark.parametrize("late", [None, "dead_letter"])
@pytest.mark.parametrize("step", STEPS)
def test_a_late_record_becomes_a_dead_letter_that_names_the_step(step: str, late: str | None) -> None:
    app = App("app", dead_letter_topic="failed", retry_delays_ms=[])
    STEPS[step](app, late)
    (letter,) = send_a_late_pulse(app).read_records(FAILED)
    assert letter.value == PULSES.value.serialize(2)
    assert dict(letter.headers)["__streams.errors.exception"] == b"LateRecord"
    assert dict(letter.headers)["__streams.errors.message"] == b"The record is too late for step."


@pytest.mark.parametrize("step", STEPS)
def test_a_step_set_to_drop_late_records_writes_no_dead_letter(step: str) -> None:
    app = App("app", dead_letter_topic="failed", retry_delays_ms=[])
    STEPS[step](app, "drop")
    assert send_a_late_pulse(app).read_records(FAILED) == []


def test_dead_lettering_a_late_record_does_not_undo_its_other_results() -> None:
    app = App("app", dead_letter_topic="failed", retry_delays_ms=[])
    total = grouped(app).sum("total")
    STEPS["tumbling"](app, "dead_letter")
    assert send_a_late_pulse(app).query(total)["ana"] == 6


async def unchanged(value: int) -> int:
    return value


@pytest.mark.parametrize("is_async", [False, True])
def test_a_late_record_split_by_a_step_produces_one_dead_letter(*, is_async: bool) -> None:
    app = App("app", dead_letter_topic="failed", retry_delays_ms=[])
    parts = app.stream(PULSES).flat_map_values(lambda pulse: [pulse] * 50, value=int)
    parts = parts.map_values_async(unchanged) if is_async else parts
    parts.group_by_key().windowed_by(SECONDS).count("step")
    driver = TopologyTestDriver(app)
    for timestamp_ms in (60_000, 0, 0):
        driver.send(PULSES, 1, key="ana", timestamp_ms=timestamp_ms)
    assert len(driver.read_records(FAILED)) == 2


def test_a_record_that_still_counts_in_one_of_its_windows_is_not_late() -> None:
    app = App("app")
    STEPS["hopping"](app, lambda late: late.to(LATE))
    driver = TopologyTestDriver(app)
    for timestamp_ms in (10_000, 8000, 7999):
        driver.send(PULSES, timestamp_ms, key="ana", timestamp_ms=timestamp_ms)
    assert driver.read(LATE) == [("ana", 7999)]


def test_suppress_treats_an_update_to_a_window_closed_by_idle_time_as_late() -> None:
    app, late_counts = App("app"), list[int | None]()
    counts = grouped(app).windowed_by(SECONDS, late="drop").count("counts")
    counts.suppress("final", idle=SECOND, late=lambda late: late.foreach(lambda _, n: late_counts.append(n)))
    driver = TopologyTestDriver(app)
    driver.send(PULSES, 1, key="ana", timestamp_ms=0)
    for _ in range(4):
        driver.advance(SECOND)
    driver.send(PULSES, 1, key="ana", timestamp_ms=1)
    assert late_counts == [2]


def test_dead_lettering_late_records_requires_a_topic() -> None:
    with pytest.raises(TopologyError, match="add dead_letter_topic"):
        STEPS["tumbling"](App("app"), "dead_letter")


@pytest.mark.parametrize("late", ["deadletter", LATE])
def test_an_invalid_action_is_rejected_with_all_three_choices(late: object) -> None:
    with pytest.raises(ValueError, match='"drop", "dead_letter" or a function'):
        STEPS["tumbling"](App("app"), late)


@pytest.mark.parametrize(
    "add_step",
    [
        lambda app: app.table(PULSES, late=print),
        lambda app: app.stream(PULSES).to_table("step", late=print),
        lambda app: app.stream(PULSES).join(app.table(BEDS), add, late=print),
        lambda app: app.table(PULSES).suppress("step", time_limit=SECOND, late=print),
    ],
)
def test_a_step_that_cannot_see_late_records_rejects_the_argument(add_step: Callable[[Any], object]) -> None:
    with pytest.raises(TopologyError, match="Records are never late for this step"):
        add_step(App("app"))


@pytest.mark.parametrize("step", STEPS)
def test_a_step_that_can_see_late_records_needs_a_choice_or_a_dead_letter_topic(step: str) -> None:
    with pytest.raises(
        TopologyError, match=r"step \(test_late_records.py, line \d+\) can get late"
    ) as raised:
        STEPS[step](App("app"), None)
    assert 'late="drop"' in str(raised.value)
    assert 'dead_letter_topic="app-dead-letters", retry_delays_ms=[]' in str(raised.value)


def test_an_error_handler_does_not_count_as_a_choice_for_late_records() -> None:
    with pytest.raises(TopologyError, match="can get late"):
        STEPS["tumbling"](App("app", error_handler=log_and_continue, retry_delays_ms=[]), None)


def test_suppress_needs_a_choice_only_if_idle_time_can_close_a_window() -> None:
    counts = grouped(App("app")).windowed_by(SECONDS, late="drop").count("counts")
    counts.suppress("plain")
    counts.suppress("limited", time_limit=SECOND, idle=SECOND)
    with pytest.raises(TopologyError, match="can get late"):
        counts.suppress("final", idle=SECOND)


def test_steps_that_never_see_late_records_need_no_choice() -> None:
    app = App("app")
    beds = app.table(BEDS)
    app.stream(PULSES).join(beds, add).to_table("latest")
    grouped(app).cogroup(add).aggregate("total", int)
    counts = grouped(app).count("counts")
    assert send_a_late_pulse(app).query(counts)["ana"] == 3


@pytest.mark.parametrize("windows", [TimeWindows, SlidingWindows, SessionWindows])
def test_windows_need_a_grace_period(windows: Any) -> None:
    with pytest.raises(TypeError, match=rf"{windows.__name__} needs .* grace=timedelta\(seconds=30\)"):
        windows(SECOND)


@pytest.mark.parametrize("join", ["join", "left_join", "outer_join"])
def test_a_join_of_two_streams_needs_a_grace_period(join: str) -> None:
    app = App("app")
    with pytest.raises(TypeError, match=r"The join step needs .* grace=timedelta\(seconds=30\)"):
        getattr(app.stream(PULSES), join)(app.stream(BEDS), add, within=SECOND, name="step", late="drop")
