"""Tests for collecting client metrics and reporting them per interval."""

from ottla.metrics.collector import Collector, Metric
from ottla.metrics.sensors import Rates


def test_average_and_maximum_reset_after_each_period() -> None:
    metrics = Collector(float)
    for latency_ms in (1, 2, 6):
        metrics.measure("node.request.latency", latency_ms, node=1)
    assert metrics.report(1, deltas=True) == [
        Metric("node.request.latency.avg", 3, node=1),
        Metric("node.request.latency.max", 6, node=1),
    ]
    assert metrics.report(1, deltas=True) == []


def test_totals_are_reported_as_cumulative_values_or_deltas() -> None:
    metrics = Collector(float)
    metrics.count("connection.creation", 4)
    assert metrics.report(2, deltas=False)[0] == Metric("connection.creation.rate", 2)
    metrics.count("connection.creation")
    assert metrics.report(1, deltas=False)[1] == Metric("connection.creation.total", 5, is_total=True)
    metrics.count("connection.creation", 2)
    assert metrics.report(1, deltas=True)[1] == Metric("connection.creation.total", 2, is_total=True)


def test_a_ratio_is_a_fraction_of_the_reporting_period() -> None:
    metrics = Collector(float)
    metrics.spend("poll.idle.ratio.avg", 0.5)
    assert metrics.report(2, deltas=True) == [Metric("poll.idle.ratio.avg", 0.25)]
    assert metrics.report(2, deltas=True) == [Metric("poll.idle.ratio.avg", 0)]


def test_a_rate_covers_the_time_since_the_start_of_the_previous_window() -> None:
    rates = Rates(0)
    assert rates.per_second(10, 50) == [5]
    assert rates.per_second(30, 60) == [2]
    assert rates.per_second(60, 60) == [0]
