"""Tests for the built-in group aggregations: sum, mean, minimum, maximum, and all of them at once."""

import math
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from typing import Any

import pytest

from ottla.client import Double, nullable
from ottla.streams import (
    App,
    SessionWindows,
    SlidingWindows,
    Summary,
    TimeWindows,
    Topic,
    TopologyTestDriver,
    Windowed,
)
from ottla.streams.processors.statistics import MEAN
from ottla.streams.queries.key_query import KeyQuery, Result
from ottla.streams.queries.results import result_as_json


@dataclass
class Vital:
    pulse: int
    oxygen: float
    ward: str = "a"


PULSES, VITALS = Topic("pulses", key=str, value=int), Topic("vitals", key=str, value=Vital)
SECOND = timedelta(seconds=1)
RESULTS = {"sum": 190, "mean": 190 / 3, "min": 50, "max": 80, "summarize": Summary(3, 190, 190 / 3, 50, 80)}
WINDOWS = {
    None: "ana",
    TimeWindows(10 * SECOND, grace=timedelta(0)): Windowed("ana", 10_000, 20_000),
    SlidingWindows(4 * SECOND, grace=9 * SECOND): Windowed("ana", 10_000, 14_000),
    SessionWindows(2 * SECOND, grace=9 * SECOND): Windowed("ana", 10_000, 14_000),
}
"""With the key that has all three records. The last record merges two sessions."""


@pytest.mark.parametrize("windows", WINDOWS)
@pytest.mark.parametrize("kind", RESULTS)
def test_every_kind_of_group_supports_every_aggregation(kind: str, windows: Any) -> None:
    app = App("app")
    grouped = app.stream(PULSES).group_by_key()
    table = getattr(grouped if windows is None else grouped.windowed_by(windows, late="drop"), kind)(
        "results"
    )
    driver = TopologyTestDriver(app)
    for pulse, timestamp_ms in ((60, 10_000), (80, 14_000), (50, 12_000)):
        driver.send(PULSES, pulse, key="ana", timestamp_ms=timestamp_ms)
    assert driver.query(table)[WINDOWS[windows]] == RESULTS[kind]


@pytest.mark.parametrize("kind", RESULTS)
def test_a_selector_function_picks_the_number_and_can_receive_the_key(kind: str) -> None:
    app = App("app")
    grouped = app.stream(VITALS).group_by_key()
    plain = getattr(grouped, kind)("plain", lambda vital: vital.pulse + 3)
    keyed = getattr(grouped.with_key(), kind)("keyed", lambda key, vital: vital.pulse + len(key))
    driver = TopologyTestDriver(app)
    for pulse in (57, 77, 47):
        driver.send(VITALS, Vital(pulse, 0.9), key="ana")
    assert driver.query(plain)["ana"] == driver.query(keyed)["ana"] == RESULTS[kind]


def test_several_numbers_are_summarized_in_one_store() -> None:
    app = App("app")
    grouped = app.stream(VITALS).group_by_key()
    table = grouped.summarize("all", {"pulse": lambda each: each.pulse, "oxygen": lambda each: each.oxygen})
    driver = TopologyTestDriver(app)
    driver.send(VITALS, Vital(60, 0.5), key="ana")
    driver.send(VITALS, Vital(80, 1.0), key="ana")
    pulse, oxygen = Summary(2, 140, 70.0, 60, 80), Summary(2, 1.5, 0.75, 0.5, 1.0)
    assert driver.query(table)["ana"] == {"pulse": pulse, "oxygen": oxygen}


def test_later_steps_receive_the_mean_as_a_plain_float() -> None:
    app, means = App("app"), Topic("means", key=str, value=list[float])
    table = app.stream(PULSES).group_by_key().mean("means")
    table.to_stream().map_values(lambda mean: [mean]).to(means)
    app.stream(VITALS).join(table, lambda _, mean: [mean]).to(means)
    driver = TopologyTestDriver(app)
    driver.send(PULSES, 60, key="ana")
    driver.send(PULSES, 61, key="ana")
    driver.send(VITALS, Vital(0, 0.0), key="ana")
    assert driver.read(means) == [("ana", [60.0]), ("ana", [60.5]), ("ana", [60.5])]


