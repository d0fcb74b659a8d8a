"""Tests that a failing timer or held-back result is skipped on its own, without the record that released
it."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any, Literal

import pytest

from ottla.client.serdes.serde import Long
from ottla.streams import (
    App,
    Context,
    Failure,
    HeldResult,
    StateStore,
    Stream,
    TimeWindows,
    Topic,
    TopologyError,
    TopologyTestDriver,
)

NUMBERS, OTHERS = Topic("numbers", key=str, value=int), Topic("others", key=str, value=int)
RESULTS, FAILED = Topic("results", key=str, value=int), Topic("failed", value=int)
SECOND = timedelta(seconds=1)
CALLS = StateStore("calls", key=str, value=int)


def suppressed(app: App) -> Stream[str, int]:
    return app.stream(NUMBERS).to_table("latest").suppress("slow", time_limit=SECOND).to_stream()


def closed(app: App) -> Stream[str, int]:
    windows = (
        app.stream(NUMBERS).group_by_key().windowed_by(TimeWindows(SECOND, grace=timedelta(0)), emit="close")
    )
    return windows.reduce("sums", int.__add__).to_stream().map(lambda window, total: (window.key, total))


def unmatched(app: App) -> Stream[str, int]:
    return app.stream(NUMBERS).left_join(
        app.stream(OTHERS), lambda left, _: left, within=SECOND, name="both", grace=timedelta(0)
    )


def after_grace(app: App) -> Stream[str, int]:
    table = app.table(OTHERS, name="others", history=10 * SECOND)
    return app.stream(NUMBERS).left_join(table, lambda left, _: left, name="both", grace=SECOND)


def run(app: App, build: Callable[[App], Stream[str, int]]) -> TopologyTestDriver:
    """Send three records. Each releases the result of the one before, and the first result fails."""
    build(app).map_values(lambda number: 6 // number).to(RESULTS)
    driver = TopologyTestDriver(app)
    for key, number, timestamp_ms in (("a", 0, 0), ("b", 2, 5_000), ("c", 3, 10_000)):
        driver.send(NUMBERS, number, key=key, timestamp_ms=timestamp_ms)
    return driver


@pytest.mark.parametrize("build", [suppressed, closed, unmatched, after_grace])
def test_only_the_failed_held_back_result_is_dead_lettered(build: Any) -> None:
    driver = run(App("app", dead_letter_topic=FAILED.name, retry_delays_ms=[]), build)
    assert [number for _, number in driver.read(FAILED)] == [0]
    assert driver.read(RESULTS) == [("b", 3)]


class NoZero(Long):
    """Writes all numbers, but can't read 0."""

    def deserialize(self, data: bytes | None) -> int:
        if (number := super().deserialize(data)) == 0:
            raise ValueError("zero")
        return number


@pytest.mark.parametrize("step", ["suppress", "close", "ttl", "left_join", "grace"])
def test_a_held_back_result_that_cannot_be_decoded_is_never_skipped(step: str) -> None:
    app = App("app", dead_letter_topic=FAILED.name, retry_delays_ms=[])
    numbers = app.stream(NUMBERS).map_values(int, value=NoZero())
    match step:
        case "suppress":
            numbers.to_table("latest").suppress("slow", time_limit=SECOND)
        case "close":
            numbers.group_by_key().windowed_by(TimeWindows(SECOND, grace=timedelta(0)), emit="close").reduce(
                "highest", max
            )
        case "ttl":
            numbers.to_table("latest", ttl=SECOND)
        case "left_join":
            numbers.left_join(
                app.stream(OTHERS), lambda *_: 1, within=SECOND, name="both", grace=timedelta(0)
            )
        case "grace":
            table = app.table(OTHERS, name="others", history=10 * SECOND)
            numbers.left_join(table, lambda *_: 1, name="both", grace=SECOND)
    numbers.to(RESULTS)
    driver = TopologyTestDriver(app)
    driver.send(NUMBERS, 0, key="0", timestamp_ms=0)
    with pytest.raises(TopologyError, match="can't read its stored state"):
        driver.send(NUMBERS, 1, key="1", timestamp_ms=5_000)
    assert not driver.read(Topic(FAILED.name))


def test_the_handler_sees_a_held_back_result_once_and_can_stop_the_application() -> None:
    records = []

    def handle(failure: Failure) -> Literal["fail"]:
        assert isinstance(failure.work, HeldResult)
        records.append((failure.work.step, failure.record, failure.work.key))
        return "fail"

    with pytest.raises(ZeroDivisionError):
        run(App("app", error_handler=handle, retry_delays_ms=[]), suppressed)
    assert records == [("slow-store", None, b"a")]


def test_a_key_expires_even_if_a_later_step_fails_on_its_deletion() -> None:
    app = App("app", dead_letter_topic=FAILED.name, retry_delays_ms=[])
    table = app.stream(NUMBERS).to_table("latest", ttl=SECOND)
    table.to_stream(deletions=True).map_values(int.__abs__)  # type: ignore[arg-type]  # fails for None
    driver = TopologyTestDriver(app)
    driver.send(NUMBERS, 1, key="old", timestamp_ms=0)
    driver.send(NUMBERS, 2, key="new", timestamp_ms=5_000)
    assert dict(driver.query(table)) == {"new": 2}


@pytest.mark.parametrize("clock", ["wall", "stream"])
def test_a_failed_timer_is_rolled_back_and_called_again(clock: Literal["wall", "stream"]) -> None:
    class Report:
        def __init__(self, context: Context[str, int]) -> None:
            self.context, self.calls = context, context.store(CALLS)
            context.every(SECOND, self.report, clock=clock)

        def process(self, key: str, number: int) -> None:
            self.context.forward(key, number)

        def report(self) -> None:
            self.calls["all"] = self.calls.get("all", 0) + 1
            self.context.forward("calls", self.calls["all"])
            if self.context.timestamp == 1_000:
                raise ValueError("first call")

    app = App("app", dead_letter_topic=FAILED.name, retry_delays_ms=[])
    app.stream(NUMBERS).process(Report, CALLS).to(RESULTS)
    driver = TopologyTestDriver(app)
    for number in (1, 2):
        driver.advance(SECOND)
        driver.send(NUMBERS, number, key="record")
    assert sorted(driver.read(RESULTS)) == [("calls", 1), ("record", 1), ("record", 2)]
    assert len(driver.read(Topic(FAILED.name))) == 1
