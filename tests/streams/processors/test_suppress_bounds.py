"""Tests that `suppress` buffers at most `max_records` keys and `max_bytes` bytes."""

from datetime import timedelta
from typing import Any

import pytest

from ottla.streams import App, BufferFull, TimeWindows, Topic, TopologyTestDriver, log_and_continue
from tests.streams.comparison.with_faults import results_with_and_without_faults

NUMBERS, HOUR = Topic("numbers", key=str, value=int), timedelta(hours=1)


@pytest.mark.slow
def test_a_full_buffer_emits_the_same_results_after_restarts() -> None:
    with_faults, without_faults = results_with_and_without_faults("suppress_until_full", seed=2)
    assert with_faults == without_faults


def test_a_full_buffer_stops_the_application_but_skipped_records_take_no_space() -> None:
    app = App("app", error_handler=log_and_continue, retry_delays_ms=[])
    table = app.stream(NUMBERS).to_table("latest")
    table.suppress("slow", time_limit=HOUR, max_records=2)
    table.map_values(lambda number: 1 / number)
    driver = TopologyTestDriver(app)
    for key, number in (("skipped", 0), ("a", 1), ("b", 1), ("a", 2)):
        driver.send(NUMBERS, number, key=key)
    with pytest.raises(BufferFull, match="slow-store has buffered more than 2 records"):
        driver.send(NUMBERS, 1, key="c")


def test_a_buffer_emits_its_oldest_changes_until_the_rest_fit_in_max_bytes() -> None:
    app, texts, results = App("app"), Topic("texts", key=str, value=str), Topic("results", key=str, value=str)
    table = app.stream(texts).to_table("latest")
    table.suppress("slow", time_limit=HOUR, max_bytes=1_000, when_full="emit").to(results)
    driver = TopologyTestDriver(app)
    for key, length in (("a", 300), ("b", 300), ("b", 310), ("c", 300)):
        driver.send(texts, "x" * length, key=key)
    assert driver.read(results) == []
    driver.send(texts, "x" * 600, key="d")
    assert [key for key, _ in driver.read(results)] == ["a", "b"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"max_records": 0}, "at least 1"),
        ({"max_bytes": "1 MB"}, "must be an int"),
        ({"max_records": 1, "when_full": "drop"}, "must be one of"),
        ({"max_records": 1, "when_full": "emit"}, "needs a time_limit"),
    ],
)
def test_an_invalid_bound_is_rejected(options: dict[str, Any], message: str) -> None:
    counts = (
        App("app")
        .stream(NUMBERS)
        .group_by_key()
        .windowed_by(TimeWindows(HOUR, grace=timedelta(0)), late="drop")
        .count("counts")
    )
    with pytest.raises(ValueError, match=message):
        counts.suppress("final", **options)