def test_sum_min_and_max_preserve_the_value_type() -> None:
    app, prices = App("app"), Topic("prices", key=str, value=Decimal)
    grouped = app.stream(prices).group_by_key()
    total, last = grouped.sum("total"), grouped.max("last", str)
    driver = TopologyTestDriver(app)
    driver.send(prices, Decimal("0.1"), key="ana")
    driver.send(prices, Decimal("0.2"), key="ana")
    assert (driver.query(total)["ana"], driver.query(last)["ana"]) == (Decimal("0.3"), "0.2")


def test_null_values_are_ignored() -> None:
    app, pulses = App("app"), Topic("pulses", key=str, value=nullable(int))
    means = (
        app.stream(pulses)
        .group_by_key()
        .windowed_by(TimeWindows(SECOND, grace=timedelta(0)), late="drop")
        .mean("means")
    )
    driver = TopologyTestDriver(app)
    for pulse in (None, 60, None):
        driver.send(pulses, pulse, key="ana")
    assert dict(driver.query(means)) == {Windowed("ana", 0, 1000): 60}


def test_a_grouped_table_subtracts_replaced_values() -> None:
    app = App("app")
    by_ward = app.table(VITALS).group_by(lambda vital: vital.ward, key=str)
    sums, means = by_ward.sum("sums", lambda v: v.pulse), by_ward.mean("means", lambda v: v.pulse)
    driver = TopologyTestDriver(app)
    driver.send(VITALS, Vital(60, 1.0, "a"), key="ana")
    driver.send(VITALS, Vital(70, 1.0, "a"), key="ana")
    driver.send(VITALS, Vital(80, 1.0, "b"), key="bob")
    driver.send(VITALS, Vital(90, 1.0, "b"), key="ana")
    assert dict(driver.query(sums)) == {"a": 0, "b": 170}
    assert dict(driver.query(means)) == {"b": 85}


def test_a_json_query_returns_the_mean_as_a_number() -> None:
    app = App("app")
    means = app.stream(PULSES).group_by_key().mean("means")
    driver = TopologyTestDriver(app)
    driver.send(PULSES, 60, key="ana")
    result = Result(driver.query(means)["ana"], [])
    assert result_as_json(KeyQuery("means", "ana"), result, MEAN, with_position=False) == b"60.0\n"


@pytest.mark.parametrize("is_table", [False, True])
def test_decimals_support_an_exact_sum_and_a_mean(is_table: bool) -> None:
    app, prices = App("app"), Topic("prices", key=str, value=str)
    totals = Topic("totals", key=str, value=Decimal)
    source: Any = app.table(prices) if is_table else app.stream(prices)
    grouped = source.group_by(lambda _: "all", key=str)
    total, mean = grouped.sum("total", Decimal), grouped.mean("mean", Decimal)
    total.to(totals)
    driver = TopologyTestDriver(app)
    driver.send(prices, "0.10", key="ana")
    driver.send(prices, "0.20", key="ben")
    assert (str(driver.query(total)["all"]), driver.query(mean)["all"]) == ("0.30", 0.15)
    assert driver.read(totals)[-1] == ("all", Decimal("0.30"))


@pytest.mark.parametrize(
    ("step", "of", "advice"),
    [("sum", str, "a float or a Decimal, but got `str`"), ("summarize", Decimal, "of decimals, use `sum`")],
)
def test_the_error_for_an_unsupported_type_suggests_an_alternative(step: str, of: Any, advice: str) -> None:
    app, prices = App("app"), Topic("prices", key=str, value=str)
    getattr(app.stream(prices).group_by_key(), step)("result", of)
    with pytest.raises(TypeError, match=advice):
        TopologyTestDriver(app).send(prices, "0.1", key="ana")


@pytest.mark.parametrize("of", [None, float])
@pytest.mark.parametrize("step", RESULTS)
def test_a_nan_value_always_fails_its_record(step: str, of: Any) -> None:
    app, readings = App("ward"), Topic("readings", key=str, value=Double())
    getattr(app.stream(readings).group_by_key(), step)("results", *filter(None, [of]))
    driver = TopologyTestDriver(app)
    for _ in range(2):
        with pytest.raises(ValueError, match="NaN has no sum"):
            driver.send(readings, math.nan, key="ana")
        driver.send(readings, 1.5, key="ana")


def test_the_error_for_an_infinite_mean_mentions_infinity() -> None:
    app, readings = App("ward"), Topic("readings", key=str, value=Double())
    app.stream(readings).group_by_key().mean("means")
    with pytest.raises(ValueError, match="infinity"):
        TopologyTestDriver(app).send(readings, math.inf, key="ana")
